/**
 * Reads a bbolt file: its buckets and their rows in order. Every page is checked before it is used; a file that breaks
 * the format gives `ImageFormatError` with the page's id, never rows that are not in it.
 *
 * Reading is a task that yields `undefined` when it needs bytes that are not at hand: whoever drives it loads them and
 * goes on. With all bytes at hand it never does.
 */

import { compareBytes } from "@etcd-ts/api";
import {
  bucketElementFlag,
  bucketHeaderSize,
  decodeMetaPage,
  elementSize,
  type Meta,
  metaSize,
  pageFlag,
  pageHeaderSize,
} from "./format.js";
import type { Row } from "./image-writer.js";

/**
 * Exactly `length` bytes at `offset`, or fewer at the end of the file; they must stay as they are until the next call. Undefined
 * when they must be loaded first.
 */
export type ImageBytes = (offset: number, length: number) => Uint8Array | undefined;

/** Yields while bytes are wanted. */
export type ReadTask<Result> = Generator<undefined, Result, undefined>;

export class ImageFormatError extends Error {
  override readonly name = "ImageFormatError";
}

const decoder = new TextDecoder("utf-8", { fatal: false });
/** A tree of 2^64 rows is not as deep. */
const depthMax = 64;
const pageSizeMin = 1024;
const pageSizeMax = 65536;
/** A page with what overflows it holds a row at least, and no row is larger than an entry of the log can be. */
const spanBytesMax = 512 * 1024 * 1024;

export class ImageReader {
  readonly meta: Meta;
  readonly #read: ImageBytes;

  private constructor(read: ImageBytes, meta: Meta) {
    this.#read = read;
    this.meta = meta;
  }

  static *open(read: ImageBytes): ReadTask<ImageReader> {
    return new ImageReader(read, yield* newestMeta(read));
  }

  get sizeBytes(): number {
    return this.meta.highWater * this.meta.pageSize;
  }

  /** Names of the buckets at the root, in byte order. */
  *bucketNames(): ReadTask<string[]> {
    const names: string[] = [];
    for (const element of this.#buckets()) {
      if (element === undefined) yield;
      else names.push(decoder.decode(element.key));
    }
    return names;
  }

  /**
   * The rows of a bucket in order, or `undefined` when bytes are wanted; none when the bucket does not exist. Views are
   * valid until the next row.
   */
  *rows(bucket: string): Generator<Row | undefined> {
    const root = yield* this.#findBucket(bucket);
    if (root === undefined) return;
    const order = new KeyOrder(`bucket ${bucket}`);
    for (const leaf of root instanceof Uint8Array ? [new Page(root, 0)] : this.#leaves(root)) {
      if (leaf === undefined) {
        yield undefined;
        continue;
      }
      for (let at = 0; at < leaf.count; at++) {
        const key = order.next(leaf, at);
        const value = leaf.value(at);
        if (!leaf.isBucket(at)) yield [key, value];
      }
    }
  }

  /** The bucket's root page, or the page that stands in the root for it. */
  *#findBucket(bucket: string): ReadTask<number | Uint8Array | undefined> {
    for (const element of this.#buckets()) {
      if (element === undefined) yield;
      else if (decoder.decode(element.key) === bucket) {
        if (element.value.length < bucketHeaderSize) throw new ImageFormatError(`bucket ${bucket}: header is cut off`);
        const root = numberAt(element.value, 0);
        return root === 0 ? new Uint8Array(element.value.subarray(bucketHeaderSize)) : root;
      }
    }
    return undefined;
  }

  /** At the root. */
  *#buckets(): Generator<{ readonly key: Uint8Array; readonly value: Uint8Array } | undefined> {
    const order = new KeyOrder("the root");
    for (const leaf of this.#leaves(this.meta.rootPage)) {
      if (leaf === undefined) {
        yield undefined;
        continue;
      }
      for (let at = 0; at < leaf.count; at++) {
        const element = { key: order.next(leaf, at), value: leaf.value(at) };
        if (leaf.isBucket(at)) yield element;
      }
    }
  }

  /**
   * Whoever takes them must check the order of their keys. A page that is in a tree twice shows then, because each has an
   * element: pages that name each other could keep a reader busy for good.
   */
  *#leaves(root: number): Generator<Page | undefined> {
    /** For each level, the pages that are left to read, the next one last. */
    const levels = [[root]];
    while (levels.length > 0) {
      const depth = levels.length - 1;
      const id = levels[depth]?.pop();
      if (id === undefined) {
        levels.pop();
        continue;
      }
      const bytes = yield* this.#page(id);
      if (depth > 0 && uint16At(bytes, 10) === 0) throw new ImageFormatError(`page ${id} is empty`);
      const flags = uint16At(bytes, 8);
      if (flags === pageFlag.leaf) yield new Page(bytes, id);
      else if (flags === pageFlag.branch) {
        if (depth === depthMax) throw new ImageFormatError(`page ${id}: the tree is too deep`);
        levels.push(new Page(bytes, id).children().reverse());
      } else throw new ImageFormatError(`page ${id}: flags ${flags} are neither a leaf's nor a branch's`);
    }
  }

  *#page(id: number): ReadTask<Uint8Array> {
    const { pageSize, highWater } = this.meta;
    if (id < 2 || id >= highWater) throw new ImageFormatError(`page ${id} is outside the database`);
    const header = yield* wanted(this.#read, id * pageSize, pageHeaderSize);
    if (header.length < pageHeaderSize || numberAt(header, 0) !== id) {
      throw new ImageFormatError(`page ${id}: bad header`);
    }
    const span = uint32At(header, 12) + 1;
    if (id + span > highWater) throw new ImageFormatError(`page ${id}: overflow reaches beyond the database`);
    if (span * pageSize > spanBytesMax) throw new ImageFormatError(`page ${id}: overflow of ${span} pages`);
    const page = yield* wanted(this.#read, id * pageSize, span * pageSize);
    if (page.length < span * pageSize) throw new ImageFormatError(`page ${id} is cut off`);
    return page;
  }
}

