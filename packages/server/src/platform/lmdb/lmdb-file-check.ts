/**
 * Checks the structure of an LMDB file before LMDB maps it. LMDB trusts its pages: a damaged one ends the process with
 * SIGSEGV or SIGBUS, or silently hides rows. This check uses plain reads, so no file content can crash it.
 *
 * It reads both meta pages, every branch and leaf page of the last commit, the free list and, unless the file is
 * large, the header of every overflow run: LMDB needs those only to free a value, and they lie all over the file.
 * The bytes of values are not checked. The file may legitimately end before its last allocated page, because LMDB
 * does not write pages that a transaction freed again; only pages in use must lie inside it.
 */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { compareBytes } from "@etcd-ts/api";
import { compareKey, uint16At } from "../../storage/blocks/fields.js";
import {
  dataVersion,
  depthMax,
  isKnownLayout,
  keyOf,
  magic,
  metaField,
  metaPages,
  nodeField,
  nodeKind,
  overflowField,
  pageHeader,
  pageKind,
  pageSizes,
  readTree,
  type Tree,
  treeField,
  word,
  wordBytes,
} from "./lmdb-layout.js";

/** The free tree's flags also hold those of the environment. Of its own, only "integer keys" is set. */
const freeTreeFlags = { mask: 0x207e, expected: 0x08 };
/** Far more pages than one commit can allocate and leave unwritten. */
const unwrittenPagesMax = 2 ** 20;
/** Up to this size the headers of overflow runs are always read. */
const smallFileBytes = 128 << 20;
/** A few milliseconds of reading. */
const readsPerIteration = 512;
/** Nobody looks at the bytes of values, so they are read in pieces of this size into one buffer. */
const valuePieceBytes = 64 << 10;

export interface FileCheckOptions {
  /** Visit the overflow runs of a large file too. */
  readonly isThorough?: boolean;
  /** Read all of each run that is visited. A bad sector then gives EIO here, instead of SIGBUS in the map. */
  readonly readsValues?: boolean;
}

/** What is wrong with the file, as the end of a sentence about it; undefined when LMDB can open it. */
export async function findLmdbDamage(
  path: string,
  { isThorough = false, readsValues = false }: FileCheckOptions = {},
): Promise<string | undefined> {
  const fd = openSync(path, "r");
  try {
    const sizeBytes = fstatSync(fd).size;
    if (sizeBytes === 0) return "it is empty";
    if (!isKnownLayout) return undefined;
    const readsOverflow = isThorough || sizeBytes <= smallFileBytes;
    const check = new FileCheck(fd, sizeBytes, latestMeta(fd, sizeBytes), { readsOverflow, readsValues });
    for (const _ of check.run()) await setImmediate();
    return undefined;
  } catch (error) {
    if (error instanceof Damage) return error.message;
    throw error;
  } finally {
    closeSync(fd);
  }
}

class Damage extends Error {}

interface Meta {
  readonly pageSize: number;
  readonly transaction: number;
  readonly lastPage: number;
  readonly freeTree: Tree;
  readonly mainTree: Tree;
}

/** Both meta pages must be intact: if one is not, it may have been the later one. */
function latestMeta(fd: number, sizeBytes: number): Meta {
  const first = readMeta(fd, 0, 0, sizeBytes);
  const second = readMeta(fd, 1, first.pageSize, sizeBytes);
  const latest = first.transaction >= second.transaction ? first : second;
  // Commits alternate between the two pages.
  const isAlternating = latest.transaction % 2 === (latest === first ? 0 : 1);
  // In the middle of page 0 lmdb-js keeps a copy of a meta page, which it prefers if that claims to be later.
  const copy = read(fd, first.pageSize / 2, Buffer.alloc(metaField.bytes));
  const agree = second.pageSize === first.pageSize && Math.abs(first.transaction - second.transaction) <= 1;
  if (!isAlternating || !agree || word(copy, metaField.transaction) > latest.transaction) {
    throw new Damage("its meta pages contradict each other");
  }
  return latest;
}

