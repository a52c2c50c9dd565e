/**
 * Builds the index from a checkpoint: its base, then its changes. The rows after those are read from the database.
 *
 * A compaction beyond the checkpoint may have deleted some of these rows, such as the tombstone of a key that the
 * checkpoint has as live. So such a checkpoint is refused.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import type { Backend } from "../backend.js";
import { decodeRecord } from "../records/record.js";
import { ChangeLog, type Changes, visitChanges } from "./change-log.js";
import { finishedCompactKey, scheduledCompactKey } from "./compactor.js";
import { loadIndexPiece } from "./index-image.js";
import { KeyIndex } from "./key-index.js";
import { notInRing } from "./record-ring.js";
import { RestoringIndex, storedRevision } from "./restore.js";

/** Keys whose rows are compared with the checkpoint. */
const sampledKeys = 32;

/** Every method throws when the checkpoint does not fit the database. */
export class CheckpointLoader {
  readonly #backend: Backend;
  readonly #index = new KeyIndex();
  readonly #compactedRevision: number;
  #revision: number;
  #lastKey: string | undefined;
  #hasBaseEnded = false;

  /** `revision` and `compactedRevision` are the base's. */
  constructor(backend: Backend, base: { readonly revision: number; readonly compactedRevision: number }) {
    this.#backend = backend;
    this.#revision = base.revision;
    this.#compactedRevision = compactedRevisionOf(backend);
    if (base.compactedRevision > this.#compactedRevision) throw new Error("it was compacted further than the database");
  }

  /** The revision up to which the index is loaded. */
  get revision(): number {
    return this.#revision;
  }

  addBasePiece(piece: Uint8Array): void {
    loadIndexPiece(this.#index, piece);
  }

  addChanges({ fromRevision, toRevision, bytes }: Changes): void {
    if (fromRevision !== this.#revision) throw new Error(`its changes do not continue revision ${this.#revision}`);
    this.#endBase();
    // Compact now and not only at the end, so that loading takes no more memory than the running member used.
    this.#forgetCompacted();
    const index = this.#index;
    visitChanges(bytes, (key, main, sub, tombstone, lease) => {
      if (tombstone) index.tombstone(index.slotOf(key), main, sub);
      else index.putAt(index.slotOf(key), key, main, sub, notInRing, lease);
      this.#lastKey = key;
    });
    this.#revision = toRevision;
  }

  /** The index at `revision`, without reading any row. */
  end(): KeyIndex {
    const revision = this.#revision;
    const scheduled = storedRevision(this.#backend, scheduledCompactKey) ?? 0;
    if (Math.max(scheduled, this.#compactedRevision) > revision)
      throw new Error("the database was compacted beyond it");
    this.#endBase();
    this.#forgetCompacted();
    return this.#index;
  }

  /** The index, which logs the rows that are added to it from now on. */
  finish(logBytesMax: number): RestoringIndex {
    const revision = this.#revision;
    const { keys } = KeyIndex.partsOf(this.end());
    const stride = Math.ceil(keys.chunkCount / sampledKeys);
    for (let at = 0; at < keys.chunkCount; at += stride) this.#compareWithRow(keys.chunk(at).key(0));
    if (this.#lastKey !== undefined) this.#compareWithRow(this.#lastKey);
    this.#index.changes = new ChangeLog(revision, logBytesMax);
    this.#index.changes.compactableRevision = revision;
    return new RestoringIndex(this.#index, revision);
  }

  #endBase(): void {
    if (!this.#hasBaseEnded) KeyIndex.partsOf(this.#index).keys.endLoad();
    this.#hasBaseEnded = true;
  }

  /** The rows of finished compactions are gone from the database already. */
  #forgetCompacted(): void {
    this.#index.dropHistory(this.#compactedRevision, Number.POSITIVE_INFINITY, () => {});
  }

  #compareWithRow(key: string): void {
    const slot = this.#index.slotOf(key);
    if (slot < 0 || !this.#index.locate(slot, this.#revision)) return;
    const { main, sub, created } = this.#index.located;
    const row = this.#backend.getRecord(main, sub);
    const record = row === undefined ? undefined : decodeRecord(row);
    if (record?.createRevision !== created || latin1FromBytes(record.key) !== key) {
      throw new Error(`it differs from the database at revision ${main}`);
    }
  }
}

/** The revision of the last finished compaction, or 0. */
export function compactedRevisionOf(backend: Backend): number {
  return storedRevision(backend, finishedCompactKey) ?? 0;
}
