/** Waiting for a key to be deleted, for locks, elections and announcements. */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { bounded } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { isCompactedError } from "../errors.js";
import { HistoryChangedError } from "../history-check.js";
import type { Bytes } from "../keys.js";
import { backOff } from "../persist.js";
import type { Watcher } from "../watcher.js";

export interface DeletionOptions extends Pick<CallOptions, "signal" | "metadata"> {
  readonly requireLeader?: boolean;
}

/**
 * Resolves with "deleted" when one of the keys is deleted after the read whose header is `after`. Resolves with "unknown" when
 * a deletion may have been missed, because of a broken stream, a compaction or a restore: the caller must read again.
 */
export function waitForDeletion(
  client: EtcdClient,
  keys: readonly Bytes[],
  after: ResponseHeader,
  { signal: outer, metadata, requireLeader }: DeletionOptions,
): Promise<"deleted" | "unknown"> {
  return bounded(client.clock, { signal: outer }, async ({ signal }) => {
    const watchers: Watcher[] = [];
    try {
      return await new Promise<"deleted" | "unknown">((resolve, reject) => {
        const readAgainSoon = (): void => void backOff(client, 0, signal).then(() => resolve("unknown"), reject);
        const onError = (error: unknown): void => {
          if (isCompactedError(error) || error instanceof HistoryChangedError) resolve("unknown");
          else reject(error);
        };
        const options = { signal, metadata, requireLeader, onInterrupted: readAgainSoon, filter: "noPut" } as const;
        for (const key of keys) {
          const watcher = client.watch(key, { ...options, startRevision: after.revision + 1 });
          watchers.push(watcher);
          watcher.created.then(({ revision, clusterId }) => {
            if (revision < after.revision || clusterId !== after.clusterId) readAgainSoon();
          }, onError);
          watcher
            .events()
            .next()
            .then(({ done }) => resolve(done === true ? "unknown" : "deleted"), onError);
        }
      });
    } finally {
      for (const watcher of watchers) watcher.end();
    }
  });
}
