/**
 * Builds a database of ours from an image in etcd's format, bucket by bucket, in slices. The new database lies beside
 * the live one and is complete and durable when the promise resolves; who wants it to be the live one switches to it.
 */

import { assert, bytesFromLatin1, compareBytes, emptyBytes } from "@etcd-ts/api";
import { ImageFormatError, ImageReader } from "@etcd-ts/bbolt";
import { type BucketName, bucketNames, type RestoringIndex } from "@etcd-ts/store";
import {
  isTombstoneKey,
  readMain,
  readSub,
  readUint64,
  revisionKeySize,
  tombstoneKeySize,
  writeRevisionKey,
} from "@etcd-ts/store/rows";
import { type Database, tableNames } from "../../database.js";
import type { Clock, Digest } from "../../env.js";
import { Slices, unitSlices, whenDone } from "../../scheduler/slices.js";
import { BatchWriter, leafFlag } from "../backend/batch.js";
import { BufferPool } from "../backend/buffer-pool.js";
import { encodeLongRow, overflowTable } from "../backend/long-rows.js";
import { checkLeaf } from "../blocks/copied-leaves.js";
import { portableLz4 } from "../blocks/lz4.js";
import { type BodyReader, type RowStreamCodec, readRowStream } from "./row-stream.js";

/** An image's bytes and what loads the missing ones. */
export interface LoadableImage {
  read(offset: number, length: number): Uint8Array | undefined;
  load(): Promise<void>;
}

export interface ImportOptions {
  readonly clock: Clock;
  readonly digest: Digest;
  readonly image: LoadableImage;
  /** Empty; stays open, and the caller's. */
  readonly database: Database;
  /** Gets the rows of `key`, and is complete in the end, so that nobody has to read them again. */
  readonly rows?: RestoringIndex | undefined;
  /** While the disk is busy with one transaction, the next may grow to this size, so that slow syncs are few. */
  readonly commitBytesMax?: number | undefined;
  /** While a commit takes longer than gathering the next, this thread compresses rows too. It must have no other work. */
  readonly sharesCompression?: boolean;
  /** Called now and then; throws to give up. */
  readonly checkpoint?: () => void;
}

/** A transaction has at least this size, unless it is the last. */
const commitBytes = 4 << 20;
/** So many bytes of rows are compressed at a time. */
const packedBytes = 768 << 10;
/** Rows between two looks at the clock. */
const rowsPerLook = 64;
const keyTable = tableNames.indexOf("key");

export interface ImportedFacts {
  /** `meta/consistent_index`; 0 when the image has none. */
  readonly index: number;
  /** The image's size, as its own meta page has it. */
  readonly sizeBytes: number;
}

/** Rejects with `ImageFormatError` when the image is damaged, and with `DiskError`. */
export async function importImage(options: ImportOptions): Promise<ImportedFacts> {
  const reader = await openImage(options.image);
  const importer = new Importer(options);
  try {
    await addRows(reader, importer, options);
    await finishIndex(options);
  } finally {
    // Whoever closes the database must not meet a commit that is under way.
    await importer.finish();
  }
  return { index: importer.index, sizeBytes: reader.sizeBytes };
}

/** As `importImage`, of a stream of rows; returns `meta/consistent_index`. */
export async function importRowStream(
  options: Omit<ImportOptions, "image"> & RowStreamCodec,
  body: BodyReader,
  bytesMax: number,
): Promise<number> {
  const importer = new Importer(options);
  const slices = new Slices(options.clock);
  const pause = async (): Promise<void> => {
    await (importer.isFull ? importer.commit() : slices.next());
    options.checkpoint?.();
  };
  let rows = 0;
  let leafBytes = 0;
  const addLeaf = (stored: Uint8Array): Promise<void> | undefined => {
    leafBytes += importer.addLeaf(stored);
    if (leafBytes > bytesMax) throw new ImageFormatError(`snapshot stream: it exceeds ${bytesMax} bytes`);
    return importer.isFull || slices.isOver ? pause() : undefined;
  };
  try {
    await readRowStream(
      options,
      body,
      bytesMax,
      (bucket, key, value) => {
        importer.add(bucket, key, value);
        return importer.isFull || (++rows % rowsPerLook === 0 && slices.isOver) ? pause() : undefined;
      },
      addLeaf,
    );
    await importer.commit();
    await finishIndex(options);
  } finally {
    await importer.finish();
  }
  return importer.index;
}

