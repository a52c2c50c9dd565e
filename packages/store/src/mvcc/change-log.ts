/**
 * The changes of the index that its checkpoint does not have yet: the key, revision and lease of each, without the value.
 * The server takes them from time to time and appends them to the checkpoint.
 */

import { PieceReader, PieceWriter } from "./checkpoint-bytes.js";

/** The changes of the revisions (fromRevision, toRevision]. */
export interface Changes {
  readonly fromRevision: number;
  readonly toRevision: number;
  readonly bytes: Uint8Array;
}

export type ChangeVisitor = (key: string, main: number, sub: number, tombstone: boolean, lease: bigint) => void;

const tombstoneFlag = 1;
const leaseFlag = 2;
const flagsFactor = 4;

export class ChangeLog {
  /** Compactions beyond this revision wait, since they would make the checkpoint useless. */
  compactableRevision = 0;
  readonly #bytesMax: number;
  #writer: PieceWriter | undefined = new PieceWriter();
  #fromRevision: number | undefined;
  #toRevision = 0;
  #publishedBytes = 0;

  /** Without `fromRevision` a transaction is open, and the log begins after it. */
  constructor(fromRevision: number | undefined, bytesMax: number) {
    this.#fromRevision = fromRevision;
    this.#toRevision = fromRevision ?? 0;
    this.#bytesMax = bytesMax;
  }

  /** The revision after which the next `take` begins; undefined until the log has begun. */
  get fromRevision(): number | undefined {
    return this.#fromRevision;
  }

  /** The number of bytes that the next `take` returns. */
  get publishedBytes(): number {
    return this.#publishedBytes;
  }

  /** Whether more than `bytesMax` accumulated. Changes were then lost, and the log is unusable. */
  get hasOverflowed(): boolean {
    return this.#writer === undefined;
  }

  add(key: string, main: number, sub: number, tombstone: boolean, lease: bigint): void {
    const writer = this.#writer;
    if (writer === undefined || this.#fromRevision === undefined) return;
    writer.key(key);
    writer.number(main);
    writer.number(sub * flagsFactor + (tombstone ? tombstoneFlag : 0) + (lease === 0n ? 0 : leaseFlag));
    if (lease !== 0n) writer.lease(lease);
    if (writer.length > this.#bytesMax) this.#writer = undefined;
  }

  /** No transaction is open, and `revision` is the current one. */
  publish(revision: number): void {
    this.#fromRevision ??= revision;
    this.#toRevision = revision;
    this.#publishedBytes = this.#writer?.length ?? 0;
  }

  /** The published changes since the last call; undefined when there is no new revision, or after an overflow. */
  take(): Changes | undefined {
    const fromRevision = this.#fromRevision;
    if (this.#writer === undefined || fromRevision === undefined || fromRevision === this.#toRevision) return undefined;
    const bytes = this.#writer.take(this.#publishedBytes);
    this.#fromRevision = this.#toRevision;
    this.#publishedBytes = 0;
    return { fromRevision, toRevision: this.#toRevision, bytes };
  }
}

export function visitChanges(bytes: Uint8Array, visit: ChangeVisitor): void {
  for (const reader = new PieceReader(bytes); !reader.isAtEnd;) {
    const key = reader.key();
    const main = reader.number();
    const flagged = reader.number();
    const lease = (flagged & leaseFlag) === 0 ? 0n : reader.lease();
    visit(key, main, Math.floor(flagged / flagsFactor), (flagged & tombstoneFlag) !== 0, lease);
  }
}
