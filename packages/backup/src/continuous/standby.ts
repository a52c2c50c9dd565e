/**
 * Buffers a member's changes while it is not yet known where the store's history ends. It begins with the oldest revision that the
 * member has, so a compaction loses nothing while the store is absent. When the buffer is full, it starts again empty.
 */

import { type EtcdClient, isCompactedError } from "@etcd-ts/client";
import { BufferFullError, type BufferLimits, RecordBuffer } from "./record-buffer.js";

export class Standby {
  #buffer: RecordBuffer | undefined;
  #running: Promise<void> = Promise.resolve();

  /** Does nothing while it is running. Revisions up to `revision` are not needed. */
  start(client: EtcdClient, directory: string, limits: BufferLimits, revision = 1): void {
    if (this.#buffer === undefined) this.#running = this.#run(client, directory, limits, revision);
  }

  /** The buffer, if it has the revision or begins right after it. It stays the standby's. */
  holding(revision: number): RecordBuffer | undefined {
    const buffer = this.#buffer;
    return buffer !== undefined && buffer.after <= revision && revision <= buffer.revision ? buffer : undefined;
  }

  /** Ends the standby. Returns the running buffer as the caller's own, if it has all that follows the revision. */
  async take(revision: number): Promise<RecordBuffer | undefined> {
    const buffer = this.holding(revision);
    if (buffer === undefined) await this.close();
    this.#buffer = undefined;
    await buffer?.release(revision);
    return buffer;
  }

  async close(): Promise<void> {
    const buffer = this.#buffer;
    this.#buffer = undefined;
    if (buffer !== undefined) await Promise.all([buffer.close(), this.#running]);
  }

  async #run(client: EtcdClient, directory: string, limits: BufferLimits, revision: number): Promise<void> {
    for (let after: number | undefined = revision; after !== undefined;) {
      const [earlier, buffer]: [RecordBuffer | undefined, RecordBuffer] = [
        this.#buffer,
        new RecordBuffer(directory, after, limits),
      ];
      this.#buffer = buffer;
      buffer.start(client);
      // What cannot be removed now goes with the scratch directory.
      await Promise.allSettled([earlier?.close()]);
      const error = await buffer.ended();
      if (this.#buffer !== buffer) return;
      if (isCompactedError(error)) after = Math.max(error.compactRevision, buffer.revision + 1);
      else if (error instanceof BufferFullError) after = buffer.revision;
      else {
        after = undefined;
        this.#buffer = undefined;
        await Promise.allSettled([buffer.close()]);
      }
    }
  }
}
