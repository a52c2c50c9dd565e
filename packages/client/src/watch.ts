/** Watches. Source: etcd client/v3/watch.go. */

import { WatchCreateRequest_FilterType } from "@etcd-ts/api/etcdserverpb";
import type { MetadataEntries } from "@etcd-ts/grpc";
import type { Caller } from "./caller.js";
import { explainDenial } from "./denial.js";
import { abortReason, closedError } from "./errors.js";
import { type Bytes, type RangeOptions, wireRange } from "./keys.js";
import { requestRules } from "./ops.js";
import { checkOptions, type Rules } from "./options.js";
import type { CancelSignal } from "./transport.js";
import { WatchStream } from "./watch-stream.js";
import { Watcher } from "./watcher.js";

export interface WatchOptions extends RangeOptions {
  /** The first revision whose events are wanted; 0 means from now on. */
  readonly startRevision?: number | undefined;
  /** Events carry the pair as it was before. */
  readonly prevKv?: boolean | undefined;
  /** While nothing happens, an occasional response without events reports the watch's progress. */
  readonly progressNotify?: boolean | undefined;
  /** Leaves out events. */
  readonly filter?: "noPut" | "noDelete" | undefined;
  /**
   * The server ends the stream when its member has no leader, and the watch continues at another one. Default true: a
   * watch on a cut-off member would otherwise be silent.
   */
  readonly requireLeader?: boolean | undefined;
  /** Called when the stream breaks or cannot be opened. The watch resumes by itself. */
  readonly onInterrupted?: ((error: unknown) => void) | undefined;
  /** Ends the watch: the loop throws the signal's `reason`. Leaving the loop ends it too. */
  readonly signal?: CancelSignal | undefined;
  /** Further metadata; watches with different metadata are on different streams. */
  readonly metadata?: MetadataEntries | undefined;
  /** @internal No other watch can then hold up its progress responses, or gets them. */
  readonly hasOwnStream?: boolean | undefined;
  /** @internal The client's later writes wait until the watch is registered. */
  readonly precedesWrites?: boolean | undefined;
}

const watchRules: Rules = { ...requestRules, fromRevision: 'use "startRevision"' };

export class WatchClient {
  readonly #caller: Caller;
  readonly #streams: Map<string | symbol, WatchStream> = new Map();
  readonly #setBusy = (isBusy: boolean): void => this.#caller.setBusy(isBusy);

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /**
   * Watches a key, or with a range option many. Iterating throws `CompactedError` when revisions that are still wanted
   * are gone, `HistoryChangedError` when the cluster was restored or replaced, and the server's error when it refuses. After
   * anything else the watch resumes.
   */
  watch(key: Bytes, given: WatchOptions = {}): Watcher {
    const options = checkOptions("watch", given, watchRules);
    const { startRevision, prevKv, progressNotify, filter, signal } = options;
    const filters =
      filter === undefined
        ? []
        : [filter === "noPut" ? WatchCreateRequest_FilterType.NOPUT : WatchCreateRequest_FilterType.NODELETE];
    const name = options.hasOwnStream === true ? Symbol() : streamName(options);
    const stream = this.#stream(name, options);
    const request = { ...wireRange(key, options), startRevision, prevKv, progressNotify, filters };
    const onAbort = (): void => watcher.end(signal === undefined ? undefined : abortReason(signal));
    const watcher = new Watcher(request, {
      park: (parked) => stream.park(parked),
      resume: (resumed) => stream.resume(resumed),
      remove: (removed) => {
        signal?.removeEventListener("abort", onAbort);
        stream.remove(removed);
        // There is a stream for each set of metadata, and tokens change, so empty streams would pile up.
        if (stream.isEmpty && this.#streams.get(name) === stream) this.#streams.delete(name);
      },
      requestProgress: () => stream.requestProgress(),
      reportsProgress: () => stream.reportsProgress,
      explain: (error) => {
        const { identity } = this.#caller;
        return identity
          ? explainDenial(error, identity, { path: "Watch", request, metadata: options.metadata })
          : error;
      },
      setBusy: this.#setBusy,
      onInterrupted: (error) => options.onInterrupted?.(error),
    });
    if (this.#caller.closing.aborted) watcher.end(closedError());
    else if (signal?.aborted === true) onAbort();
    if (watcher.ended) return watcher;
    signal?.addEventListener("abort", onAbort);
    if (options.precedesWrites === true && !startRevision) this.#caller.newWatches.add(watcher.created);
    stream.add(watcher);
    return watcher;
  }

  /**
   * Requests a response without events for all watches, which reports their progress. None arrives while one of the
   * watches on the same stream is behind.
   */
  requestProgress(): void {
    for (const stream of this.#streams.values()) stream.requestProgress();
  }

  /** Ends all watches. */
  close(): void {
    for (const stream of this.#streams.values()) stream.endAll(closedError());
  }

  #stream(name: string | symbol, { requireLeader = true, metadata }: WatchOptions): WatchStream {
    let stream = this.#streams.get(name);
    if (stream === undefined) {
      stream = new WatchStream(this.#caller, { requireLeader, metadata });
      this.#streams.set(name, stream);
    }
    return stream;
  }
}

function streamName({ requireLeader = true, metadata }: WatchOptions): string {
  return JSON.stringify([requireLeader, metadata?.map(([key, value]) => [key, String(value)]) ?? []]);
}
