/** Reads of a keyspace that take several calls. Each sees one revision. */

import { isEtcdError } from "@etcd-ts/api";
import type { RangeResponse } from "@etcd-ts/api/etcdserverpb";
import { createKeyValue, type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import type { CallOptions, WithHeader } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { readPairs } from "../concurrency/queue.js";
import { toBytes } from "../keys.js";
import { type PageOptions, readPages } from "../kv.js";
import { op } from "../ops.js";
import { backOff, isTemporary, persistently } from "../persist.js";
import type { WatchOptions } from "../watch.js";
import type { Watcher, WatchResponse } from "../watcher.js";

/** Source: etcd's default of --max-txn-ops. */
const txnOpsMax = 128;

/** The pair of each key, or undefined. */
export async function readKeys(
  client: EtcdClient,
  keys: readonly string[],
  { revision = 0 }: { readonly revision?: number | undefined },
  call: CallOptions,
): Promise<(KeyValue | undefined)[]> {
  const pairs: (KeyValue | undefined)[] = [];
  for (let count = txnOpsMax; pairs.length < keys.length;) {
    const reads = keys.slice(pairs.length, pairs.length + count).map((key) => op.get(key, { revision }));
    try {
      const response = await client.kv.txn({ success: reads }, call);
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

/** The pages of a range. One that fails for a while is repeated alone, because a rate limit may never let all pass in a row. */
export function persistentPages(
  client: EtcdClient,
  key: string,
  options: PageOptions & CallOptions & { readonly signal: AbortSignal },
): AsyncGenerator<WithHeader<RangeResponse>, void, undefined> {
  return readPages(key, options, (start, page) =>
    persistently(client, options.signal, () => client.kv.get(start, page)),
  );
}

/** Each response with those that wait behind it, so that a schema's asynchronous checks of all can run at once. */
export async function* responseBatches(watcher: Watcher): AsyncGenerator<readonly WatchResponse[], void, undefined> {
  for await (const first of watcher) {
    const batch = [first];
    for (let left = watcher.waiting; left > 0; left--) {
      const next = await watcher.next();
      if (next.done !== true) batch.push(next.value);
    }
    yield batch;
  }
}

/**
 * A put for each key that exists, oldest first, and then the events that follow that read. For a single key that does not
 * exist, the first event is a deletion at the revision of the read.
 */
export async function* currentAndLaterEvents(
  client: EtcdClient,
  key: string,
  options: WatchOptions & { readonly signal: AbortSignal },
): AsyncGenerator<Event, void, undefined> {
  const { prefix, signal, metadata } = options;
  const read = async (): Promise<{ readonly pairs: KeyValue[]; readonly revision: number }> => {
    const state = { pairs: [] as KeyValue[], revision: 0 };
    for await (const { header, kvs } of persistentPages(client, key, { prefix, signal, metadata })) {
      state.revision ||= header.revision;
      state.pairs.push(...kvs);
    }
    return state;
  };
  const isCompacted = (error: unknown): boolean => isEtcdError(error) && error.reason === "compacted";
  const { pairs, revision } = await persistently(client, signal, read, isCompacted);
  // The watch starts before the first yield, so that a compaction cannot overtake a slow consumer.
  const later = watchEvents(client, key, { ...options, startRevision: revision + 1 });
  if (prefix !== true && pairs.length === 0) {
    const kv = { ...createKeyValue(), key: toBytes(key), modRevision: revision };
    yield { type: Event_EventType.DELETE, kv, prevKv: undefined };
  }
  pairs.sort((a, b) => a.modRevision - b.modRevision);
  for (const kv of pairs.splice(0)) yield { type: Event_EventType.PUT, kv, prevKv: undefined };
  yield* later;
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
