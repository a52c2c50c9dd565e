/** An object store in a directory. */

import { join } from "node:path";
import type { CancelSignal } from "@etcd-ts/client";
import { throwIfAborted } from "./checksum.js";
import { prepareDirectory, renameDurably, unlessMissing, withPart } from "./directory.js";
import { open, readdir, rm, stat } from "./files.js";
import { whileRoom } from "./free-space.js";
import { MissingObjectError, type ObjectStore, type StoredObject } from "./object-store.js";

const readingsMax = 10;
/** A call takes an event-loop iteration, which is long on a busy member. A mount that hangs holds this many threads. */
const concurrentStatsMax = 8;
const pieceBytes = 256 << 10;

export class DirectoryStore implements ObjectStore {
  readonly location: string;
  readonly directory: string;

  constructor(directory: string) {
    this.location = directory;
    this.directory = directory;
  }

  /** The list is empty where there is no directory. */
  async list(signal?: CancelSignal, progressed?: () => void): Promise<readonly StoredObject[]> {
    const sizes = new Map<string, number | undefined>();
    for (let reading = 1; ; reading++) {
      const names = (await unlessMissing(readdir(this.directory)))?.sort() ?? [];
      const unseen = names.filter((name) => !sizes.has(name));
      const measure = async (name: string): Promise<void> => {
        sizes.set(name, (await unlessMissing(stat(join(this.directory, name))))?.size);
        progressed?.();
      };
      progressed?.();
      for (let at = 0; at < unseen.length; at += concurrentStatsMax) {
        throwIfAborted(signal);
        await Promise.all(unseen.slice(at, at + concurrentStatsMax).map(measure));
      }
      // A file that has gone may have been merged into one that was not there yet, and would leave a gap.
      if (reading < readingsMax && unseen.some((name) => sizes.get(name) === undefined)) continue;
      return names.flatMap((name) => {
        const sizeBytes = sizes.get(name);
        return sizeBytes === undefined ? [] : [{ name, sizeBytes }];
      });
    }
  }

  async *get(name: string, signal?: CancelSignal): AsyncGenerator<Uint8Array> {
    const path = join(this.directory, name);
    try {
      const file = await open(path, "r");
      try {
        const buffer = new Uint8Array(pieceBytes);
        for (let offset = 0; ;) {
          const { bytesRead } = await file.read(buffer, 0, pieceBytes, offset);
          if (bytesRead === 0) return;
          throwIfAborted(signal);
          offset += bytesRead;
          yield Buffer.from(buffer.subarray(0, bytesRead));
        }
      } finally {
        await file.close();
      }
    } catch (error) {
      throw (error as NodeJS.ErrnoException).code === "ENOENT" ? new MissingObjectError(`${path} is missing`) : error;
    }
  }

  async put(
    name: string,
    content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    signal?: CancelSignal,
  ): Promise<number> {
    await prepareDirectory(this.directory);
    return withPart(this.directory, async (part) => {
      let sizeBytes = 0;
      const file = await open(part, "wx", 0o600);
      try {
        for await (const piece of whileRoom(part, content)) {
          throwIfAborted(signal);
          await file.appendFile(piece);
          sizeBytes += piece.length;
        }
        // Hidden objects hold no keys, and a member has to read those that root writes. Some file systems have no modes.
        if (name.startsWith(".")) await Promise.allSettled([file.chmod(0o644)]);
        await file.sync();
      } finally {
        await file.close();
      }
      await renameDurably(part, join(this.directory, name));
      return sizeBytes;
    });
  }

  remove(name: string): Promise<void> {
    return rm(join(this.directory, name), { force: true });
  }

  close(): void {}
}