function readMeta(fd: number, page: number, offset: number, sizeBytes: number): Meta {
  if (offset + metaField.bytes > sizeBytes) throw truncated(sizeBytes, page);
  const bytes = read(fd, offset, Buffer.alloc(metaField.bytes));
  const meta = {
    pageSize: bytes.readUInt32LE(metaField.freeTree + treeField.pageSize),
    transaction: word(bytes, metaField.transaction),
    lastPage: word(bytes, metaField.lastPage),
    freeTree: readTree(bytes, metaField.freeTree),
    mainTree: readTree(bytes, metaField.mainTree),
  };
  const isValid =
    (bytes.readUInt16LE(pageHeader.flags) & pageKind.mask) === pageKind.meta &&
    bytes.readUInt32LE(metaField.magic) === magic &&
    bytes.readUInt16LE(metaField.version) === dataVersion &&
    pageSizes.includes(meta.pageSize) &&
    Number.isSafeInteger(meta.transaction) &&
    (meta.freeTree.flags & freeTreeFlags.mask) === freeTreeFlags.expected &&
    meta.mainTree.flags === 0;
  if (!isValid) throw new Damage(`meta page ${page} is not valid`);
  if (metaPages * meta.pageSize > sizeBytes) throw truncated(sizeBytes, 1);
  if (meta.lastPage > sizeBytes / meta.pageSize + unwrittenPagesMax) throw truncated(sizeBytes, meta.lastPage);
  return meta;
}

/** The state of the walk through one tree. */
interface Walk {
  /** For messages. */
  readonly name: string;
  readonly kind: "main" | "free" | "table";
  rows: number;
  /** The last key of a leaf or branch that was passed: later keys of leaves are not below it. */
  lowerBound: Buffer | undefined;
}

class FileCheck {
  readonly #fd: number;
  readonly #sizeBytes: number;
  readonly #meta: Meta;
  /** One bit for each page that was met, in a tree or as a free one. */
  readonly #used: Uint8Array;
  /** One page for each level of a tree. */
  readonly #buffers: Buffer[] = [];
  readonly #overflowHeader = Buffer.alloc(pageHeader.bytes);
  readonly #tables: { readonly name: string; readonly tree: Tree }[] = [];
  readonly #freeLists: Buffer[] = [];
  readonly #readsOverflow: boolean;
  readonly #valuePiece: Buffer | undefined;
  #reads = 0;

  constructor(
    fd: number,
    sizeBytes: number,
    meta: Meta,
    { readsOverflow, readsValues }: { readonly readsOverflow: boolean; readonly readsValues: boolean },
  ) {
    this.#valuePiece = readsValues ? Buffer.alloc(valuePieceBytes) : undefined;
    this.#readsOverflow = readsOverflow;
    this.#fd = fd;
    this.#sizeBytes = sizeBytes;
    this.#meta = meta;
    this.#used = new Uint8Array(Math.floor(meta.lastPage / 8) + 1);
  }

  /** Yields now and then, so that the event loop can run. Throws `Damage`. */
  *run(): Generator<undefined> {
    yield* this.#checkTree(this.#meta.mainTree, "the list of tables", "main");
    for (const { name, tree } of this.#tables) yield* this.#checkTree(tree, `table ${JSON.stringify(name)}`, "table");
    yield* this.#checkTree(this.#meta.freeTree, "the free list", "free");
    for (const list of this.#freeLists) this.#checkFreeList(list);
  }

  *#checkTree(tree: Tree, name: string, kind: Walk["kind"]): Generator<undefined> {
    const isValid = tree.depth <= depthMax && (tree.depth === 0) === (tree.root === undefined);
    if (!isValid || (kind === "table" && tree.flags !== 0)) throw new Damage(`the header of ${name} is not valid`);
    const walk: Walk = { name, kind, rows: 0, lowerBound: undefined };
    if (tree.root !== undefined) yield* this.#checkPage(tree.root, tree.depth, walk);
    if (kind !== "free" && walk.rows !== tree.rows) {
      throw new Damage(`${name} has ${walk.rows} rows, but its header says ${tree.rows}`);
    }
  }

  /** `height` is 1 for a leaf. */
  *#checkPage(number: number, height: number, walk: Walk): Generator<undefined> {
    if (this.#reads >= readsPerIteration) {
      this.#reads = 0;
      yield;
    }
    this.#buffers[height] ??= Buffer.alloc(this.#meta.pageSize);
    const page = this.#buffers[height];
    this.#readRun(page, { number, pages: 1, kind: height === 1 ? pageKind.leaf : pageKind.branch }, walk);
    const nodes = nodeOffsets(page, { isLeaf: height === 1 });
    if (nodes === undefined) throw badPage(number, walk);
    if (height === 1) return this.#checkLeaf(page, number, nodes, walk);
    if (nodes.length < 2 && walk.kind !== "free") throw badPage(number, walk);
    for (const [i, at] of nodes.entries()) {
      // The first key of a branch page is not used.
      if (i > 0) {
        const key = keyOf(page, at);
        if (!isInOrder(walk, key, { mayEqual: false })) throw badPage(number, walk);
        walk.lowerBound = key;
      }
      yield* this.#checkPage(page.readUIntLE(at, 6), height - 1, walk);
    }
  }

