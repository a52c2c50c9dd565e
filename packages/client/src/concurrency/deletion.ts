/** Waiting for a key to be deleted, for locks, elections and announcements. */

import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { bounded } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { isCompactedError } from "../errors.js";
import { HistoryChangedError } from "../history-check.js";
import type { Bytes } from "../keys.js";

const interruptedMs = 50;
/** A member that is behind the read is usually just lagging, and its watch still works, so there is no hurry. */
const behindMs = 1_000;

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
  return bounded(client.clock, { signal: outer }, async (bounds) => {
    const { signal } = bounds;
    try {
      return await new Promise<"deleted" | "unknown">((resolve, reject) => {
        // When the wait is over sooner, the watchers report why.
        const readAgainAfter = (delayMs: number): void =>
          void client
            .sleep(delayMs * (1 + client.clock.random()), signal)
            .then(() => signal.aborted || resolve("unknown"));
        let isInterrupted = false;
        // Each failed attempt to resume reports again, and each timer would add a listener to the signal.
        const onInterrupted = (): void => {
          if (!isInterrupted) readAgainAfter(interruptedMs);
          isInterrupted = true;
        };
        const onError = (error: unknown): void => {
          if (isCompactedError(error) || error instanceof HistoryChangedError) resolve("unknown");
          else reject(error);
        };
        const options = { signal, metadata, requireLeader, onInterrupted, filter: "noPut" } as const;
        for (const key of keys) {
          const watcher = client.watch(key, { ...options, startRevision: after.revision + 1 });
          watcher.created.then(({ revision, clusterId }) => {
            // Go's grpc-proxy may leave the cluster's ID out.
            if (revision < after.revision || (clusterId !== 0n && clusterId !== after.clusterId))
              readAgainAfter(behindMs);
          }, onError);
          watcher
            .events()
            .next()
            .then(({ done }) => resolve(done === true ? "unknown" : "deleted"), onError);
        }
      });
    } finally {
      bounds.end();
    }
  });
}
