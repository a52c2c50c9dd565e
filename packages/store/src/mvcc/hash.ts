/**
 * Hashes over the bucket `key`, by which members compare their data. Source: server/storage/mvcc/hash.go.
 */

import { combineCrc32c } from "@etcd-ts/api";
import type { Backend } from "../backend.js";
import type { Budget, Task } from "../budget.js";
import type { KeyIndex } from "./key-index.js";
import type { RangeRefusal, ReadBounds } from "./range.js";
import { revisionKeySize, tombstoneKeySize, writeRevisionKey } from "./revision-key.js";
import { RowCheck } from "./row-check.js";

/** CRC-32C of `bytes`, continued from the finished value `crc` (0 to start). */
export type Crc32c = (crc: number, bytes: Uint8Array) => number;

export interface KeyValueHash {
  readonly hash: number;
  /** −1 on a store that was never compacted. */
  readonly compactRevision: number;
  readonly hashRevision: number;
}

const bucketName = Uint8Array.of(0x6b, 0x65, 0x79);

/** Hashes rows in revision order; which rows count is decided by the three arguments. */
export class KeyValueHasher {
  readonly #crc32c: Crc32c;
  readonly #compactRevision: number;
  readonly #revision: number;
  /** Whether a row at or below the compact revision counts; undefined = all do. */
  readonly #isKept: ((record: Uint8Array, main: number, sub: number) => boolean) | undefined;
  readonly #keyBytes = new Uint8Array(tombstoneKeySize);
  readonly #putKeyBytes = this.#keyBytes.subarray(0, revisionKeySize);
  #crc: number;

  constructor(
    crc32c: Crc32c,
    bounds: { readonly compactRevision: number; readonly revision: number },
    isKept: ((record: Uint8Array, main: number, sub: number) => boolean) | undefined,
  ) {
    this.#crc32c = crc32c;
    this.#compactRevision = bounds.compactRevision;
    this.#revision = bounds.revision;
    this.#isKept = isKept;
    this.#crc = crc32c(0, bucketName);
  }

  /** The arguments are those of a `RecordVisitor`. With a checksum, the row's bytes are not read a second time. */
  write(main: number, sub: number, tombstone: boolean, value: Uint8Array, checksum?: number): void {
    if (main > this.#revision) return;
    if (main <= this.#compactRevision) {
      if (this.#isKept !== undefined && !this.#isKept(value, main, sub)) return;
      if (main === this.#compactRevision && tombstone) return;
    }
    const key = tombstone ? this.#keyBytes : this.#putKeyBytes;
    if (checksum !== undefined) this.#crc = combineCrc32c(this.#crc, checksum, key.length + value.length);
    else {
      writeRevisionKey(key, main, sub, tombstone);
      this.#crc = this.#crc32c(this.#crc32c(this.#crc, key), value);
    }
  }

  get hash(): number {
    return this.#crc;
  }
}

/** Rows handed to the visitor before a slice may end. */
const bytesPerUnit = 256;

/**
 * The hash of the store at `revision` (0 = current), in slices. The bounds must hold until it ends (a pin). With
 * `isCompacting`, it leaves out the rows that are yet to be deleted, and so equals that of a member that has finished.
 */
export function* hashTask(
  backend: Backend,
  index: KeyIndex,
  bounds: ReadBounds & { readonly isCompacting?: boolean },
  revision: number,
  crc32c: Crc32c,
  budget: Budget,
): Task<KeyValueHash | RangeRefusal> {
  const { compactRevision } = bounds;
  if (revision > 0 && revision < compactRevision) return "compacted";
  if (revision > bounds.currentRevision) return "futureRev";
  const hashRevision = revision === 0 ? bounds.currentRevision : revision;
  const keepsAny = (yield* index.countTask("", undefined, hashRevision, budget)) > 0;
  const rows = { compactRevision, hashRevision, keepsAny, isCompacting: bounds.isCompacting === true };
  return yield* hashRowsTask({ backend, index, crc32c }, rows, budget);
}

interface HashedRows extends Omit<KeyValueHash, "hash"> {
  readonly keepsAny: boolean;
  readonly isCompacting?: boolean;
}

/** Hashes the rows up to `hashRevision`. Without `keepsAny`, etcd hashes also those that were due to be compacted. */
export function* hashRowsTask(
  { backend, index, crc32c }: { readonly backend: Backend; readonly index: KeyIndex; readonly crc32c: Crc32c },
  { compactRevision, hashRevision, keepsAny, isCompacting = false }: HashedRows,
  budget: Budget,
): Task<KeyValueHash> {
  const check = new RowCheck(backend, index, () => compactRevision);
  const isKept = (_record: Uint8Array, main: number, sub: number): boolean =>
    check.slot >= 0 && index.isKept(check.slot, main, sub, keepsAny ? hashRevision : compactRevision);
  const bounds = { compactRevision, revision: hashRevision };
  const hasher = new KeyValueHasher(crc32c, bounds, keepsAny || isCompacting ? isKept : undefined);
  let next: { main: number; sub: number } | undefined = { main: 0, sub: 0 };
  while (next !== undefined) {
    const from: { main: number; sub: number } = next;
    next = undefined;
    backend.scanRecords(from.main, from.sub, hashRevision + 1, (main, sub, tombstone, value, checksum) => {
      check.add(main, sub, tombstone, value);
      hasher.write(main, sub, tombstone, value, checksum);
      budget.left -= 1 + value.length / bytesPerUnit;
      if (!budget.spent) return true;
      next = { main, sub: sub + 1 };
      return false;
    });
    if (next !== undefined) yield;
  }
  if (compactRevision > 0 && hashRevision >= compactRevision) {
    check.finish(yield* index.countTask("", undefined, compactRevision, budget));
  }
  return { hash: hasher.hash, compactRevision, hashRevision };
}

/** Cached hashes at most. */
const cachedHashesMax = 10;

/** The hashes computed while compacting: those of the highest revisions. They survive a change of the database. */
export class HashCache {
  readonly #hashes: KeyValueHash[] = [];

  add(hash: KeyValueHash): void {
    this.#hashes.push(hash);
    this.#hashes.sort((left, right) => left.hashRevision - right.hashRevision);
    if (this.#hashes.length > cachedHashesMax) this.#hashes.shift();
  }

  clear(): void {
    this.#hashes.length = 0;
  }

  at(revision: number): KeyValueHash | undefined {
    return this.#hashes.find((hash) => hash.hashRevision === revision);
  }

  /** Newest first. */
  list(): readonly KeyValueHash[] {
    return [...this.#hashes].reverse();
  }
}
