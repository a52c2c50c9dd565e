/**
 * Blocks that a commit has replaced while a reader still holds a root that names them. That commit lists them beside the
 * root, so they are removed even after a crash. Release 1.0.0 ignores the lists. A list is stored little-endian, under the
 * key of an id that it takes from the same sequence as blocks:
 *
 *     u48  the bytes that its blocks take
 *     u48  for each block, its id
 *     i32  CRC-32C of the list's key and all of the above
 */

import { crc32c } from "@etcd-ts/api";
import { readUint64 } from "@etcd-ts/store/rows";
import type { DatabaseRowVisitor } from "../../database.js";
import type { BatchWriter } from "../backend/batch.js";
import { BlockDamage } from "./block.js";
import { int32At, setInt32, setUint48, uint48At } from "./fields.js";
import { blockKey, blocksTable, type ReplacedBlock, type Root, rootKey, rootTable } from "./root.js";

export interface RetiredList {
  /** Only roots whose `nextId` is at most this can name the blocks. */
  readonly id: number;
  readonly blockIds: readonly number[];
  readonly bytes: number;
}

/** What a commit does about the blocks that are not current any more. */
export interface Removal {
  /** A replaced block with a lower id is listed, and not removed. */
  readonly keptBelowId: number;
  /** These lists are removed with their blocks. */
  readonly expired: readonly RetiredList[];
}

const fieldBytes = 6;
const checksumBytes = 4;
/** Such a list shares a page of LMDB with others. */
const listBlocksMax = 128;
/** A commit frees twice what it writes and this much, so that its duration does not depend on how long a reader took. */
const freedPerCommit = { bytesMin: 1 << 20, blocksMax: 2048 };

export class RetiredBlocks {
  /** What the listed blocks take in the file. */
  bytes = 0;
  /** The oldest comes first. */
  readonly #lists: RetiredList[] = [];
  /** The `nextId` of each root that is held, in ascending order. */
  readonly #held: number[] = [];

  /** Keeps the blocks of the stored root until the result is called, once. No commit may be under way. */
  hold({ nextId }: Root): () => void {
    this.#held.push(nextId);
    return () => void this.#held.splice(this.#held.indexOf(nextId), 1);
  }

  /** Reads the lists from that id on. Throws `BlockDamage`. */
  load(
    map: { scan(table: number, lo: Uint8Array, hi: Uint8Array, visit: DatabaseRowVisitor): void },
    root: Root,
    fromId: number,
  ): void {
    map.scan(rootTable, blockKey(fromId), rootKey, (key, value) => {
      const list = decodeRetiredList(key, value);
      // A damaged list might name current blocks. Its own stay in the file until a defragmentation.
      if (list === undefined) return true;
      if (list.id >= root.nextId) throw new BlockDamage("its root is older than its list of replaced blocks");
      // A stale page can repeat the lists of another.
      if (list.id <= (this.#lists.at(-1)?.id ?? 0)) return true;
      this.#lists.push(list);
      this.bytes += list.bytes;
      return true;
    });
  }

  removalFor(batchBytes: number): Removal {
    const [oldestHeld = Number.POSITIVE_INFINITY] = this.#held;
    const expired: RetiredList[] = [];
    const left = { bytes: 2 * batchBytes + freedPerCommit.bytesMin, blocks: freedPerCommit.blocksMax };
    for (const list of this.#lists) {
      if (list.id >= oldestHeld || left.bytes <= 0 || left.blocks <= 0) break;
      expired.push(list);
      left.bytes -= list.bytes;
      left.blocks -= list.blockIds.length;
    }
    return { keptBelowId: this.#held.at(-1) ?? 0, expired };
  }

  /** To be called when the commit that carried out the removal is durable. */
  removed({ expired }: Removal): void {
    for (const list of this.#lists.splice(0, expired.length)) this.bytes -= list.bytes;
  }
}

/** Adds the operations that remove or list `replaced`. */
export function writeRemoval(
  output: BatchWriter,
  replaced: readonly ReplacedBlock[],
  { keptBelowId, expired }: Removal,
  takeId: () => number,
): void {
  for (const list of expired) {
    for (const id of list.blockIds) output.add(blocksTable, blockKey(id), undefined);
    output.add(rootTable, blockKey(list.id), undefined);
  }
  for (const { id } of replaced) if (id >= keptBelowId) output.add(blocksTable, blockKey(id), undefined);
  const kept = replaced.filter(({ id }) => id < keptBelowId);
  for (let start = 0; start < kept.length; start += listBlocksMax) {
    const key = blockKey(takeId());
    // A block that was staged before a crash may have this id, and no other will overwrite it now.
    output.add(blocksTable, key, undefined);
    output.add(rootTable, key, encodeList(key, kept.slice(start, start + listBlocksMax)));
  }
}

/** Undefined for a row of the table `root` that is not an intact list. */
export function decodeRetiredList(key: Uint8Array, value: Uint8Array): RetiredList | undefined {
  const end = value.length - checksumBytes;
  if (end < fieldBytes || int32At(value, end) !== checksumOf(key, value)) return undefined;
  const blockIds: number[] = [];
  for (let at = fieldBytes; at < end; at += fieldBytes) blockIds.push(uint48At(value, at));
  return { id: readUint64(key, 0), blockIds, bytes: uint48At(value, 0) };
}

function encodeList(key: Uint8Array, blocks: readonly ReplacedBlock[]): Uint8Array {
  const fields = [blocks.reduce((sum, { bytes }) => sum + bytes, 0), ...blocks.map(({ id }) => id)];
  const value = new Uint8Array(fields.length * fieldBytes + checksumBytes);
  for (const [position, field] of fields.entries()) setUint48(value, position * fieldBytes, field);
  setInt32(value, value.length - checksumBytes, checksumOf(key, value));
  return value;
}

function checksumOf(key: Uint8Array, value: Uint8Array): number {
  return crc32c(crc32c(0, key), value, 0, value.length - checksumBytes) | 0;
}
