/**
 * Gives every call on a store a time limit. A call on a file system that hangs cannot be cancelled, so it is abandoned.
 * S3Store needs no wrapper, because it limits each of its requests.
 */

import type { CancelSignal } from "@etcd-ts/client";
import type { DirectoryStore } from "./directory-store.js";
import type { ObjectStore, StoredObject } from "./object-store.js";
import { withTimeLimit } from "./time-limit.js";

/** The sync at the end of an upload may have all of the file left to write. */
const syncedBytesPerMsMin = 1000;
const cleanUpMs = 1000;
/** One step, such as finishing an upload, is up to eight system calls, each of which may take seconds on a slow mount. */
const stepFactor = 4;

export class LimitedStore implements ObjectStore {
  readonly location: string;
  readonly directory: string | undefined;
  readonly #store: DirectoryStore;
  readonly #limitMs: number;

  /** A call fails when it makes no progress for four times `timeoutMs`, as a request to S3 does. */
  constructor(store: DirectoryStore, timeoutMs: number) {
    this.location = store.location;
    this.directory = store.directory;
    this.#store = store;
    this.#limitMs = stepFactor * timeoutMs;
  }

  list(signal?: CancelSignal): Promise<readonly StoredObject[]> {
    return this.#limited("list", signal, (limited, allow) => this.#store.list(limited, () => allow(this.#limitMs)));
  }

  async *get(name: string, signal?: CancelSignal): AsyncGenerator<Uint8Array> {
    const pieces = this.#store.get(name, signal)[Symbol.asyncIterator]();
    try {
      for (;;) {
        const piece = await this.#limited(`read ${name} in`, signal, () => pieces.next());
        if (piece.done === true) return;
        yield piece.value;
      }
    } finally {
      // This would wait for a read that hangs.
      void Promise.allSettled([pieces.return(undefined)]);
    }
  }

  put(name: string, content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, signal?: CancelSignal): Promise<number> {
    const limitMs = this.#limitMs;
    async function* watched(limited: AbortSignal, allow: (ms: number) => void): AsyncGenerator<Uint8Array> {
      let sizeBytes = 0;
      // The time that it takes to compress and encrypt a piece is not the store's.
      allow(Number.POSITIVE_INFINITY);
      try {
        for await (const piece of content) {
          sizeBytes += piece.length;
          allow(limitMs);
          yield piece;
          allow(Number.POSITIVE_INFINITY);
        }
      } finally {
        allow(limitMs + sizeBytes / syncedBytesPerMsMin);
      }
      limited.throwIfAborted();
    }
    return this.#limited(`write ${name} in`, signal, (limited, allow) =>
      this.#store.put(name, watched(limited, allow), limited),
    );
  }

  remove(name: string, signal?: CancelSignal): Promise<void> {
    return this.#limited(`remove ${name} in`, signal, () => this.#store.remove(name));
  }

  close(): void {
    this.#store.close();
  }

  #limited<Result>(
    action: string,
    signal: CancelSignal | undefined,
    call: (signal: AbortSignal, allow: (ms: number) => void) => Promise<Result>,
  ): Promise<Result> {
    const limitMs = this.#limitMs;
    const message = `cannot ${action} ${this.location}: no response within ${Math.round(limitMs / 1000)} s`;
    return withTimeLimit(
      { limitMs, message, signal },
      (limited, allow) =>
        new Promise((resolve, reject) => {
          // A store that responds gets a moment to remove its unfinished file.
          let timer: NodeJS.Timeout | undefined;
          limited.addEventListener("abort", () => {
            timer = setTimeout(reject, cleanUpMs);
          });
          void call(limited, allow)
            .then(resolve, reject)
            .finally(() => clearTimeout(timer));
        }),
    );
  }
}
