/** One watch stream from the proxy to a member. The SDK opens it with its first watch, and resumes it after a failure. */

import type { EtcdClient, Watcher } from "@etcd-ts/client";
import type { MetadataEntries } from "@etcd-ts/grpc";

/** What is watched. Subscribers who ask for the same in everything may be served by the same watch. */
export interface WatchedRange {
  readonly key: Uint8Array;
  /** As in a request: empty for one key, one zero byte for all keys from `key` on. */
  readonly rangeEnd: Uint8Array;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
  readonly filter: "noPut" | "noDelete" | undefined;
  /** Under whose name. */
  readonly metadata: MetadataEntries;
}

/** A member does not respond to a progress request while a watch of the stream is behind. */
const progressTimeoutMs = 250;
/** The SDK puts watches with different metadata on different streams. Members ignore this entry. */
const streamEntry = "proxy-watch-stream";

let streamCount = 0;

export class UpstreamStream {
  readonly #client: EtcdClient;
  readonly #name = String(++streamCount);
  readonly #watchers: Set<Watcher> = new Set();
  #lastProgress: Promise<unknown> = Promise.resolve();
  #nextProgress: Promise<number | undefined> | undefined;
  #onProgress: ((revision?: number) => void) | undefined;

  constructor(client: EtcdClient) {
    this.#client = client;
  }

  get isEmpty(): boolean {
    return this.#watchers.size === 0;
  }

  /** All ranges of a stream have the same metadata. */
  watch({ key, metadata, ...options }: WatchedRange, startRevision: number): Watcher {
    const named: MetadataEntries = [...metadata, [streamEntry, this.#name]];
    const watcher = this.#client.watch(key, { ...options, startRevision, metadata: named });
    this.#watchers.add(watcher);
    return watcher;
  }

  cancel(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    void watcher.return();
  }

  /**
   * Asks the member how far the watches are. Resolves with the revision when all of them have passed it on, and with
   * undefined when there is no response. One request is in flight at a time, so that nobody gets the response to a request
   * that is older than their own.
   */
  progress(): Promise<number | undefined> {
    if (this.#nextProgress === undefined) {
      this.#nextProgress = this.#lastProgress.then(() => this.#requestProgress());
      this.#lastProgress = this.#nextProgress;
    }
    return this.#nextProgress;
  }

  /** A watch has got the response to a progress request. */
  sawProgress(revision: number): void {
    this.#onProgress?.(revision);
  }

  #requestProgress(): Promise<number | undefined> {
    this.#nextProgress = undefined;
    const [watcher] = this.#watchers;
    if (watcher === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const done = (revision?: number): void => {
        clearTimeout(timer);
        this.#onProgress = undefined;
        // The other watches get the response in this event-loop iteration.
        setImmediate(resolve, revision);
      };
      const timer = setTimeout(done, progressTimeoutMs);
      this.#onProgress = done;
      watcher.requestProgress();
    });
  }
}