  #checkLeaf(page: Buffer, number: number, nodes: readonly number[], walk: Walk): void {
    let previous: number | undefined;
    for (const at of nodes) {
      const isOrdered =
        previous === undefined
          ? isInOrder(walk, keyOf(page, at), { mayEqual: true })
          : follows(walk, page, previous, at);
      if (!isOrdered || !this.#isValidRow(page, at, walk)) throw badPage(number, walk);
      previous = at;
    }
    // The page's buffer is reused.
    walk.lowerBound = previous === undefined ? undefined : Buffer.from(keyOf(page, previous));
    walk.rows += nodes.length;
  }

  #isValidRow(page: Buffer, at: number, walk: Walk): boolean {
    const valueBytes = page.readUInt32LE(at);
    const valueAt = at + nodeField.bytes + uint16At(page, at + nodeField.keySize);
    const kind = page.readUInt16LE(at + nodeField.flags);
    if (walk.kind === "main") {
      if (kind !== nodeKind.table || valueBytes !== treeField.bytes) return false;
      this.#tables.push({ name: keyOf(page, at).toString("latin1").replace(/\0$/, ""), tree: readTree(page, valueAt) });
      return true;
    }
    if (kind === nodeKind.inline) {
      if (walk.kind === "free") this.#freeLists.push(Buffer.from(page.subarray(valueAt, valueAt + valueBytes)));
      return true;
    }
    const { pageSize } = this.#meta;
    if (kind !== nodeKind.overflow) return false;
    const number = word(page, valueAt + overflowField.page);
    const pages = word(page, valueAt + overflowField.pages);
    if (pageHeader.bytes + valueBytes > pages * pageSize) return false;
    if (!this.#readsOverflow && walk.kind !== "free") {
      this.#claimRun(number, pages, walk);
      return true;
    }
    this.#readRun(this.#overflowHeader, { number, pages, kind: pageKind.overflow }, walk);
    if (this.#overflowHeader.readUInt32LE(pageHeader.overflowPages) !== pages) throw badPage(number, walk);
    if (walk.kind === "free") {
      this.#freeLists.push(read(this.#fd, number * pageSize + pageHeader.bytes, Buffer.alloc(valueBytes)));
    } else {
      this.#readValue(number * pageSize + pageHeader.bytes, valueBytes);
    }
    return true;
  }

  #readValue(offset: number, sizeBytes: number): void {
    const piece = this.#valuePiece;
    for (let at = 0; piece !== undefined && at < sizeBytes; at += piece.length) {
      read(this.#fd, offset + at, piece.subarray(0, sizeBytes - at));
      this.#reads++;
    }
  }

  /** Reads the beginning of consecutive pages that nothing else may use, and checks the header. */
  #readRun(into: Buffer, run: { number: number; pages: number; kind: number }, walk: Walk): void {
    const { number, pages, kind } = run;
    const { pageSize, transaction } = this.#meta;
    this.#claimRun(number, pages, walk);
    read(this.#fd, number * pageSize, into);
    this.#reads++;
    const isValid =
      word(into, pageHeader.number) === number &&
      word(into, pageHeader.transaction) <= transaction &&
      into.readUInt16LE(pageHeader.flags) === kind;
    if (!isValid) throw badPage(number, walk);
  }

  #claimRun(number: number, pages: number, walk: Walk): void {
    const { pageSize, lastPage } = this.#meta;
    const end = number + pages;
    if (number < metaPages || end > lastPage + 1) {
      throw new Damage(`${walk.name} refers to page ${number}, which does not exist`);
    }
    if (end * pageSize > this.#sizeBytes) throw truncated(this.#sizeBytes, end - 1);
    for (let page = number; page < end; page++) {
      if (!this.#claim(page)) throw new Damage(`page ${page} is used twice, the second time by ${walk.name}`);
    }
  }

  /** False if the page was met before. */
  #claim(page: number): boolean {
    const at = Math.floor(page / 8);
    const before = this.#used[at] ?? 0;
    this.#used[at] = before | (1 << (page % 8));
    return this.#used[at] !== before;
  }

