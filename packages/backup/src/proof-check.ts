/** Compares data with a proof (proof.ts). Everything here is pure. */

import { latin1FromBytes, StringMap } from "@etcd-ts/api";
import type { KeyDigest, KeyRecord, Proof, Spans, StateChange } from "@etcd-ts/api/backuppb";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { type Digester, digesterOf, keyDigestMax } from "./digester.js";
import { Sample, sum } from "./proof.js";

/**
 * What one comparison has shown. It is `silent` when there was nothing to compare. It `suggests` the history when the data has a
 * beginning in common with it, but nothing of its end is left: a cluster that was restored to an earlier state looks the same.
 */
export type Finding =
  { readonly kind: "confirms" | "suggests" | "silent" } | { readonly kind: "contradicts"; readonly reason: string };

export const confirms: Finding = { kind: "confirms" };
export const suggests: Finding = { kind: "suggests" };
export const silent: Finding = { kind: "silent" };

export function contradicts(reason: string): Finding {
  return { kind: "contradicts", reason };
}

/** One contradiction outweighs all confirmations. */
export function combined(findings: readonly Finding[]): Finding {
  const first = (wanted: Finding["kind"]): Finding | undefined => findings.find(({ kind }) => kind === wanted);
  return first("contradicts") ?? first("confirms") ?? first("suggests") ?? silent;
}

export function keysDiffer(revision: number): Finding {
  return contradicts(`the keys at revision ${revision} differ`);
}

/** Checks the spans that lie wholly after a position. */
export class SpanCheck {
  /** The check covers the range (after, last]. */
  readonly after: number;
  readonly last: number;
  readonly #spans: Spans["spans"];
  readonly #sums: number[];
  #at = 0;

