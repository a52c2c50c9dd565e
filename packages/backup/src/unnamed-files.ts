/**
 * The files of a member's scratch directory, whose names only this process knows. A program that copies the data directory,
 * such as kubeadm, fails if a file vanishes after it was listed, and a continuous backup makes a file every second.
 *
 * Small files stay in memory. That also spares a busy member an event-loop iteration for each call on them, of which a new
 * leader makes thousands. Larger ones are on the directory's disk, as open files without a name.
 */

import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { open, rm } from "node:fs/promises";
import { basename, join } from "node:path";

export interface FileStatus {
  readonly size: number;
  readonly mode: number;
  readonly mtimeMs: number;
}

export interface FileHandle {
  read(target: Uint8Array, at: number, length: number, offset: number): Promise<{ readonly bytesRead: number }>;
  appendFile(bytes: Uint8Array): Promise<void>;
  chmod(mode: number): Promise<void>;
  stat(): Promise<FileStatus>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

interface Content {
  /** It is empty once the file is on the disk. */
  bytes: Uint8Array;
  onDisk: FileHandle | undefined;
  sizeBytes: number;
  /** The number of its names and open handles. */
  users: number;
}

const smallFileBytesMax = 64 << 10;
const memoryBytesMax = 4 << 20;
/** Each takes a file descriptor. Merging keeps the number below this, unless the store has been failing. */
const diskFilesMax = 256;
const mode = 0o600;
/** Linux's `O_TMPFILE`, which Node does not export. */
const unnamedFlag = 0o20000000 | constants.O_DIRECTORY;

export class UnnamedFiles {
  readonly #directory: string;
  /** By path. */
  readonly #files = new Map<string, Content>();
  #memoryBytes = 0;
  #diskFiles = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  get names(): readonly string[] {
    return [...this.#files.keys()].map((path) => basename(path));
  }

  /** `flags` is `wx` or `r`. Returns undefined where the caller has to use the file system: for another file, and at the limit. */
  open(path: string, flags: string): FileHandle | undefined {
    if (flags === "wx") {
      if (this.#files.has(path)) throw Object.assign(new Error(`${path} exists already`), { code: "EEXIST" });
      if (this.#diskFiles >= diskFilesMax) return undefined;
      this.#files.set(path, { bytes: new Uint8Array(0), onDisk: undefined, sizeBytes: 0, users: 1 });
    }
    const content = this.#files.get(path);
    return content && this.#handleOf(content, path);
  }

  stat(path: string): FileStatus | undefined {
    const content = this.#files.get(path);
    return content && statusOf(content);
  }

  /** Replaces `to`. Resolves with false if `from` is not one of these files. */
  async link(from: string, to: string): Promise<boolean> {
    const [content, replaced] = [this.#files.get(from), this.#files.get(to)];
    if (content === undefined) return false;
    content.users++;
    this.#files.set(to, content);
    if (replaced !== undefined) await this.#release(replaced);
    return true;
  }

  /** Resolves with false if it is not one of these files. */
  async remove(path: string): Promise<boolean> {
    const content = this.#files.get(path);
    if (content === undefined) return false;
    this.#files.delete(path);
    await this.#release(content);
    return true;
  }

  async removeAll(): Promise<void> {
    await Promise.all([...this.#files.keys()].map((path) => this.remove(path)));
  }

  #handleOf(content: Content, path: string): FileHandle {
    let closing: Promise<void> | undefined;
    const requireOpen = (): void => {
      if (closing !== undefined) throw new Error(`${path} is closed`);
    };
    content.users++;
    return {
      read: async (target, at, length, offset) => {
        requireOpen();
        if (content.onDisk !== undefined) return content.onDisk.read(target, at, length, offset);
        const bytes = content.bytes.subarray(offset, offset + length);
        target.set(bytes, at);
        return { bytesRead: bytes.length };
      },
      appendFile: async (bytes) => {
        requireOpen();
        await this.#append(content, bytes);
      },
      stat: async () => statusOf(content),
      // Nothing can open the file by a name, so neither its mode nor its durability matters.
      chmod: async () => {},
      sync: async () => {},
      close: () => {
        closing ??= this.#release(content);
        return closing;
      },
    };
  }

  async #append(content: Content, bytes: Uint8Array): Promise<void> {
    const fits =
      content.sizeBytes + bytes.length <= smallFileBytesMax && this.#memoryBytes + bytes.length <= memoryBytesMax;
    if (content.onDisk === undefined && fits) this.#hold(content, joined(content.bytes, bytes));
    else await (content.onDisk ?? (await this.#moveToDisk(content))).appendFile(bytes);
    content.sizeBytes += bytes.length;
  }

  async #moveToDisk(content: Content): Promise<FileHandle> {
    const file = await createUnnamed(this.#directory);
    await file.appendFile(content.bytes).catch((error: unknown) => file.close().then(() => Promise.reject(error)));
    this.#diskFiles++;
    content.onDisk = file;
    this.#hold(content, new Uint8Array(0));
    return file;
  }

  #hold(content: Content, bytes: Uint8Array): void {
    this.#memoryBytes += bytes.length - content.bytes.length;
    content.bytes = bytes;
  }

  async #release(content: Content): Promise<void> {
    if (--content.users > 0) return;
    this.#hold(content, new Uint8Array(0));
    if (content.onDisk === undefined) return;
    this.#diskFiles--;
    await content.onDisk.close();
  }
}

/** Where the system or the file system cannot create a file without a name, the file has one for a moment. */
async function createUnnamed(directory: string): Promise<FileHandle> {
  if (process.platform === "linux") {
    const [result] = await Promise.allSettled([open(directory, unnamedFlag | constants.O_RDWR, mode)]);
    if (result.status === "fulfilled") return result.value;
  }
  const path = join(directory, `unnamed-${randomBytes(8).toString("hex")}`);
  const file = await open(path, "wx+", mode);
  // What cannot be removed now goes with the directory.
  await Promise.allSettled([rm(path)]);
  return file;
}

function statusOf({ sizeBytes }: Content): FileStatus {
  return { size: sizeBytes, mode, mtimeMs: Date.now() };
}

/** `Buffer.concat` would keep a whole buffer of Node's pool alive for a small file. */
function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(first.length + second.length);
  bytes.set(first);
  bytes.set(second, first.length);
  return bytes;
}
