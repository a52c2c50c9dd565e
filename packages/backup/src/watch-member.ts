/** The changes of the one member that is being backed up. */

import { type EtcdClient, isEtcdError, type Watcher, type WatchOptions } from "@etcd-ts/client";

/** Watches all keys. It ends when the member reports corrupt data, where the SDK would wait for another member. */
export function watchMember(client: EtcdClient, options: WatchOptions): Watcher {
  const onInterrupted = (error: unknown): void => {
    if (isEtcdError(error) && error.reason === "corrupt") watcher.end(error);
  };
  const watcher = client.watch("", { ...options, prefix: true, onInterrupted });
  return watcher;
}