  constructor({ after, spans }: Spans, knownAfter: number) {
    this.#spans = spans.filter((_, i) => (spans[i - 1]?.last ?? after) >= knownAfter);
    this.#sums = this.#spans.map(() => 0);
    this.after = spans[spans.length - this.#spans.length - 1]?.last ?? after;
    this.last = spans.at(-1)?.last ?? after;
  }

  /** Positions do not fall from call to call. */
  add(position: number, digest: number): void {
    if (position <= this.after || position > this.last) return;
    while ((this.#spans[this.#at]?.last ?? position) < position) this.#at++;
    this.#sums[this.#at] = sum(this.#sums[this.#at] ?? 0, digest);
  }

  get isMatching(): boolean {
    return this.#spans.every(({ digest }, i) => digest === this.#sums[i]);
  }
}

/** `changes` are all that followed the Raft entry `knownAfter`. They can contradict a proof, but do not confirm its keys. */
export function checkState(proof: Proof, knownAfter: number, changes: readonly StateChange[]): Finding {
  if (proof.state === undefined) return silent;
  const digester = digesterOf(proof);
  const check = new SpanCheck(proof.state, knownAfter);
  for (const change of changes) check.add(change.index, digester.ofChange(change));
  return check.isMatching ? silent : contradicts("the changes to users, roles or leases differ");
}

/** One digest of all keys that exist at a revision. Compaction before that revision does not change it. */
export class LiveKeysDigest {
  readonly #digests = new StringMap<number>();

  /** `digest` is that of the record. */
  add(record: KeyRecord, digest: number): void {
    const key = latin1FromBytes(decodeKeyValue(record.value).key);
    if (record.isTombstone || key === "") this.#digests.delete(key);
    else this.#digests.set(key, digest);
  }

  finish(): number {
    let total = 0;
    for (const digest of this.#digests.values()) total = sum(total, digest);
    return total;
  }
}

/** Compares all records of a store, in the order of their revisions, with a proof. The store has reached the proof's revision. */
export class ProofCheck {
  /** Later records are not needed. */
  readonly lastRevision: number;
  readonly #proof: Proof;
  readonly #digester: Digester;
  readonly #spans: SpanCheck;
  readonly #sample: Sample;
  readonly #keys: LiveKeysDigest | undefined;
  /** The digest of the records of the proof's own revision. */
  #endDigest: number | undefined;

  constructor(proof: Proof, compactRevision: number) {
    this.lastRevision = Math.max(proof.revision, compactRevision);
    this.#proof = proof;
    this.#digester = digesterOf(proof);
    this.#spans = new SpanCheck(proof.records ?? { after: proof.revision, spans: [] }, compactRevision);
    this.#sample = new Sample(this.#digester, proof.sampledDigestMax, Number.POSITIVE_INFINITY);
    this.#keys = proof.snapshot !== undefined && compactRevision <= proof.revision ? new LiveKeysDigest() : undefined;
  }

  add(record: KeyRecord): void {
    if (record.main > this.lastRevision) return;
    const digest = this.#digester.ofRecord(record);
    if (record.main === this.#proof.revision) this.#endDigest = sum(this.#endDigest ?? 0, digest);
    this.#spans.add(record.main, digest);
    this.#sample.add(record, digest);
    this.#keys?.add(record, digest);
  }

  finish(): Finding {
    const { revision, sample: expected, snapshot } = this.#proof;
    const backedUp = new Map(expected.map((entry) => [entry.key, entry]));
    // Keys that were created later say nothing. All others must be the history's.
    const old = this.#sample.finish().sample.filter(({ createRevision }) => createRevision <= revision);
    const fits = (now: KeyDigest): boolean => {
      const then = backedUp.get(now.key);
      return now.modRevision > revision ? then?.createRevision === now.createRevision : then?.record === now.record;
    };
    if (!this.#spans.isMatching || !old.every(fits)) return keysDiffer(revision);
    if (this.lastRevision > revision) return this.#bySurvivors(old);
    if (old.length !== backedUp.size) return keysDiffer(revision);
    if (this.#keys !== undefined) return this.#keys.finish() === snapshot?.keys ? confirms : keysDiffer(revision);
    const hasEveryKey = this.#proof.sampledDigestMax === keyDigestMax;
    return hasEveryKey || old.length > 0 || this.#spans.after < this.#spans.last ? confirms : silent;
  }

  /** The store has compacted the proof's revision. A key that is unchanged shows a common past up to its own revision. */
  #bySurvivors(sample: readonly KeyDigest[]): Finding {
    const { revision, records } = this.#proof;
    // The last span is one revision, so it also covers keys outside the sample.
    const lastSpan = records?.spans.at(-1);
    if (lastSpan?.last === revision && lastSpan.digest === this.#endDigest) return confirms;
    if (sample.some(({ modRevision }) => modRevision === revision)) return confirms;
    // A key that was overwritten shows only that both stores created it at one revision, as a program does after every wipe.
    return sample.some(({ modRevision }) => modRevision < revision) ? suggests : silent;
  }
}

/**
 * Compares all records of a store with a proof whose key is not known. Only the revisions of the sampled keys can be compared, and
 * a program that writes other values in the same order has the same ones, so this never confirms a history.
 */
export class RevisionCheck {
  readonly #revision: number;
  readonly #missing: Set<string>;
  #hasPast: boolean;

  constructor({ revision, sample }: Proof, compactRevision: number) {
    // A later compaction may have removed any of the sampled records.
    const kept = compactRevision <= revision ? sample : [];
    this.#revision = revision;
    this.#missing = new Set(kept.map(({ createRevision, modRevision }) => `${createRevision} ${modRevision}`));
    this.#hasPast = compactRevision <= revision;
  }

  /** The record is not later than the proof. */
  add({ main, value }: KeyRecord): void {
    this.#hasPast = true;
    if (this.#missing.size > 0) this.#missing.delete(`${decodeKeyValue(value).createRevision} ${main}`);
  }

  finish(): Finding {
    if (this.#missing.size > 0) return keysDiffer(this.#revision);
    return this.#hasPast ? suggests : silent;
  }
}