async function finishIndex({ rows, clock }: Pick<ImportOptions, "rows" | "clock">): Promise<void> {
  if (rows === undefined) return;
  await whenDone(
    clock,
    unitSlices((budget) => rows.finishTask(budget)),
  );
}

/** A source of rows waits for the promise that this returns. The views are valid during the call. */
export type RowSink = (bucket: BucketName, key: Uint8Array, value: Uint8Array) => Promise<void> | undefined;

/** As `importImage`, of rows that lie elsewhere. */
export async function importRows(
  options: Pick<ImportOptions, "digest" | "database" | "commitBytesMax" | "sharesCompression">,
  eachRow: (add: RowSink) => Promise<void>,
): Promise<void> {
  const importer = new Importer(options);
  try {
    await eachRow((bucket, key, value) => {
      importer.add(bucket, key, value);
      return importer.isFull ? importer.commit() : undefined;
    });
    await importer.commit();
  } finally {
    await importer.finish();
  }
}

async function addRows(reader: ImageReader, importer: Importer, options: ImportOptions): Promise<void> {
  const { clock, image, checkpoint } = options;
  const slices = new Slices(clock);
  const pause = async (): Promise<void> => {
    if (importer.isFull) await importer.commit();
    if (!slices.isOver) return;
    await slices.next();
    checkpoint?.();
  };
  let rows = 0;
  await eachImageRow(image, reader, bucketNames, (bucket, key, value) => {
    importer.add(bucket, key, value);
    return importer.isFull || (++rows % rowsPerLook === 0 && slices.isOver) ? pause() : undefined;
  });
  await importer.commit();
}

/** The rows of the buckets, in order. Rejects with `ImageFormatError`. */
export async function eachImageRow<Name extends string>(
  image: LoadableImage,
  reader: ImageReader,
  buckets: readonly Name[],
  visit: (bucket: Name, key: Uint8Array, value: Uint8Array) => Promise<void> | undefined,
): Promise<void> {
  for (const bucket of buckets) {
    for (const row of reader.rows(bucket)) {
      const waiting = row === undefined ? image.load() : visit(bucket, row[0], row[1]);
      if (waiting !== undefined) await waiting;
    }
  }
}

export async function openImage(image: LoadableImage): Promise<ImageReader> {
  const task = ImageReader.open((offset, length) => image.read(offset, length));
  for (let step = task.next(); ; step = task.next()) {
    if (step.done === true) return step.value;
    await image.load();
  }
}

class Importer {
  readonly #digest: Digest;
  readonly #database: Database;
  readonly #rows: RestoringIndex | undefined;
  readonly #commitBytesMax: number;
  readonly #pool = new BufferPool<Uint8Array>(20);
  #writer = new BatchWriter();
  /** Rows of `key` that follow those of `#writer`, and go into it as leaves. */
  #unpacked: BatchWriter | undefined;
  readonly #packs: boolean;
  #isCommitting = false;
  #index = 0;
  /** The last key of the leaves so far. */
  #lastKey: Uint8Array = emptyBytes;
  /** The commit under way; what it rejects with is met by who waits for it. */
  #committing: Promise<unknown> = Promise.resolve();

  constructor({
    digest,
    database,
    rows,
    commitBytesMax = 0,
    sharesCompression,
  }: Omit<ImportOptions, "clock" | "image">) {
    this.#commitBytesMax = Math.max(commitBytes, commitBytesMax);
    this.#digest = digest;
    this.#database = database;
    this.#rows = rows;
    this.#packs = sharesCompression === true && database.leaves !== undefined;
  }

  get index(): number {
    return this.#index;
  }

  get isFull(): boolean {
    return this.#writer.size >= (this.#isCommitting ? this.#commitBytesMax : commitBytes);
  }

