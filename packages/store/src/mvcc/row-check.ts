/**
 * Compares rows with the key and revision that the index expects. A checksum says that a row is as it was last stored;
 * this finds a row that was stored wrong, such as one whose damage was accepted. Only the head of a record is read.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import type { Backend } from "../backend.js";
import { RecordHead } from "../records/record-head.js";
import type { KeyIndex } from "./key-index.js";

const head = new RecordHead();

/** Throws unless `record` is the put of revision `main` of the slot's key, or without a slot, of any key. */
export function checkRecord(
  backend: Backend,
  index: KeyIndex,
  { slot, main, sub }: { readonly slot: number | undefined; readonly main: number; readonly sub: number },
  record: Uint8Array | undefined,
): asserts record is Uint8Array {
  if (record === undefined) throw rowDamage(backend, main, sub, "is missing");
  const isExpected =
    isHeadOf(record, main, false) &&
    (slot === undefined || index.hasKeyBytes(slot, record, head.keyStart, head.keyEnd));
  if (!isExpected) throw rowDamage(backend, main, sub, unexpected);
}

const unexpected = "does not have the key and revision that the index expects";

/** Checks the rows of a scan. Every method throws `Backend.damaged`'s error. */
export class RowCheck {
  /** The slot of the last row's key; −1 if the index does not have it. */
  slot = -1;
  readonly #backend: Backend;
  readonly #index: KeyIndex;
  readonly #compactRevision: () => number;
  #keptRows = 0;

  /** The index may have forgotten rows up to the compact revision, so those are only counted. */
  constructor(backend: Backend, index: KeyIndex, compactRevision: () => number) {
    this.#backend = backend;
    this.#index = index;
    this.#compactRevision = compactRevision;
  }

  add(main: number, sub: number, tombstone: boolean, record: Uint8Array): void {
    if (!isHeadOf(record, main, tombstone)) throw rowDamage(this.#backend, main, sub, unexpected);
    const index = this.#index;
    // A revision belongs to one key, and its hash tells a wrong key as surely as a checksum does. Reading the key's bytes
    // would miss the CPU caches several times for each row.
    const hashed = index.slotByHash(record, head.keyStart, head.keyEnd);
    const isExpected = hashed >= 0 && index.contains(hashed, main, sub);
    const slot = isExpected ? hashed : index.slotOf(latin1FromBytes(record, head.keyStart, head.keyEnd));
    const compactRevision = this.#compactRevision();
    this.slot = slot;
    if (main <= compactRevision) {
      if (slot >= 0 && index.isKept(slot, main, sub, compactRevision)) this.#keptRows++;
    } else if (!isExpected && (slot < 0 || !index.contains(slot, main, sub))) {
      throw rowDamage(this.#backend, main, sub, unexpected);
    }
  }

  /** After all rows, if the compact revision has not changed: `liveKeys` existed at that revision. */
  finish(liveKeys: number): void {
    if (this.#keptRows === liveKeys) return;
    const counts = `the index has ${liveKeys} keys at the compact revision, and the rows have ${this.#keptRows} of them`;
    throw damage(this.#backend, counts);
  }
}

/** Reads `record` into `head`. A restore that bumps the revision writes an empty record. */
function isHeadOf(record: Uint8Array, main: number, tombstone: boolean): boolean {
  return head.read(record) && (tombstone || head.modRevision === main || record.length === 0);
}

function rowDamage(backend: Backend, main: number, sub: number, fault: string): Error {
  return damage(backend, `the row of revision ${main}.${sub} ${fault}`);
}

export function damage(backend: Backend, finding: string): Error {
  return backend.damaged?.(finding) ?? new Error(finding);
}
