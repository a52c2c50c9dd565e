/**
 * Reads an LMDB file with plain reads. LMDB itself needs to write its lock file, and a damaged page crashes it. This
 * reader writes nothing and skips what makes no sense, so its callers must check what they get. Nobody may write to the
 * file meanwhile.
 */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { compareBytes, emptyBytes } from "@etcd-ts/api";
import { DiskError } from "../../env.js";
import type { RawFile, StrayValue } from "../../storage/backend/raw-file.js";
import {
  depthMax,
  isKnownLayout,
  keyOf,
  metaField,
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
} from "./lmdb-layout.js";

const cachedPagesMax = 4096;

interface Page {
  readonly bytes: Buffer;
  /** Where its nodes begin. */
  readonly nodes: readonly number[];
}

export class LmdbReader implements RawFile {
  readonly lastCommitId: number;
  readonly sizeBytes: number;
  readonly #path: string;
  readonly #fd: number;
  readonly #skipsBadSectors: boolean;
  readonly #pageSize: number;
  readonly #tables = new Map<string, Tree>();
  readonly #cache = new Map<number, Page>();

  /** With `skipsBadSectors`, what the disk cannot read counts as zeros. Throws `DiskError`, as do all methods. */
  constructor(path: string, { skipsBadSectors }: { readonly skipsBadSectors: boolean }) {
    if (!isKnownLayout) throw new Error(`${path} can be read in this way only on a 64-bit little-endian machine`);
    this.#path = path;
    this.#skipsBadSectors = skipsBadSectors;
    try {
      this.#fd = openSync(path, "r");
    } catch (error) {
      throw new DiskError("open", path, (error as NodeJS.ErrnoException).code ?? "EIO", error);
    }
    this.sizeBytes = fstatSync(this.#fd).size;
    const pageSizeAt = (offset: number): number =>
      this.#read(offset, metaField.bytes).readUInt32LE(metaField.freeTree + treeField.pageSize);
    this.#pageSize = pageSizes.find((size) => pageSizeAt(0) === size || pageSizeAt(size) === size) ?? 4096;
    const metas = [0, this.#pageSize].map((offset) => this.#read(offset, metaField.bytes));
    metas.sort((left, right) => word(right, metaField.transaction) - word(left, metaField.transaction));
    this.lastCommitId = 0;
    // LMDB keeps the pages of the commit before the last one.
    for (const meta of metas) {
      for (const [name, header] of this.#rowsOf(readTree(meta, metaField.mainTree), emptyBytes)) {
        if (header.length !== treeField.bytes) continue;
        this.#tables.set(Buffer.from(name).toString("latin1").replace(/\0$/, ""), readTree(Buffer.from(header), 0));
      }
      this.lastCommitId = word(meta, metaField.transaction);
      if (this.#tables.size > 0) break;
    }
  }

  hasTable(table: string): boolean {
    return this.#tables.has(table);
  }

  rowCount(table: string): number | undefined {
    return this.#tables.get(table)?.rows;
  }

  get(table: string, key: Uint8Array): Uint8Array | undefined {
    const tree = this.#tables.get(table);
    let number = tree?.root;
    for (let height = Math.min(tree?.depth ?? 0, depthMax); number !== undefined && height > 0; height--) {
      const { bytes, nodes } = this.#page(number, height);
      const position = lastAtOrBefore({ bytes, nodes }, key);
      const at = nodes[position];
      if (at === undefined) return undefined;
      if (height === 1) return compareBytes(keyOf(bytes, at), key) === 0 ? this.#valueOf(bytes, at) : undefined;
      number = bytes.readUIntLE(at, 6);
    }
    return undefined;
  }

  rows(table: string, lo: Uint8Array): Iterable<readonly [Uint8Array, Uint8Array]> {
    const tree = this.#tables.get(table);
    return tree === undefined ? [] : this.#rowsOf(tree, lo);
  }

  *strayValues(): Generator<StrayValue> {
    const pageSize = this.#pageSize;
    for (let number = 0; number * pageSize < this.sizeBytes; number++) {
      const header = this.#read(number * pageSize, pageHeader.bytes);
      if (word(header, pageHeader.number) !== number) continue;
      const kind = header.readUInt16LE(pageHeader.flags);
      if (kind === pageKind.overflow) {
        const size = header.readUInt32LE(pageHeader.overflowPages) * pageSize - pageHeader.bytes;
        yield { key: undefined, read: () => this.#overflowValue(number, size) };
      }
      if (kind !== pageKind.leaf) continue;
      const { bytes, nodes } = this.#page(number, 1);
      for (const at of nodes) {
        yield { key: copyOf(keyOf(bytes, at)), read: () => this.#valueOf(this.#page(number, 1).bytes, at) };
      }
    }
  }

  close(): void {
    closeSync(this.#fd);
  }

  *#rowsOf({ root, depth }: Tree, lo: Uint8Array): Generator<readonly [Uint8Array, Uint8Array]> {
    if (root === undefined || depth === 0 || depth > depthMax) return;
    // A damaged branch may lead in a circle.
    const seen = new Set<number>();
    const pending: [number: number, height: number][] = [[root, depth]];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const [number, height] = next;
      if (seen.has(number)) continue;
      const { bytes, nodes } = this.#page(number, height);
      // Only the pages on the first path hold keys below `lo`.
      const isFirstPath = seen.size < depth && lo.length > 0;
      seen.add(number);
      const rest = isFirstPath ? nodes.slice(lastAtOrBefore({ bytes, nodes }, lo)) : nodes;
      if (height > 1) {
        for (const at of rest.toReversed()) pending.push([bytes.readUIntLE(at, 6), height - 1]);
        continue;
      }
      for (const at of rest) {
        const key = copyOf(keyOf(bytes, at));
        if (!isFirstPath || compareBytes(key, lo) >= 0) yield [key, this.#valueOf(bytes, at)];
      }
    }
  }

  /** Without nodes unless it can be a page of that height; 1 is a leaf. One wrong field of its header is tolerated. */
  #page(number: number, height: number): Page {
    const id = number * 2 + (height === 1 ? 1 : 0);
    const cached = this.#cache.get(id);
    if (cached !== undefined) return cached;
    const bytes = this.#read(number * this.#pageSize, this.#pageSize);
    const flags = bytes.readUInt16LE(pageHeader.flags);
    const [kind, otherKind] = height === 1 ? [pageKind.leaf, pageKind.branch] : [pageKind.branch, pageKind.leaf];
    const isPlausible = flags === kind || (flags !== otherKind && word(bytes, pageHeader.number) === number);
    const end = isPlausible ? Math.min(pageHeader.bytes + bytes.readUInt16LE(pageHeader.lower), bytes.length - 1) : 0;
    const nodes: number[] = [];
    for (let pointer = pageHeader.bytes; pointer < end; pointer += 2) {
      const at = pageHeader.bytes + bytes.readUInt16LE(pointer);
      if (at + nodeField.bytes <= bytes.length) nodes.push(at);
    }
    if (this.#cache.size >= cachedPagesMax) this.#cache.clear();
    this.#cache.set(id, { bytes, nodes });
    return { bytes, nodes };
  }

  #valueOf(page: Buffer, at: number): Uint8Array {
    const size = page.readUInt32LE(at);
    const start = at + nodeField.bytes + page.readUInt16LE(at + nodeField.keySize);
    const isOverflow = page.readUInt16LE(at + nodeField.flags) === nodeKind.overflow;
    if (!isOverflow || start + overflowField.bytes > page.length) return copyOf(page.subarray(start, start + size));
    const pages = word(page, start + overflowField.pages);
    return this.#overflowValue(word(page, start + overflowField.page), Math.min(size, pages * this.#pageSize));
  }

  #overflowValue(number: number, size: number): Uint8Array {
    const offset = number * this.#pageSize + pageHeader.bytes;
    const bytes = this.#read(offset, Math.max(0, Math.min(size, this.sizeBytes - offset, 2 ** 31 - 1)));
    return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Zeros beyond the end of the file. */
  #read(offset: number, size: number): Buffer {
    const bytes = Buffer.alloc(size);
    for (let done = 0; done < size && offset + done < this.sizeBytes;) {
      try {
        done += readSync(this.#fd, bytes, done, size - done, offset + done) || size;
      } catch (error) {
        const { code = "EIO" } = error as NodeJS.ErrnoException;
        if (code !== "EIO" || !this.#skipsBadSectors) throw new DiskError("read", this.#path, code, error);
        done += 4096 - ((offset + done) % 4096);
      }
    }
    return bytes;
  }
}

/** The position of the last node whose key is not above `key`, or 0. The first key of a branch is not used. */
function lastAtOrBefore({ bytes, nodes }: Page, key: Uint8Array): number {
  let lo = 0;
  for (let hi = nodes.length - 1; lo < hi;) {
    const middle = (lo + hi + 1) >>> 1;
    if (compareBytes(keyOf(bytes, nodes[middle] as number), key) <= 0) lo = middle;
    else hi = middle - 1;
  }
  return lo;
}

/** Not a Buffer, whose `slice` does not copy. */
function copyOf(bytes: Buffer): Uint8Array {
  return new Uint8Array(bytes);
}
