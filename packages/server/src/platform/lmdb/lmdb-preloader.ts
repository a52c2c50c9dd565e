/**
 * Brings exactly the pages of a value into the page cache, with plain reads of the LMDB file. A page fault in the map would
 * read the device's whole read-ahead window around them, which is 128 KiB to several MiB.
 *
 * It takes no read transaction, so a commit may overwrite a page that it follows. Then it reads in vain, which does no harm.
 */

import fs from "node:fs";
import { compareKey, uint16At } from "../../storage/blocks/fields.js";
import {
  depthMax,
  isKnownLayout,
  metaField,
  nodeField,
  nodeKind,
  overflowField,
  pageHeader,
  pageKind,
  pageSizes,
  readTree,
  treeField,
  word,
} from "./lmdb-layout.js";

/** Its bytes are not kept, so the reads of values and of the meta pages share it. */
const sink = Buffer.alloc(128 << 10);
/** No value is longer, unless the length was read from a page that is no leaf any more. */
const valueBytesMax = 16 << 20;
/** Enough for the blocks of about 20 GB. */
const branchesMax = 128;

interface Node {
  readonly page: Buffer;
  /** Where the node and its value begin in the page. */
  readonly at: number;
  readonly valueAt: number;
}

export class LmdbPreloader {
  readonly #fd: number;
  readonly #tableKey: Uint8Array;
  #pageSize = 0;
  #root: number | undefined;
  /** The commit that `#root` and the kept pages belong to. */
  #transaction: number | undefined;
  #isRefreshDue = true;
  /** Pages by their numbers. Most searches need only their leaf beyond these. */
  readonly #branches = new Map<number, Buffer>();
  readonly #branchBuffers: Buffer[] = [];
  /** The page that was read last. Neighbouring keys share their leaf. */
  readonly #last: { number: number | undefined; page: Buffer } = { number: undefined, page: Buffer.alloc(0) };

  /** For worker threads: its reads block, and Node closes the file when the thread ends. */
  constructor(path: string, table: string) {
    this.#fd = fs.openSync(path, "r");
    this.#tableKey = Buffer.from(`${table}\0`);
  }

  /**
   * The next search begins at the last commit. With `keepsPages`, the pages that were read since that commit are not read
   * again, so `load` does not notice if the disk has lost them meanwhile.
   */
  refresh({ keepsPages = false }: { readonly keepsPages?: boolean } = {}): void {
    if (!keepsPages) this.#transaction = undefined;
    this.#isRefreshDue = true;
  }

  /**
   * A small value lies in its leaf, which the search reads. Never throws. Returns false when the disk cannot read a page,
   * which would end the process if it were read through the map.
   */
  load(key: Uint8Array): boolean {
    try {
      if (this.#isRefreshDue) this.#findRoot();
      const node = this.#find(this.#root, key);
      if (node?.page.readUInt16LE(node.at + nodeField.flags) !== nodeKind.overflow) return true;
      const offset = word(node.page, node.valueAt + overflowField.page) * this.#pageSize;
      const length = Math.min(valueBytesMax, pageHeader.bytes + node.page.readUInt32LE(node.at));
      for (let at = 0; at < length; at += sink.length)
        this.#read(offset + at, Math.min(sink.length, length - at), sink);
      return true;
    } catch (error) {
      // The read through LMDB that follows reports any other damage.
      return (error as NodeJS.ErrnoException).code !== "EIO";
    }
  }

  #findRoot(): void {
    if (!isKnownLayout) return;
    if (this.#pageSize === 0) {
      const stated = this.#read(0, metaField.bytes, sink).readUInt32LE(metaField.freeTree + treeField.pageSize);
      if (!pageSizes.includes(stated)) return;
      this.#pageSize = stated;
      this.#last.page = Buffer.alloc(stated);
    }
    const second = this.#pageSize;
    const metas = this.#read(0, second + metaField.bytes, sink);
    const at = word(metas, metaField.transaction) >= word(metas, second + metaField.transaction) ? 0 : second;
    const transaction = word(metas, at + metaField.transaction);
    if (transaction !== this.#transaction) {
      this.#branches.clear();
      this.#last.number = undefined;
      const node = this.#find(readTree(metas, at + metaField.mainTree).root, this.#tableKey);
      this.#root = node && readTree(node.page, node.valueAt).root;
      this.#transaction = transaction;
    }
    this.#isRefreshDue = false;
  }

  #find(root: number | undefined, key: Uint8Array): Node | undefined {
    for (let number = root, depth = 0; number !== undefined && depth < depthMax; depth++) {
      const page = this.#page(number);
      const at = lastNodeUpTo(page, key);
      if (isBranch(page)) number = page.readUIntLE(at, 6);
      else if (compareNode(page, at, key) !== 0) return undefined;
      else return { page, at, valueAt: at + nodeField.bytes + key.length };
    }
    return undefined;
  }

  #page(number: number): Buffer {
    const last = this.#last;
    const kept = last.number === number ? last.page : this.#branches.get(number);
    if (kept !== undefined) return kept;
    last.number = undefined;
    this.#read(number * this.#pageSize, this.#pageSize, last.page);
    last.number = number;
    const count = this.#branches.size;
    if (isBranch(last.page) && count < branchesMax) {
      this.#branchBuffers[count] ??= Buffer.alloc(this.#pageSize);
      this.#branchBuffers[count].set(last.page);
      this.#branches.set(number, this.#branchBuffers[count]);
    }
    return last.page;
  }

  #read(offset: number, length: number, into: Buffer): Buffer {
    // A read ends early before a bad sector, and only the next one fails.
    for (let done = 0; done < length;) {
      done += fs.readSync(this.#fd, into, done, length - done, offset + done) || length;
    }
    return into;
  }
}

function isBranch(page: Buffer): boolean {
  return (uint16At(page, pageHeader.flags) & pageKind.mask) === pageKind.branch;
}

function compareNode(page: Buffer, at: number, key: Uint8Array): number {
  const start = at + nodeField.bytes;
  return compareKey(page, start, start + uint16At(page, at + nodeField.keySize), key);
}

/** The offset of the last node whose key is not above `key`, or of the first. The first key of a branch is not used. */
function lastNodeUpTo(page: Buffer, key: Uint8Array): number {
  const nodeAt = (position: number): number => pageHeader.bytes + uint16At(page, pageHeader.bytes + 2 * position);
  let lo = 1;
  let hi = page.readUInt16LE(pageHeader.lower) >> 1;
  while (lo < hi) {
    const middle = (lo + hi) >>> 1;
    if (compareNode(page, nodeAt(middle), key) <= 0) lo = middle + 1;
    else hi = middle;
  }
  return nodeAt(lo - 1);
}