/** A view of a leaf or a branch. */
class Page {
  readonly count: number;
  readonly #bytes: Uint8Array;
  readonly #id: number;

  constructor(bytes: Uint8Array, id: number) {
    this.count = uint16At(bytes, 10);
    if (elementAt(this.count) > bytes.length)
      throw new ImageFormatError(`page ${id}: ${this.count} elements do not fit`);
    this.#bytes = bytes;
    this.#id = id;
  }

  children(): number[] {
    return Array.from({ length: this.count }, (_, position) => numberAt(this.#bytes, elementAt(position) + 8));
  }

  isBucket(position: number): boolean {
    return (this.#field(position, 0) & bucketElementFlag) !== 0;
  }

  key(position: number): Uint8Array {
    return this.#slice(elementAt(position) + this.#field(position, 4), this.#field(position, 8));
  }

  value(position: number): Uint8Array {
    const start = elementAt(position) + this.#field(position, 4) + this.#field(position, 8);
    return this.#slice(start, this.#field(position, 12));
  }

  #field(position: number, offset: number): number {
    return uint32At(this.#bytes, elementAt(position) + offset);
  }

  #slice(at: number, length: number): Uint8Array {
    if (at + length > this.#bytes.length)
      throw new ImageFormatError(`page ${this.#id}: an element reaches beyond the page`);
    return this.#bytes.subarray(at, at + length);
  }
}

function elementAt(position: number): number {
  return pageHeaderSize + position * elementSize;
}

/** Checks that the keys of a tree ascend. */
class KeyOrder {
  readonly #where: string;
  #last: Uint8Array | undefined;

  constructor(where: string) {
    this.#where = where;
  }

  /** Returns the key. */
  next(leaf: Page, position: number): Uint8Array {
    const key = leaf.key(position);
    if (this.#last !== undefined && compareBytes(this.#last, key) >= 0)
      throw new ImageFormatError(`${this.#where}: keys are not in order`);
    // The next page may be read into the memory of this one.
    this.#last = position === leaf.count - 1 ? new Uint8Array(key) : key;
    return key;
  }
}

function* wanted(read: ImageBytes, offset: number, length: number): ReadTask<Uint8Array> {
  for (;;) {
    const bytes = read(offset, length);
    if (bytes !== undefined) return bytes;
    yield;
  }
}

function* newestMeta(read: ImageBytes): ReadTask<Meta> {
  const size = pageHeaderSize + metaSize;
  const first = decodeMetaPage(yield* wanted(read, 0, size));
  let second: Meta | undefined;
  if (first !== undefined) second = decodeMetaPage(yield* wanted(read, first.pageSize, size));
  else
    for (let i = 0; i < 15 && second === undefined; i++)
      second = decodeMetaPage(yield* wanted(read, 1024 * 2 ** i, size));
  const newest =
    second !== undefined && (first === undefined || second.transactionId > first.transactionId) ? second : first;
  if (newest === undefined) throw new ImageFormatError("invalid database: neither meta page is valid");
  const { pageSize, highWater } = newest;
  const isPowerOfTwo = (pageSize & (pageSize - 1)) === 0;
  if (
    pageSize < pageSizeMin ||
    pageSize > pageSizeMax ||
    !isPowerOfTwo ||
    !Number.isSafeInteger(highWater * pageSize)
  ) {
    throw new ImageFormatError(`invalid database: ${highWater} pages of ${pageSize} bytes`);
  }
  return newest;
}

function uint16At(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
}

function uint32At(bytes: Uint8Array, at: number): number {
  return (uint16At(bytes, at) | (uint16At(bytes, at + 2) << 16)) >>> 0;
}

/** Exact up to 2^53, and rounded above. */
function numberAt(bytes: Uint8Array, at: number): number {
  return uint32At(bytes, at) + uint32At(bytes, at + 4) * 2 ** 32;
}