  add(bucket: BucketName, key: Uint8Array, value: Uint8Array): void {
    if (bucket === "key") return this.#addRecord(key, value);
    const table = tableNames.indexOf(bucket);
    assert(table >= 0, "buckets have tables");
    if (bucket === "meta" && isConsistentIndex(key)) this.#index = storedIndex(value);
    if (key.length === 0) throw new ImageFormatError(`bucket ${bucket}: a key is empty`);
    if (key.length > this.#database.keySizeMax) {
      this.#writer.add(overflowTable, ...encodeLongRow(this.#digest, table, key, value));
    } else this.#writer.add(table, key, value);
  }

  #addRecord(key: Uint8Array, value: Uint8Array): void {
    checkRevisionKey(key);
    this.#addToIndex(key, value);
    const isAhead = this.#isCommitting && this.#writer.size >= commitBytes;
    if (isAhead && this.#packs) this.#unpacked ??= new BatchWriter(this.#pool);
    (this.#unpacked ?? this.#writer).add(keyTable, key, value);
    if (this.#unpacked !== undefined && this.#unpacked.size >= packedBytes) this.#pack();
  }

  #pack(): void {
    const rows = this.#unpacked;
    if (rows === undefined) return;
    this.#unpacked = undefined;
    this.#database.leaves?.pack(rows.upTo(rows.place), (key, leaf) => this.#writer.add(keyTable | leafFlag, key, leaf));
    rows.release();
  }

  /** Takes what a peer has sent as the next leaf of the bucket `key`. Returns the uncompressed size of its rows. */
  addLeaf(stored: Uint8Array): number {
    const { leaves } = this.#database;
    const leaf =
      leaves === undefined
        ? checkLeaf(stored, { crc32c: this.#digest.crc32c, lz4: portableLz4 })
        : leaves.check(stored);
    if (leaf === undefined) throw new ImageFormatError("bucket key: a leaf is damaged");
    let lastKey = this.#lastKey;
    let bytes = 0;
    for (const { key, value } of leaf.rows) {
      if (compareBytes(lastKey, key) >= 0) throw new ImageFormatError("bucket key: the keys do not ascend");
      checkRevisionKey(key);
      this.#addToIndex(key, value);
      if (leaves === undefined) this.#writer.add(keyTable, key, value);
      lastKey = key;
      bytes += key.length + value.length;
    }
    this.#lastKey = Uint8Array.from(lastKey);
    if (leaves !== undefined) this.#writer.addLeaf(keyTable, leaf);
    return bytes;
  }

  #addToIndex(key: Uint8Array, value: Uint8Array): void {
    try {
      this.#rows?.add(readMain(key), readSub(key), isTombstoneKey(key), value);
    } catch (error) {
      throw new ImageFormatError("bucket key: a value is no record", { cause: error });
    }
  }

  /** Begins to write what was added, once what was before is durable: the next batch is filled meanwhile. */
  async commit(): Promise<void> {
    this.#pack();
    await this.#committing;
    const writer = this.#writer;
    if (writer.operations === 0) return;
    this.#writer = new BatchWriter(this.#pool);
    this.#isCommitting = true;
    this.#committing = this.#database.commit(writer.upTo(writer.place)).then(() => {
      this.#isCommitting = false;
      writer.release();
    });
    this.#committing.catch(() => undefined);
  }

  /** Resolves when all that was committed is durable. */
  async finish(): Promise<void> {
    await this.#committing;
  }
}

const consistentIndexKey = bytesFromLatin1("consistent_index");

function isConsistentIndex(key: Uint8Array): boolean {
  return key.length === consistentIndexKey.length && key.every((byte, i) => byte === consistentIndexKey[i]);
}

function storedIndex(value: Uint8Array): number {
  const index = value.length === 8 ? readUint64(value, 0) : Number.NaN;
  if (!Number.isSafeInteger(index)) throw new ImageFormatError("bucket meta: the consistent index is no number");
  return index;
}

const scratch = new Uint8Array(tombstoneKeySize);

/** What is no revision would be found nowhere. */
function checkRevisionKey(key: Uint8Array): void {
  const isWhole = key.length >= revisionKeySize && key.length <= tombstoneKeySize;
  const size = isWhole ? writeRevisionKey(scratch, readMain(key), readSub(key), isTombstoneKey(key)) : 0;
  let isSame = size === key.length;
  for (let i = 0; i < size; i++) isSame &&= key[i] === scratch[i];
  if (!isSame) throw new ImageFormatError("bucket key: a key is no revision");
}
