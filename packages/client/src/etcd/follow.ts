/** The state of a range, kept up to date. */

import { isEtcdError } from "@etcd-ts/api";
import { Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import { Bounds } from "../bounds.js";
import type { EtcdClient } from "../client.js";
import { HistoryChangedError } from "../history-check.js";
import { toText } from "../keys.js";
import { backOff, throwIfOver } from "../persist.js";
import { isTransient } from "../retry.js";

/** Makes a value of a pair; undefined leaves the key out. */
export type ReadPair<V> = (kv: KeyValue) => { readonly value: V } | undefined;

/**
 * What is under a prefix, by the keys without it: now, and after each change. Changes that happen while the consumer is busy are
 * shown together.
 *
 * Each state is one read and the events of one unbroken stream. When the stream breaks, the range is read again instead of
 * resuming the watch: a cluster that was restored meanwhile can have the same ID and a higher revision.
 */
export async function* followPrefix<V>(
  client: EtcdClient,
  prefix: string,
  read: ReadPair<V>,
  signal: AbortSignal,
): AsyncGenerator<ReadonlyMap<string, V>, void, undefined> {
  for (let failures = 0; ; failures++) {
    const round = new Bounds(client.clock, { signal });
    try {
      for await (const state of followStream(client, prefix, read, round)) {
        failures = 0;
        yield state;
      }
    } catch (error) {
      throwIfOver(client, signal);
      if (!round.signal.aborted && !isTransient(error) && !needsNewRead(error)) throw error;
    } finally {
      round.end();
      round.close();
    }
    await backOff(client, failures, signal);
  }
}

function needsNewRead(error: unknown): boolean {
  if (error instanceof HistoryChangedError) return true;
  return isEtcdError(error) && (error.reason === "compacted" || error.reason === "futureRev");
}

async function* followStream<V>(
  client: EtcdClient,
  prefix: string,
  read: ReadPair<V>,
  round: Bounds,
): AsyncGenerator<ReadonlyMap<string, V>, void, undefined> {
  const { signal } = round;
  const state = new Map<string, V>();
  const apply = (kv: KeyValue, result: ReturnType<ReadPair<V>>): void => {
    const name = toText(kv.key).slice(prefix.length);
    if (result === undefined) state.delete(name);
    else state.set(name, result.value);
  };
  // The watch comes first, so that a restore during or after the read breaks its stream.
  const watcher = client.watch(prefix, { prefix: true, signal, onInterrupted: (error) => round.end(error) });
  const created = await watcher.created;
  let revision = 0;
  for await (const { header, kvs } of client.kv.responses(prefix, { prefix: true, signal })) {
    if (header.clusterId !== created.clusterId || header.revision < created.revision) return;
    if (revision === 0) revision = header.revision;
    for (const kv of kvs) apply(kv, read(kv));
  }
  yield new Map(state);
  let isChanged = false;
  for await (const { events } of watcher) {
    for (const { type, kv } of events) {
      if (kv === undefined || kv.modRevision <= revision) continue;
      apply(kv, type === Event_EventType.DELETE ? undefined : read(kv));
      isChanged = true;
    }
    if (!isChanged || watcher.waiting > 0) continue;
    isChanged = false;
    yield new Map(state);
  }
}
