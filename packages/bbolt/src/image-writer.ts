/**
 * Writes a whole database as a bbolt file in two passes over sorted rows: the first lays out the pages from the sizes,
 * the second streams them in order. Neither holds more than the first key of each page and one page's rows, so that a
 * database of any size can be streamed while it is read.
 *
 * Every page has at least one row, is filled up to nine tenths, and is followed by its overflow; no freelist is stored,
 * and both metas carry the same state under an even and an odd transaction id, so that the next commit by bbolt goes to
 * page 1 and cannot tear the newest meta. Pages lie in the order in which a reader of all rows asks for them, the root
 * at 2, a branch before its children: who receives the file can read it while it comes.
 *
 * Both passes must see the same rows: give them the same read transaction.
 */

import { assert, compareBytes, emptyBytes } from "@etcd-ts/api";
import {
  bucketElementFlag,
  bucketHeaderSize,
  elementSize,
  elementsMax,
  encodeMetaPage,
  noFreelist,
  pageFlag,
  pageHeaderSize,
} from "./format.js";

export type Row = readonly [key: Uint8Array, value: Uint8Array];

/** Gets a row; both views are valid during the call only. */
export type RowVisitor = (key: Uint8Array, value: Uint8Array) => void;

/** Visits the rows of a bucket in byte order of their keys; between two yields other work may be done. */
export type RowSource = (bucket: string, visitor: RowVisitor) => Generator<undefined, void, undefined>;

/** The first pass needs only the sizes of the values. */
type SizeSource = (
  bucket: string,
  visitor: (key: Uint8Array, value: { readonly length: number }) => void,
) => Generator<undefined, void, undefined>;

interface Page {
  /** Given when all pages are known. */
  id: number;
  /** Pages this one occupies. */
  readonly span: number;
  readonly count: number;
  readonly firstKey: Uint8Array;
}

interface BucketLayout {
  readonly name: string;
  /** The leaves, then each level above them; the last is the root alone. */
  readonly levels: readonly (readonly Page[])[];
}

export interface ImageLayout {
  readonly pageSize: number;
  readonly buckets: readonly BucketLayout[];
  readonly root: Page;
  readonly sizeBytes: number;
}

const fillNumerator = 9;
const fillDenominator = 10;
const transactionId = 2n;
const encoder = new TextEncoder();

const keyBufferBytes = 4096;

/** There are millions of pages, so their keys share buffers. An array for each would take three times the memory. */
class PackedPage implements Page {
  id = 0;
  readonly span: number;
  readonly count: number;
  readonly #keys: ArrayBufferLike;
  readonly #keyAt: number;
  readonly #keySize: number;

  constructor({ span, count, firstKey }: Omit<Page, "id">) {
    this.span = span;
    this.count = count;
    this.#keys = firstKey.buffer;
    this.#keyAt = firstKey.byteOffset;
    this.#keySize = firstKey.length;
  }

  get firstKey(): Uint8Array {
    return new Uint8Array(this.#keys, this.#keyAt, this.#keySize);
  }
}

/** Collects rows into pages, in order. */
class PageFiller {
  readonly pages: Page[] = [];
  readonly #pageSize: number;
  readonly #capacity: number;
  #count = 0;
  #size = pageHeaderSize;
  #firstKey: Uint8Array = emptyBytes;
  /** The unused part of the current buffer of keys. */
  #keyRoom: Uint8Array = emptyBytes;

  constructor(pageSize: number) {
    this.#pageSize = pageSize;
    this.#capacity = Math.floor((pageSize * fillNumerator) / fillDenominator);
  }

