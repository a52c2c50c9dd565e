/**
 * A snapshot between two of our members: the rows of all buckets in order, in compressed blocks. Unlike a bbolt image
 * it takes one pass over the database, has no page padding, and the receiver needs no temporary file.
 *
 *     stream  "etcdrow1", blocks, a block of size 0
 *     block   u32 size, u32 stored size, u32 CRC-32C of all rows so far, the rows (compressed unless the sizes are equal)
 *     row     u8 position in `bucketNames`, u32 key size, u32 value size, key, value
 *
 * A leaf stream begins with "etcdrow2". Each of its rows of the bucket `key` has no key, and as its value a whole leaf of
 * data format 2 (blocks/block.ts). Leaves are compressed already, so its blocks are not.
 *
 * Numbers are big-endian. A bbolt image begins with eight zeros, so a receiver can tell the two apart.
 */

import { bytesFromLatin1, compareBytes, concatBytes, emptyBytes } from "@etcd-ts/api";
import { ImageFormatError } from "@etcd-ts/bbolt";
import { type BucketName, bucketNames } from "@etcd-ts/store";
import type { Compression, Digest } from "../../env.js";
import type { Slices } from "../../scheduler/slices.js";
import type { PinnedRows } from "./pinned-rows.js";

export const rowStreamType = "application/vnd.etcd-ts.rows.v1";
export const leafStreamType = "application/vnd.etcd-ts.rows.v2";
export type StreamType = typeof rowStreamType | typeof leafStreamType;

const magic = bytesFromLatin1("etcdrow1");
const leafMagic = bytesFromLatin1("etcdrow2");
const blockHeaderBytes = 12;
const rowHeaderBytes = 9;
/** Each block takes a few event-loop iterations, which are long on a busy leader. */
const blockBytes = 4 << 20;
/** A block holds at least one row, of any size that a Raft message can have. */
const blockBytesMax = 1 << 30;
/** After a block that hardly shrank, as with encrypted values, so many are sent as they are. */
const uncompressedRun = 15;

export interface RowStreamCodec {
  readonly digest: Digest;
  readonly compression: Compression;
}

type StreamedRows = Pick<PinnedRows, "visit" | "visitLeaves" | "fetching">;

/** One block is compressed off the event loop while the next is read. `check` throws once `rows` must not be read. */
export async function* writeRowStream(
  { digest, compression }: RowStreamCodec,
  rows: StreamedRows,
  { slices, check }: { readonly slices: Slices; check(): void },
  type: StreamType = rowStreamType,
): AsyncGenerator<Uint8Array> {
  let crc = 0;
  let skipped = 0;
  const pack = async (raw: Uint8Array): Promise<readonly Uint8Array[]> => {
    crc = digest.crc32c(crc, raw);
    const header = new DataView(new ArrayBuffer(blockHeaderBytes));
    header.setUint32(0, raw.length);
    header.setUint32(8, crc);
    let stored = raw;
    if (type === rowStreamType && raw.length > 0 && skipped-- <= 0) {
      const compressed = await compression.compress(raw);
      if (compressed.length < raw.length * 0.9) stored = compressed;
      else skipped = uncompressedRun;
    }
    header.setUint32(4, stored.length);
    return [new Uint8Array(header.buffer), stored].filter((piece) => piece.length > 0);
  };
  let previous: Promise<readonly Uint8Array[]> = Promise.resolve([type === rowStreamType ? magic : leafMagic]);
  check();
  for (const raw of rawBlocks(rows, type)) {
    if (raw !== undefined) {
      const ready = await previous;
      previous = pack(raw);
      // It is awaited later, unless the reader gives up.
      void Promise.allSettled([previous]);
      yield* ready;
    }
    if (rows.fetching !== undefined) await rows.fetching;
    if (slices.isOver) await slices.next();
    check();
  }
  yield* await previous;
  yield* await pack(emptyBytes);
}

/** Yields undefined wherever the caller may pause. */
function* rawBlocks(rows: StreamedRows, type: StreamType): Generator<Uint8Array | undefined> {
  const full: Uint8Array[] = [];
  let block = new Uint8Array(0);
  let view = new DataView(block.buffer);
  let used = 0;
  for (const [position, bucket] of bucketNames.entries()) {
    const add = (key: Uint8Array, value: Uint8Array): void => {
      const size = rowHeaderBytes + key.length + value.length;
      if (used + size > block.length) {
        if (used > 0) full.push(block.subarray(0, used));
        block = new Uint8Array(Math.max(blockBytes, size));
        view = new DataView(block.buffer);
        used = 0;
      }
      view.setUint8(used, position);
      view.setUint32(used + 1, key.length);
      view.setUint32(used + 5, value.length);
      block.set(key, used + rowHeaderBytes);
      block.set(value, used + rowHeaderBytes + key.length);
      used += size;
    };
    const hasLeaves = bucket === "key" && type === leafStreamType;
    const steps = hasLeaves ? rows.visitLeaves(({ stored }) => add(emptyBytes, stored)) : rows.visit(bucket, add);
    for (const _ of steps) yield* [...full.splice(0), undefined];
  }
  yield* full;
  if (used > 0) yield block.subarray(0, used);
}

