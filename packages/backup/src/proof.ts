/**
 * The proof in a backup file: digests of the history up to the file's end, with which a member shows that it has the same data
 * (proof-check.ts). A proof has a bounded size, is extended from the new changes alone, and holds no key and no value, so it can
 * lie in clear beside encrypted data. It guards against accidents, not against forgery. Everything here is pure.
 *
 * It has two parts, because compaction removes different evidence at different times:
 *
 * - Spans cover every change, and can be checked as far back as the member has not compacted.
 * - The sample has the keys with the lowest digests, and can be checked as long as one of them is left unchanged.
 */

import { crc32c, emptyBytes } from "@etcd-ts/api";
import type { KeyDigest, KeyRecord, Proof, Span, Spans, StateChange } from "@etcd-ts/api/backuppb";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";

/** About 5 kB in each file. */
const sampleCountMaxDefault = 256;
/** Thinning leaves at most two spans for each power of two. */
const spanCountMax = 256;
/** Digests of keys have 52 bits, so that two keys of even a large store hardly ever share one. All others have 32. */
export const keyDigestMax: number = 2 ** 52 - 1;

/** Builds a proof from key records in the order of their revisions. */
export class ProofBuilder {
  readonly #after: number;
  readonly #sample: Sample;
  #spans: Span[];

  private constructor({ after, spans }: Spans, sample: Sample) {
    this.#after = after;
    this.#spans = [...spans];
    this.#sample = sample;
  }

  /** For all records of a store. `sampleCountMax` is infinite for a proof that has every key. */
  static of(compactRevision: number, sampleCountMax: number = sampleCountMaxDefault): ProofBuilder {
    return new ProofBuilder(
      { after: Math.max(1, compactRevision), spans: [] },
      new Sample(keyDigestMax, sampleCountMax),
    );
  }

  /** For the records that follow a proof. */
  static after(proof: Proof, sampleCountMax: number = sampleCountMaxDefault): ProofBuilder {
    const sample = new Sample(proof.sampledDigestMax, sampleCountMax, proof.sample);
    return new ProofBuilder(proof.records ?? { after: proof.revision, spans: [] }, sample);
  }

  add(record: KeyRecord): void {
    const digest = digestOfRecord(record);
    this.#sample.add(record, digest);
    if (record.main <= this.#after) return;
    if (this.#spans.length >= spanCountMax) this.#spans = thinned(this.#after, this.#spans);
    const earlier = this.#spans.at(-1)?.last === record.main ? this.#spans.pop() : undefined;
    this.#spans.push({ last: record.main, digest: sum(earlier?.digest ?? 0, digest) });
  }

  finish(revision: number, state: Spans | undefined): Proof {
    const records = { after: this.#after, spans: thinned(this.#after, this.#spans) };
    return { revision, records, state, ...this.#sample.finish(), snapshot: undefined, fullSha256: emptyBytes };
  }
}

/** The existing keys whose digests are at most a bound. The bound falls when they become too many. */
export class Sample {
  readonly #keys: Map<number, KeyDigest>;
  readonly #countMax: number;
  #digestMax: number;

  constructor(digestMax: number, countMax: number, keys: readonly KeyDigest[] = []) {
    this.#digestMax = digestMax;
    this.#countMax = countMax;
    this.#keys = new Map(keys.map((entry) => [entry.key, entry]));
  }

  /** `digest` is that of the record. */
  add({ main, isTombstone, value }: KeyRecord, digest: number): void {
    const { key: name, createRevision } = decodeKeyValue(value);
    const key = digestOfKey(name);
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
  state: Spans | undefined,
  { after, last }: { readonly after: number; readonly last: number },
  changes: readonly StateChange[],
): Spans {
  const base =
    state !== undefined && (state.spans.at(-1)?.last ?? state.after) === after ? state : { after, spans: [] };
  let spans: Span[] = [...base.spans];
  for (const change of changes) {
    const digest = after < change.index && change.index <= last ? digestOfChange(change) : 0;
    if (digest === 0) continue;
    if (spans.length >= spanCountMax) spans = thinned(base.after, spans);
    const earlier = spans.at(-1)?.last === change.index ? spans.pop() : undefined;
    spans.push({ last: change.index, digest: sum(earlier?.digest ?? 0, digest) });
  }
  if ((spans.at(-1)?.last ?? after) < last) spans.push({ last, digest: 0 });
  return { after: base.after, spans: thinned(base.after, spans) };
}

export function digestOfRecord({ main, sub, isTombstone, value }: KeyRecord): number {
  return mixed(mixed(mixed(main) + 2 * sub + Number(isTombstone)) ^ crc32c(0, value));
}

/** 0 for a change that members may record differently, such as the time to live of a lease. */
export function digestOfChange({ index, bucket, key, existed, exists, value }: StateChange): number {
  const seed = mixed(index) + Number(exists);
  if (bucket === "lease") return existed === exists ? 0 : mixed(mixed(seed) ^ crc32c(0, key));
  return isUserOrRole(bucket) ? mixed(mixed(seed) ^ digestOfRow(key, value)) : 0;
}

export function isUserOrRole(bucket: string): boolean {
  return bucket === "authUsers" || bucket === "authRoles";
}

export function digestOfRow(key: Uint8Array, value: Uint8Array): number {
  return mixed(mixed(crc32c(0, key)) ^ crc32c(0, value));
}

/** Of two digests, modulo 2^32. */
export function sum(left: number, right: number): number {
  return (left + right) >>> 0;
}

function digestOfKey(key: Uint8Array): number {
  let low = 0;
  for (const byte of key) low = Math.imul(low ^ byte, 0x0100_0193) + 1;
  return mixed(crc32c(0, key)) * 2 ** 20 + (mixed(low) >>> 12);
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

/** A CRC is linear, so sums of CRCs would miss regular differences. Source: the finalizer of MurmurHash3. */
function mixed(value: number): number {
  let bits = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2_ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