  /**
   * A count, then that many words: a page number, 0 for a gap, or the negated length of the run that the next word
   * begins. A page in use that is listed here would be overwritten by the next commit.
   */
  #checkFreeList(list: Buffer): void {
    const count = list.length < wordBytes ? Number.POSITIVE_INFINITY : word(list, 0);
    if ((count + 1) * wordBytes > list.length) throw new Damage("an entry of the free list is not valid");
    let pages = 1;
    for (let i = 1; i <= count; i++) {
      const entry = Number(list.readBigInt64LE(i * wordBytes));
      for (let page = entry; entry > 0 && page < entry + pages; page++) {
        if (page < metaPages || page > this.#meta.lastPage || !this.#claim(page)) {
          throw new Damage(`the free list names page ${page}, which is not free`);
        }
      }
      pages = entry < 0 ? -entry : 1;
    }
  }
}

/**
 * Where the nodes of a branch or leaf page begin. LMDB packs them without gaps at the end of the page, and relies on that
 * when it moves them: undefined unless there are some, and their sizes add up.
 */
function nodeOffsets(page: Buffer, { isLeaf }: { readonly isLeaf: boolean }): readonly number[] | undefined {
  const lower = pageHeader.bytes + page.readUInt16LE(pageHeader.lower);
  const upper = pageHeader.bytes + page.readUInt16LE(pageHeader.upper);
  if (lower === pageHeader.bytes || lower % 2 !== 0 || lower > upper || upper > page.length) return undefined;
  const offsets: number[] = [];
  let totalBytes = 0;
  for (let pointer = pageHeader.bytes; pointer < lower; pointer += 2) {
    const at = pageHeader.bytes + page.readUInt16LE(pointer);
    if (at < upper || at % 2 !== 0 || at + nodeField.bytes > page.length) return undefined;
    let bytes = nodeField.bytes + page.readUInt16LE(at + nodeField.keySize);
    if (isLeaf) {
      const isOverflow = page.readUInt16LE(at + nodeField.flags) === nodeKind.overflow;
      bytes += isOverflow ? overflowField.bytes : page.readUInt32LE(at);
    }
    if (at + bytes > page.length) return undefined;
    totalBytes += bytes + (bytes % 2);
    offsets.push(at);
  }
  return totalBytes === page.length - upper ? offsets : undefined;
}

/** The keys of the free list are transaction numbers; all others are in byte order. */
function isInOrder({ kind, lowerBound }: Walk, key: Buffer, { mayEqual }: { readonly mayEqual: boolean }): boolean {
  if (kind === "free" ? key.length !== wordBytes : key.length === 0) return false;
  if (lowerBound === undefined) return true;
  const order = kind === "free" ? word(key, 0) - word(lowerBound, 0) : compareBytes(key, lowerBound);
  return order > 0 || (mayEqual && order === 0);
}

/** As `isInOrder`, for two nodes of a leaf. It makes no views of their keys, because a large file has millions. */
function follows({ kind }: Walk, page: Buffer, previous: number, at: number): boolean {
  const before = previous + nodeField.bytes;
  const start = at + nodeField.bytes;
  const size = uint16At(page, at + nodeField.keySize);
  if (kind === "free") return size === wordBytes && word(page, start) > word(page, before);
  return compareKey(page, before, before + uint16At(page, previous + nodeField.keySize), page, start, start + size) < 0;
}

function read(fd: number, offset: number, into: Buffer): Buffer {
  for (let done = 0; done < into.length;) {
    const count = readSync(fd, into, done, into.length - done, offset + done);
    if (count === 0) throw new Damage(`it is truncated: it ends at byte ${offset + done}`);
    done += count;
  }
  return into;
}

function truncated(sizeBytes: number, page: number): Damage {
  return new Damage(`it is truncated: it has ${sizeBytes} bytes and needs page ${page}`);
}

function badPage(number: number, { name }: Walk): Damage {
  return new Damage(`page ${number} of ${name} is not valid`);
}