/** Takes bytes from a body in pieces of any size. */
export class BodyReader {
  readonly #body: AsyncIterator<Uint8Array>;
  #pieces: Uint8Array[] = [];
  #available = 0;

  constructor(body: AsyncIterable<Uint8Array>) {
    this.#body = body[Symbol.asyncIterator]();
  }

  /** Consumes nothing. */
  async isRowStream(): Promise<boolean> {
    const start = await this.take(magic.length);
    this.#pieces.unshift(start);
    this.#available += start.length;
    return compareBytes(start, magic) === 0 || compareBytes(start, leafMagic) === 0;
  }

  /** Fewer than `size` bytes only at the end of the body. */
  async take(size: number): Promise<Uint8Array> {
    while (this.#available < size) {
      const piece = await this.#next();
      if (piece === undefined) break;
      this.#pieces.push(piece);
    }
    const bytes = this.#pieces.length === 1 ? (this.#pieces[0] as Uint8Array) : concatBytes(this.#pieces);
    const rest = bytes.subarray(size);
    this.#pieces = rest.length > 0 ? [rest] : [];
    this.#available = rest.length;
    return bytes.subarray(0, size);
  }

  /** Fills `target` while the pieces arrive, so that none is kept. Returns false if the body ends before that. */
  async fill(target: Uint8Array): Promise<boolean> {
    let filled = 0;
    while (filled < target.length) {
      const piece = this.#pieces.shift() ?? (await this.#next());
      if (piece === undefined) return false;
      const size = Math.min(piece.length, target.length - filled);
      target.set(piece.subarray(0, size), filled);
      filled += size;
      this.#available -= size;
      if (size < piece.length) this.#pieces.unshift(piece.subarray(size));
    }
    return true;
  }

  async #next(): Promise<Uint8Array | undefined> {
    const next = await this.#body.next();
    if (next.done === true) return undefined;
    this.#available += next.value.length;
    return next.value;
  }

  async *rest(): AsyncGenerator<Uint8Array> {
    yield* this.#pieces.splice(0);
    yield* { [Symbol.asyncIterator]: () => this.#body };
  }
}

/**
 * Calls `add` for each row and `addLeaf` for each leaf, and waits for the promises that they may return. Resolves only when
 * the stream was complete and the body has ended. Rejects with `ImageFormatError`, or with what ended the body.
 * The views are valid during a call only.
 */
export async function readRowStream(
  { digest, compression }: RowStreamCodec,
  body: BodyReader,
  bytesMax: number,
  add: (bucket: BucketName, key: Uint8Array, value: Uint8Array) => Promise<void> | undefined,
  addLeaf: (stored: Uint8Array) => Promise<void> | undefined,
): Promise<void> {
  const take = async (size: number): Promise<Uint8Array> => {
    const bytes = await body.take(size);
    return bytes.length === size ? bytes : refuse("it ends early");
  };
  let buffer: Uint8Array = emptyBytes;
  const takeBlock = async (size: number): Promise<Uint8Array> => {
    // A larger block gets memory only as its bytes arrive.
    if (size > blockBytes) return take(size);
    if (size > buffer.length) buffer = new Uint8Array(Math.min(blockBytes, 2 * size));
    const block = buffer.subarray(0, size);
    return (await body.fill(block)) ? block : refuse("it ends early");
  };
  const hasLeaves = compareBytes(await take(magic.length), leafMagic) === 0;
  for (let crc = 0, total = 0; ;) {
    const header = viewOf(await take(blockHeaderBytes));
    const [size, storedSize] = [header.getUint32(0), header.getUint32(4)];
    total += size;
    if (size > blockBytesMax || storedSize > size) refuse("a block has a wrong size");
    if (total > bytesMax) refuse(`it exceeds ${bytesMax} bytes`);
    const stored = await takeBlock(storedSize);
    const raw =
      storedSize === size
        ? stored
        : await compression.decompress(stored, size).catch(() => refuse("a block is damaged"));
    crc = digest.crc32c(crc, raw);
    if (raw.length !== size || crc !== header.getUint32(8)) refuse("a block has a wrong checksum");
    if (size === 0) break;
    const view = viewOf(raw);
    for (let at = 0; at < size;) {
      const keyAt = at + rowHeaderBytes;
      const bucket = (keyAt <= size ? bucketNames[view.getUint8(at)] : undefined) ?? refuse("a row is malformed");
      const valueAt = keyAt + view.getUint32(at + 1);
      at = valueAt + view.getUint32(at + 5);
      const isLeaf = hasLeaves && bucket === "key";
      if (at > size || (isLeaf && valueAt > keyAt)) refuse("a row is malformed");
      const value = raw.subarray(valueAt, at);
      const added = isLeaf ? addLeaf(value) : add(bucket, raw.subarray(keyAt, valueAt), value);
      if (added !== undefined) await added;
    }
  }
  if ((await body.take(1)).length > 0) refuse("bytes follow its end");
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function refuse(reason: string): never {
  throw new ImageFormatError(`snapshot stream: ${reason}`);
}
