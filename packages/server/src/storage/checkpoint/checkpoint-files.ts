/**
 * The files of the index checkpoint, in `member/index`:
 *
 * - `keys` is the base: a head, the pieces of the index at one revision, and an end.
 * - `changes-R` has the changes after revision R, appended over time. The next such file continues where it ends.
 *
 * A file is a series of frames: length and CRC-32C (4 bytes each, little endian), then three numbers (8 bytes each) and a
 * body. The checksum begins with the database's identity, so the frames of another database fail it.
 */

import { bytesFromLatin1, emptyBytes } from "@etcd-ts/api";
import { readUint64, writeUint64 } from "@etcd-ts/store/rows";
import type { Digest, Disk, DiskFile } from "../../env.js";
import { currentDatabase } from "../backend/directory.js";

export const baseName = "keys";
const changesPrefix = "changes-";
/** Part of the identity: a release with another layout refuses the files and reads the rows. */
const layoutVersion = 1;

/** The first number of a frame of the base. Then come: in the head, the revision and the compacted revision; in the end, the applied index. */
export const baseFrame = { head: 1, piece: 2, end: 3 } as const;

export interface Frame {
  /** In a file of changes: the revision before them, their last revision, and the applied index that has them. */
  readonly numbers: readonly [number, number, number];
  readonly body: Uint8Array;
}

const prefixBytes = 8;
const headBytes = prefixBytes + 24;
const readAheadBytes = 4 << 20;
/** A longer frame is damage. */
const frameBytesMax = 256 << 20;

export function checkpointDirectory(memberDirectory: string): string {
  return `${memberDirectory}/index`;
}

export function changesName(fromRevision: number): string {
  return `${changesPrefix}${fromRevision}`;
}

/** The revision after which a file of changes begins; undefined for any other file. */
export function changesStart(name: string): number | undefined {
  return /^changes-\d+$/.test(name) ? Number(name.slice(changesPrefix.length)) : undefined;
}

/** A checksum of the live database's name and of its owner. A snapshot, a restore or a repair changes one of them. */
export async function databaseIdentity(
  { disk, digest }: { readonly disk: Disk; readonly digest: Digest },
  memberDirectory: string,
  owner: Uint8Array,
): Promise<number> {
  const name = (await currentDatabase(disk, memberDirectory))?.slice(memberDirectory.length);
  return digest.crc32c(digest.crc32c(0, bytesFromLatin1(`${layoutVersion} ${name} `)), owner);
}

export class FrameFile {
  readonly #file: DiskFile;
  readonly #digest: Digest;
  readonly #identity: number;
  #offset = 0;
  /** Bytes from `#offset` on that were read ahead. */
  #ahead: Uint8Array = emptyBytes;

  constructor(file: DiskFile, digest: Digest, identity: number) {
    this.#file = file;
    this.#digest = digest;
    this.#identity = identity;
  }

  /** Bytes of the frames that were written or read. */
  get offset(): number {
    return this.#offset;
  }

  async append(numbers: Frame["numbers"], body: Uint8Array = emptyBytes): Promise<void> {
    const head = new Uint8Array(headBytes);
    for (const [at, number] of numbers.entries()) writeUint64(head, prefixBytes + at * 8, number);
    const view = new DataView(head.buffer);
    view.setUint32(0, headBytes + body.length, true);
    view.setUint32(4, this.#digest.crc32c(this.#digest.crc32c(this.#identity, head, prefixBytes), body), true);
    await this.#file.write(this.#offset, [head, body]);
    this.#offset += headBytes + body.length;
  }

  /** Undefined at the end of the file, and at a frame that is torn, damaged or another database's. */
  async read(): Promise<Frame | undefined> {
    if (!(await this.#readAhead(headBytes))) return undefined;
    const view = new DataView(this.#ahead.buffer, this.#ahead.byteOffset, prefixBytes);
    const [length, checksum] = [view.getUint32(0, true), view.getUint32(4, true)];
    if (length < headBytes || length > frameBytesMax || !(await this.#readAhead(length))) return undefined;
    const bytes = this.#ahead;
    if (this.#digest.crc32c(this.#identity, bytes, prefixBytes, length) !== checksum) return undefined;
    this.#ahead = bytes.subarray(length);
    this.#offset += length;
    const number = (at: number): number => readUint64(bytes, prefixBytes + at * 8);
    return { numbers: [number(0), number(1), number(2)], body: bytes.subarray(headBytes, length) };
  }

  sync(): Promise<void> {
    return this.#file.syncData();
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #readAhead(length: number): Promise<boolean> {
    if (this.#ahead.length >= length) return true;
    const left = (await this.#file.size()) - this.#offset;
    if (left < length) return false;
    this.#ahead = await this.#file.read(this.#offset, Math.min(left, Math.max(length, readAheadBytes)));
    return this.#ahead.length >= length;
  }
}
