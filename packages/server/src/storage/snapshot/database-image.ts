/**
 * A consistent image of the live database in etcd's file format, made while the database goes on changing: two passes
 * over one pinned read. Its index, term and configuration are read from that very state, so that they are exactly
 * those of the rows in it.
 *
 * A pinned read keeps the space of its blocks from being used again: an image that makes no progress is given up, and
 * whoever takes it must close it.
 *
 * Source: etcd server/storage/backend (Snapshot), bbolt tx.go WriteTo.
 */

import { assert, bytesFromLatin1, decodeUtf8, emptyBytes } from "@etcd-ts/api";
import { type ImageLayout, layOutImage, writeImage } from "@etcd-ts/bbolt";
import { type ConfState, confStateOf, type Member, memberFromJson, parseExact } from "@etcd-ts/store";
import { readUint64 } from "@etcd-ts/store/rows";
import type { PinnedDatabase } from "../../database.js";
import type { Clock } from "../../env.js";
import { Slices } from "../../scheduler/slices.js";
import { bytesPerSecondMin, graceMs, type ImageAbortedError, Pin } from "./pin.js";
import { PinnedRows } from "./pinned-rows.js";

export interface ImageFacts {
  /** Index and term of the last entry in the image. */
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  /** `meta/storageVersion`; empty when it is not set. */
  readonly storageVersion: string;
}

/** Pages are handed out in pieces of this share of the image, within these sizes. */
const pieceSize = { share: 1 / 256, bytesMin: 32 << 10, bytesMax: 256 << 10 };

/** Passes pieces on, and may watch how they are taken. */
type PieceFilter = (pieces: AsyncGenerator<Uint8Array>) => AsyncGenerator<Uint8Array>;

export class DatabaseImage implements ImageFacts {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
  readonly storageVersion: string;
  readonly sizeBytes: number;
  readonly #clock: Clock;
  readonly #layout: ImageLayout;
  readonly #rows: PinnedRows;
  readonly #pin: Pin;
  readonly #filter: PieceFilter;

  private constructor(clock: Clock, pin: Pin, rows: PinnedRows, layout: ImageLayout, filter: PieceFilter) {
    const facts = readFacts(rows);
    this.index = facts.index;
    this.term = facts.term;
    this.confState = facts.confState;
    this.storageVersion = facts.storageVersion;
    this.sizeBytes = layout.sizeBytes;
    this.#clock = clock;
    this.#pin = pin;
    this.#filter = filter;
    this.#rows = rows;
    this.#layout = layout;
  }

  /**
   * Lays the image out. Takes over `pinned`, and releases it when the image is closed, aborted, or too slow.
   * Rejects with `ImageAbortedError`.
   */
  static async open(
    clock: Clock,
    pinned: PinnedDatabase,
    aborted: AbortSignal,
    filter: PieceFilter = (pieces) => pieces,
  ): Promise<DatabaseImage> {
    const pin = new Pin(clock, pinned, aborted);
    try {
      pin.check();
      const rows = new PinnedRows(pinned);
      const layOut = layOutImage(rows.names, rows.visitSizes.bind(rows));
      const layout = await rows.run(layOut, new Slices(clock, "transfers"), pin);
      pin.allow(graceMs + (layout.sizeBytes / bytesPerSecondMin) * 1000);
      return new DatabaseImage(clock, pin, rows, layout, filter);
    } catch (error) {
      pin.release();
      throw error;
    }
  }

  /**
   * The bytes of the file, in order, once. Pieces are the caller's. Throws `ImageAbortedError`, and before the last piece
   * `DatabaseDamagedError`.
   */
  pieces(): AsyncGenerator<Uint8Array> {
    return this.#filter(this.#pieces());
  }

  async *#pieces(): AsyncGenerator<Uint8Array> {
    const slices = new Slices(this.#clock, "transfers");
    const { share, bytesMin, bytesMax } = pieceSize;
    const allocate = consecutiveViews(Math.min(bytesMax, Math.max(bytesMin, Math.floor(this.sizeBytes * share))));
    let piece: Uint8Array = emptyBytes;
    this.#pin.check();
    for (const page of writeImage(this.#layout, (bucket, visitor) => this.#rows.visit(bucket, visitor), allocate)) {
      if (page.buffer === piece.buffer && page.byteOffset === piece.byteOffset + piece.length) {
        piece = new Uint8Array(piece.buffer, piece.byteOffset, piece.length + page.length);
      } else {
        if (piece.length > 0) yield piece;
        piece = page;
      }
      if (this.#rows.fetching !== undefined) await this.#rows.fetching;
      if (slices.isOver) await slices.next();
      this.#pin.check();
    }
    yield piece;
  }

  /** Called when the image can no longer be read, because it took too long or was aborted, unless it was closed. */
  onGivenUp(callback: (error: ImageAbortedError) => void): void {
    this.#pin.onGivenUp(callback);
  }

  /** Ends the read. May be called at any time, and again. */
  close(): void {
    this.#pin.release();
  }
}

export function readFacts(rows: PinnedRows): ImageFacts {
  const members: Member[] = [];
  const memberRows = rows.visit("members", (_key, value) => {
    const member = memberFromJson(parseExact(decodeUtf8(value, 0, value.length) ?? ""));
    assert(member !== undefined, "the rows of members are members");
    members.push(member);
  });
  // They are few.
  while (memberRows.next().done !== true);
  const version = rows.get("meta", bytesFromLatin1("storageVersion"));
  return {
    index: numberIn(rows, "consistent_index"),
    term: numberIn(rows, "term"),
    confState: confStateOf(members),
    storageVersion: version === undefined ? "" : (decodeUtf8(version, 0, version.length) ?? ""),
  };
}

function numberIn(rows: PinnedRows, name: string): number {
  const stored = rows.get("meta", bytesFromLatin1(name));
  return stored === undefined ? 0 : readUint64(stored, 0);
}

/** Allocates from buffers of that size, so that neighboring pages form one piece without being copied. */
function consecutiveViews(bufferBytes: number): (size: number) => Uint8Array {
  let rest: Uint8Array = emptyBytes;
  return (size) => {
    if (size > rest.length) rest = new Uint8Array(Math.max(size, bufferBytes));
    const view = rest.subarray(0, size);
    rest = rest.subarray(size);
    return view;
  };
}