  add(key: Uint8Array, payloadBytes: number): void {
    const size = elementSize + payloadBytes;
    if (this.#count > 0 && (this.#size + size > this.#capacity || this.#count === elementsMax)) this.#close();
    if (this.#count === 0) this.#keepFirstKey(key);
    this.#count++;
    this.#size += size;
  }

  /** Closes the last page, which may be empty. */
  finish(): void {
    if (this.#count > 0 || this.pages.length === 0) this.#close();
  }

  #keepFirstKey(key: Uint8Array): void {
    if (key.length > this.#keyRoom.length) this.#keyRoom = new Uint8Array(Math.max(key.length, keyBufferBytes));
    this.#keyRoom.set(key);
    this.#firstKey = this.#keyRoom.subarray(0, key.length);
    this.#keyRoom = this.#keyRoom.subarray(key.length);
  }

  #close(): void {
    const span = Math.ceil(this.#size / this.#pageSize);
    this.pages.push(new PackedPage({ span, count: this.#count, firstKey: this.#firstKey }));
    this.#count = 0;
    this.#size = pageHeaderSize;
  }
}

/** Rows after which the first pass lets its driver do something else. */
const rowsPerSlice = 128;

function* layOutBucket(name: string, source: SizeSource, pageSize: number): Generator<undefined, BucketLayout> {
  const leaves = new PageFiller(pageSize);
  yield* source(name, (key, value) => leaves.add(key, key.length + value.length));
  let count = 0;
  leaves.finish();
  const levels: Page[][] = [leaves.pages];
  for (let level = leaves.pages; level.length > 1;) {
    const filler = new PageFiller(pageSize);
    for (const { firstKey } of level) {
      filler.add(firstKey, firstKey.length);
      if (++count % rowsPerSlice === 0) yield;
    }
    filler.finish();
    levels.push(filler.pages);
    level = filler.pages;
  }
  return { name, levels };
}

/** The first pass, in slices. `names` in byte order. */
export function layOutImage(
  names: readonly string[],
  source: RowSource,
  pageSize?: number,
): Generator<undefined, ImageLayout>;
export function layOutImage(
  names: readonly string[],
  source: SizeSource,
  pageSize?: number,
): Generator<undefined, ImageLayout>;
export function* layOutImage(
  names: readonly string[],
  source: SizeSource,
  pageSize: number = 4096,
): Generator<undefined, ImageLayout> {
  const buckets: BucketLayout[] = [];
  for (const name of names) buckets.push(yield* layOutBucket(name, source, pageSize));
  const { levels } = yield* layOutBucket("", rootSource(buckets), pageSize);
  const [[root] = []] = levels;
  assert(root !== undefined && levels.length === 1, "the bucket names fit one page");
  let nextId = 2;
  let count = 0;
  const place = (page: Page): void => {
    page.id = nextId;
    nextId += page.span;
  };
  place(root);
  for (const bucket of buckets) {
    for (const { page } of inOrder(bucket)) {
      place(page);
      if (++count % rowsPerSlice === 0) yield;
    }
  }
  return { pageSize, buckets, root, sizeBytes: nextId * pageSize };
}

/** The second pass: the file's bytes, in order, in pieces of whole pages, each the caller's. Pages are allocated in that order. */
export function* writeImage(
  layout: ImageLayout,
  source: RowSource,
  allocate: (size: number) => Uint8Array = (size) => new Uint8Array(size),
): Generator<Uint8Array> {
  const { pageSize, root, buckets } = layout;
  const paging = { pageSize, allocate };
  const highWater = layout.sizeBytes / pageSize;
  const meta = { pageSize, rootPage: root.id, freelistPage: noFreelist, highWater };
  yield encodeMetaPage(0, { ...meta, transactionId });
  yield encodeMetaPage(1, { ...meta, transactionId: transactionId - 1n });
  yield* writeBucket("", { name: "", levels: [[root]] }, { paging, source: rootSource(buckets), isRoot: true });
  for (const bucket of buckets) yield* writeBucket(bucket.name, bucket, { paging, source, isRoot: false });
}

/** The buckets' names and, once pages are placed, their headers. */
function rootSource(buckets: readonly BucketLayout[]): RowSource {
  return function* (_bucket, visitor) {
    for (const { name, levels } of buckets) {
      const header = new Uint8Array(bucketHeaderSize);
      new DataView(header.buffer).setBigUint64(0, BigInt(levels.at(-1)?.[0]?.id ?? 0), true);
      visitor(encoder.encode(name), header);
    }
    yield;
  };
}

interface Paging {
  readonly pageSize: number;
  /** Returns so many zeros. */
  allocate(size: number): Uint8Array;
}

interface BucketWriting {
  readonly source: RowSource;
  readonly paging: Paging;
  readonly isRoot: boolean;
}

function* writeBucket(
  name: string,
  bucket: BucketLayout,
  { source, paging, isRoot }: BucketWriting,
): Generator<Uint8Array> {
  const pages = inOrder(bucket);
  let done: Uint8Array[] = [];
  let leaf: LeafWriter | undefined;
  /** Writes what lies before the next leaf that has rows. */
  const nextLeaf = (): LeafWriter | undefined => {
    for (let next = pages.next(); next.done !== true; next = pages.next()) {
      const { page, children } = next.value;
      if (children !== undefined) done.push(encodeBranch(page, children, paging));
      else if (page.count === 0) done.push(startPage(page, pageFlag.leaf, paging).bytes);
      else return new LeafWriter(page, paging, isRoot);
    }
    return undefined;
  };
  const visitor: RowVisitor = (key, value) => {
    leaf ??= nextLeaf();
    assert(leaf !== undefined, "the second pass sees no row that the first did not see");
    leaf.add(key, value);
    if (!leaf.isFull) return;
    done.push(leaf.bytes);
    leaf = undefined;
  };
  for (const _ of source(name, visitor)) {
    yield* done;
    done = [];
  }
  // What is left is the leaf of a bucket without rows.
  leaf ??= nextLeaf();
  assert(leaf === undefined, "the second pass sees the rows of the first");
  yield* done;
}

interface PlacedPage {
  readonly page: Page;
  /** Set if it is a branch. */
  readonly children: readonly Page[] | undefined;
}

/** The pages of a bucket, each branch before its children. */
function* inOrder({ levels }: BucketLayout): Generator<PlacedPage> {
  const next = levels.map(() => 0);
  const visit = function* (level: number): Generator<PlacedPage> {
    const at = next[level] ?? 0;
    const page = levels[level]?.[at];
    assert(page !== undefined, "a branch has the children it counts");
    next[level] = at + 1;
    if (level === 0) {
      yield { page, children: undefined };
      return;
    }
    const first = next[level - 1] ?? 0;
    yield { page, children: levels[level - 1]?.slice(first, first + page.count) };
    for (let i = 0; i < page.count; i++) yield* visit(level - 1);
  };
  yield* visit(levels.length - 1);
}

function startPage(page: Page, flags: number, paging: Paging): { bytes: Uint8Array; view: DataView } {
  const bytes = paging.allocate(page.span * paging.pageSize);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  view.setBigUint64(0, BigInt(page.id), true);
  view.setUint16(8, flags, true);
  view.setUint16(10, page.count, true);
  view.setUint32(12, page.span - 1, true);
  return { bytes, view };
}

/** A leaf that takes as many rows as its page counts. */
class LeafWriter {
  readonly bytes: Uint8Array;
  readonly #view: DataView;
  readonly #page: Page;
  readonly #flags: number;
  readonly #dataStart: number;
  #element = pageHeaderSize;
  #data: number;

  constructor(page: Page, paging: Paging, isRoot: boolean) {
    const { bytes, view } = startPage(page, pageFlag.leaf, paging);
    this.bytes = bytes;
    this.#view = view;
    this.#page = page;
    this.#flags = isRoot ? bucketElementFlag : 0;
    this.#dataStart = pageHeaderSize + page.count * elementSize;
    this.#data = this.#dataStart;
  }

  get isFull(): boolean {
    return this.#element === this.#dataStart;
  }

  add(key: Uint8Array, value: Uint8Array): void {
    const view = this.#view;
    const element = this.#element;
    const data = this.#data;
    assert(
      element > pageHeaderSize || compareBytes(key, this.#page.firstKey) === 0,
      "a leaf begins with the key that its branch has",
    );
    view.setUint32(element, this.#flags, true);
    view.setUint32(element + 4, data - element, true);
    view.setUint32(element + 8, key.length, true);
    view.setUint32(element + 12, value.length, true);
    this.bytes.set(key, data);
    this.bytes.set(value, data + key.length);
    this.#data = data + key.length + value.length;
    this.#element = element + elementSize;
  }
}

function encodeBranch(page: Page, children: readonly Page[], paging: Paging): Uint8Array {
  const { bytes, view } = startPage(page, pageFlag.branch, paging);
  let element = pageHeaderSize;
  let data = pageHeaderSize + page.count * elementSize;
  for (const { id, firstKey } of children) {
    view.setUint32(element, data - element, true);
    view.setUint32(element + 4, firstKey.length, true);
    view.setBigUint64(element + 8, BigInt(id), true);
    bytes.set(firstKey, data);
    data += firstKey.length;
    element += elementSize;
  }
  return bytes;
}
