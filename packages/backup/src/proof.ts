/**
 * The proof in a backup file: digests of the history up to the file's end, with which a member shows that it has the same data
 * (proof-check.ts). A proof has a bounded size, and is extended from the new changes alone. It may lie in clear beside encrypted
 * data only if its digests are keyed (proof-keys.ts). It guards against accidents, not against forgery. Everything here is pure.
 *
 * It has two parts, because compaction removes different evidence at different times:
 *
 * - Spans cover every change, and can be checked as far back as the member has not compacted.
 * - The sample has the keys with the lowest digests, and can be checked as long as one of them is left unchanged.
 */

import { emptyBytes } from "@etcd-ts/api";
import type { KeyDigest, KeyRecord, Proof, Span, Spans, StateChange } from "@etcd-ts/api/backuppb";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { type Digester, type DigestKey, digesterOf, keyDigestMax } from "./digester.js";

/** The sample takes about 5 kB in each file. */
const sampleCountMaxDefault = 256;
/** Thinning leaves at most two spans for each power of two. */
const spanCountMax = 256;

/** Builds a proof from key records in the order of their revisions. */
export class ProofBuilder {
  readonly #key: DigestKey;
  readonly #digester: Digester;
  readonly #after: number;
  readonly #sample: Sample;
  #spans: Span[];

  private constructor({ digestKey, salt }: DigestKey, { after, spans }: Spans, sample: Sample) {
    this.#key = { digestKey, salt };
    this.#digester = digesterOf(this.#key);
    this.#after = after;
    this.#spans = [...spans];
    this.#sample = sample;
  }

  /** Begins a proof of all records of a store. `sampleCountMax` is infinite for a proof that has every key. */
  static of(key: DigestKey, compactRevision: number, sampleCountMax: number = sampleCountMaxDefault): ProofBuilder {
    const sample = new Sample(digesterOf(key), keyDigestMax, sampleCountMax);
    return new ProofBuilder(key, { after: Math.max(1, compactRevision), spans: [] }, sample);
  }

  /** Extends a proof, with the same key, by the records that follow it. */
  static after(proof: Proof): ProofBuilder {
    const sample = new Sample(digesterOf(proof), proof.sampledDigestMax, sampleCountMaxDefault, proof.sample);
    return new ProofBuilder(proof, proof.records ?? { after: proof.revision, spans: [] }, sample);
  }

  /** Returns the record's digest. */
  add(record: KeyRecord): number {
    const digest = this.#digester.ofRecord(record);
    this.#sample.add(record, digest);
    if (record.main <= this.#after) return digest;
    if (this.#spans.length >= spanCountMax) this.#spans = thinned(this.#after, this.#spans);
    const earlier = this.#spans.at(-1)?.last === record.main ? this.#spans.pop() : undefined;
    this.#spans.push({ last: record.main, digest: sum(earlier?.digest ?? 0, digest) });
    return digest;
  }

  finish(revision: number, state: Spans | undefined): Proof {
    const records = { after: this.#after, spans: thinned(this.#after, this.#spans) };
    const unset = { snapshot: undefined, fullSha256: emptyBytes, keyCheck: emptyBytes };
    return { revision, records, state, ...this.#sample.finish(), ...this.#key, ...unset };
  }
}

/** The existing keys whose digests are at most a bound. The bound falls when they become too many. */
export class Sample {
  readonly #digester: Digester;
  readonly #keys: Map<number, KeyDigest>;
  readonly #countMax: number;
  #digestMax: number;

  constructor(digester: Digester, digestMax: number, countMax: number, keys: readonly KeyDigest[] = []) {
    this.#digester = digester;
    this.#digestMax = digestMax;
    this.#countMax = countMax;
    this.#keys = new Map(keys.map((entry) => [entry.key, entry]));
  }

  /** `digest` is that of the record. */
  add({ main, isTombstone, value }: KeyRecord, digest: number): void {
    const { key: name, createRevision } = decodeKeyValue(value);
    const key = this.#digester.ofKey(name);
    // The record of a bumped revision has no key.
    if (key > this.#digestMax || name.length === 0) return;
    if (isTombstone) this.#keys.delete(key);
    else this.#keys.set(key, { key, createRevision, modRevision: main, record: digest });
    if (this.#keys.size >= 2 * this.#countMax) this.#shrink();
  }

  finish(): Pick<Proof, "sample" | "sampledDigestMax"> {
    if (this.#keys.size > this.#countMax) this.#shrink();
    return { sample: [...this.#keys.values()], sampledDigestMax: this.#digestMax };
  }

  #shrink(): void {
    const digests = [...this.#keys.keys()].sort((left, right) => left - right);
    this.#digestMax = digests[this.#countMax - 1] ?? this.#digestMax;
    for (const key of digests.slice(this.#countMax)) this.#keys.delete(key);
  }
}

/** Adds the changes of the Raft entries in (after, last]. Spans that do not end at `after` are replaced. */
export function extendedState(
  proof: DigestKey & { readonly state?: Spans | undefined },
  { after, last }: { readonly after: number; readonly last: number },
  changes: readonly StateChange[],
): Spans {
  const { state } = proof;
  const digester = digesterOf(proof);
  const base =
    state !== undefined && (state.spans.at(-1)?.last ?? state.after) === after ? state : { after, spans: [] };
  let spans: Span[] = [...base.spans];
  for (const change of changes) {
    const digest = after < change.index && change.index <= last ? digester.ofChange(change) : 0;
    if (digest === 0) continue;
    if (spans.length >= spanCountMax) spans = thinned(base.after, spans);
    const earlier = spans.at(-1)?.last === change.index ? spans.pop() : undefined;
    spans.push({ last: change.index, digest: sum(earlier?.digest ?? 0, digest) });
  }
  if ((spans.at(-1)?.last ?? after) < last) spans.push({ last, digest: 0 });
  return { after: base.after, spans: thinned(base.after, spans) };
}

/** Adds two digests modulo 2^32. */
export function sum(left: number, right: number): number {
  return (left + right) >>> 0;
}

/** Joins neighbors while the result is no longer than its distance from the end, so half of any recent range stays checkable. */
function thinned(after: number, spans: readonly Span[]): Span[] {
  const end = spans.at(-1)?.last ?? after;
  const result: Span[] = [];
  for (const span of spans) {
    const start = result.at(-2)?.last ?? after;
    const earlier = span.last - start <= end - span.last ? result.pop() : undefined;
    result.push({ last: span.last, digest: sum(earlier?.digest ?? 0, span.digest) });
  }
  return result;
}
