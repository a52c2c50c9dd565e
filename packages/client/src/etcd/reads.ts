/** Reads of a keyspace that take several calls. Each sees one revision. */

import { isEtcdError } from "@etcd-ts/api";
import type { Event, KeyValue } from "@etcd-ts/api/mvccpb";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { readPairs } from "../concurrency/queue.js";
import { wireRange } from "../keys.js";
import { op } from "../ops.js";
import { backOff, isTemporary } from "../persist.js";
import type { WatchOptions } from "../watch.js";

/** Source: etcd's default of --max-txn-ops. */
const txnOpsMax = 128;

/** The pairs under a prefix by descending key, in pages of `limit`. */
export async function* descendingPages(
  client: EtcdClient,
  prefix: string,
  { limit, signal }: { readonly limit: number; readonly signal: AbortSignal },
): AsyncGenerator<{ readonly kvs: readonly KeyValue[] }, void, undefined> {
  const range = wireRange(prefix, { prefix: true });
  const sort = { by: "KEY", order: "DESCEND" } as const;
  for (let { rangeEnd } = range, revision = 0; ; ) {
    const page = await client.kv.get(range.key, { rangeEnd, sort, limit, revision, signal });
    revision ||= page.header.revision;
    yield page;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    rangeEnd = last.key;
  }
}

/** The pair of each key, or undefined. */
export async function readKeys(
  client: EtcdClient,
  keys: readonly string[],
  options: CallOptions & { readonly revision?: number | undefined },
): Promise<(KeyValue | undefined)[]> {
  const pairs: (KeyValue | undefined)[] = [];
  for (let { revision = 0 } = options, count = txnOpsMax; pairs.length < keys.length; ) {
    const reads = keys.slice(pairs.length, pairs.length + count).map((key) => op.get(key, { revision }));
    try {
      const response = await client.kv.txn({ success: reads }, options);
      revision ||= response.header.revision;
      pairs.push(...reads.map((_, index) => readPairs(response, index)[0]));
    } catch (error) {
      // The server's limit may be below the default.
      if (!isEtcdError(error) || error.reason !== "tooManyOps" || count === 1) throw error;
      count = Math.ceil(count / 2);
    }
  }
  return pairs;
}

/** Starts a watch at once, and starts it again where it stopped when the server refuses it for a while. */
export function watchEvents(
  client: EtcdClient,
  key: string,
  options: WatchOptions & { readonly signal: AbortSignal },
): AsyncIterable<Event> {
  let watcher = client.watch(key, options);
  return (async function* () {
    for (let failures = 0; ; failures++) {
      try {
        return yield* watcher.events();
      } catch (error) {
        if (!isTemporary(error)) throw error;
      }
      await backOff(client, failures, options.signal);
      watcher = client.watch(key, { ...options, startRevision: watcher.nextRevision });
    }
  })();
}
