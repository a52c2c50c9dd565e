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

/** Nobody looks at the bytes, so all reads share it. */
const sink = Buffer.alloc(128 << 10);
/** No value is longer, unless the length was read from a page that is no leaf any more. */
const valueBytesMax = 16 << 20;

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
  /** The page that was read last at each depth. Neighbouring keys share them. */
  readonly #path: { number: number | undefined; readonly page: Buffer }[] = [];

  /** For worker threads: its reads block, and Node closes the file when the thread ends. */
  constructor(path: string, table: string) {
    this.#fd = fs.openSync(path, "r");
    this.#tableKey = Buffer.from(`${table}\0`);
  }

  /** The next search begins at the last commit. */
  refresh(): void {
    this.#root = undefined;
    for (const level of this.#path) level.number = undefined;
  }

  /**
   * A small value lies in its leaf, which the search reads. Never throws. Returns false when the disk cannot read a page,
   * which would end the process if it were read through the map.
   */
  load(key: Uint8Array): boolean {
    try {
      this.#root ??= this.#tableRoot();
      const node = this.#find(this.#root, key);
      if (node?.page.readUInt16LE(node.at + nodeField.flags) !== nodeKind.overflow) return true;
      const offset = word(node.page, node.valueAt + overflowField.page) * this.#pageSize;
      const length = Math.min(valueBytesMax, pageHeader.bytes + node.page.readUInt32LE(node.at));
      for (let at = 0; at < length; at += sink.length) this.#read(offset + at, sink.subarray(0, length - at));
      return true;
    } catch (error) {
      // The read through LMDB that follows reports any other damage.
      return (error as NodeJS.ErrnoException).code !== "EIO";
    }
  }

  #tableRoot(): number | undefined {
    if (!isKnownLayout) return undefined;
    const first = this.#read(0, Buffer.allocUnsafe(metaField.bytes));
    this.#pageSize ||=
      pageSizes.find((size) => size === first.readUInt32LE(metaField.freeTree + treeField.pageSize)) ?? 0;
    if (this.#pageSize === 0) return undefined;
    const second = this.#read(this.#pageSize, Buffer.allocUnsafe(metaField.bytes));
    const meta = word(first, metaField.transaction) >= word(second, metaField.transaction) ? first : second;
    const node = this.#find(readTree(meta, metaField.mainTree).root, this.#tableKey);
    return node && readTree(node.page, node.valueAt).root;
  }

  #find(root: number | undefined, key: Uint8Array): Node | undefined {
    for (let number = root, depth = 0; number !== undefined && depth < depthMax; depth++) {
      const page = this.#page(number, depth);
      const at = lastNodeUpTo(page, key);
      if ((page.readUInt16LE(pageHeader.flags) & pageKind.mask) === pageKind.branch) number = page.readUIntLE(at, 6);
      else if (compareNode(page, at, key) !== 0) return undefined;
      else return { page, at, valueAt: at + nodeField.bytes + key.length };
    }
    return undefined;
  }

  #page(number: number, depth: number): Buffer {
    this.#path[depth] ??= { number: undefined, page: Buffer.alloc(this.#pageSize) };
    const level = this.#path[depth];
    if (level.number !== number) this.#read(number * this.#pageSize, level.page);
    level.number = number;
    return level.page;
  }

  #read(offset: number, into: Buffer): Buffer {
    // A read ends early before a bad sector, and only the next one fails.
    for (let done = 0; done < into.length; ) {
      done += fs.readSync(this.#fd, into, done, into.length - done, offset + done) || into.length;
    }
    return into;
  }
}

function compareNode(page: Buffer, at: number, key: Uint8Array): number {
  const start = at + nodeField.bytes;
  return compareKey(page, start, start + uint16At(page, at + nodeField.keySize), key);
}

/** The offset of the last node whose key is not above `key`, or of the first. The first key of a branch is not used. */
function lastNodeUpTo(page: Buffer, key: Uint8Array): number {
  const nodeAt = (position: number): number => pageHeader.bytes + page.readUInt16LE(pageHeader.bytes + 2 * position);
  let lo = 1;
  let hi = page.readUInt16LE(pageHeader.lower) >> 1;
  while (lo < hi) {
    const middle = (lo + hi) >>> 1;
    if (compareNode(page, nodeAt(middle), key) <= 0) lo = middle + 1;
    else hi = middle;
  }
  return nodeAt(lo - 1);
}
