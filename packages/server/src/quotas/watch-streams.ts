/** The open watch streams by user, for the limit on watchers and the list of lagging ones. */

import { bytesFromLatin1 } from "@etcd-ts/api";
import type { LaggingWatcher } from "@etcd-ts/api/loadpb";
import type { Budget, Task, WatchStream } from "@etcd-ts/store";

export interface OpenStream {
  readonly stream: WatchStream;
  readonly user: string;
  readonly address: string;
  /** Its watchers that are included in the user's count. */
  counted: number;
}

const keyBytesMax = 256;

export class WatchStreams {
  readonly #streams = new Set<OpenStream>();
  readonly #watchers = new Map<string, number>();

  open(stream: WatchStream, user: string, address: string): OpenStream {
    const open = { stream, user, address, counted: 0 };
    this.#streams.add(open);
    return open;
  }

  /** Call this when the stream may have gained or lost watchers, or was closed. */
  update(open: OpenStream): void {
    const { stream, user, counted } = open;
    if (stream.isClosed) this.#streams.delete(open);
    open.counted = stream.isClosed ? 0 : stream.watcherCount;
    if (open.counted === counted) return;
    const total = this.watchersOf(user) + open.counted - counted;
    if (total === 0) this.#watchers.delete(user);
    else this.#watchers.set(user, total);
  }

  watchersOf(user: string): number {
    return this.#watchers.get(user) ?? 0;
  }

  /** The streams that are furthest behind `revision`, each with its slowest watcher. */
  *laggingTask(revision: number, limit: number, budget: Budget): Task<LaggingWatcher[]> {
    let found: LaggingWatcher[] = [];
    for (const { stream, user, address } of [...this.#streams]) {
      let slowest = { key: "", revisionsBehind: -1 };
      for (const { key, state, minRevision } of stream.watchers()) {
        const revisionsBehind = state === "synced" ? 0 : Math.max(0, revision + 1 - minRevision);
        if (revisionsBehind > slowest.revisionsBehind) slowest = { key, revisionsBehind };
        budget.left -= 0.1;
      }
      const { key, revisionsBehind } = slowest;
      const { queuedBytes } = stream;
      if (revisionsBehind > 0 || (revisionsBehind === 0 && queuedBytes > 0)) {
        found.push({ key: bytesFromLatin1(key.slice(0, keyBytesMax)), user, address, revisionsBehind, queuedBytes });
        if (found.length >= 2 * limit) found = worst(found, limit);
      }
      if (--budget.left <= 0) yield;
    }
    return worst(found, limit);
  }
}

function worst(watchers: LaggingWatcher[], limit: number): LaggingWatcher[] {
  return watchers
    .sort((a, b) => b.revisionsBehind - a.revisionsBehind || b.queuedBytes - a.queuedBytes)
    .slice(0, limit);
}
