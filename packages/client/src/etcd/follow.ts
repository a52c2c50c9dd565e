/** The state of a range, kept up to date. */

import { isEtcdError } from "@etcd-ts/api";
import { Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import { Bounds } from "../bounds.js";
import type { EtcdClient } from "../client.js";
import { HistoryChangedError } from "../history-check.js";
import { backOff, isTemporary, throwIfOver } from "../persist.js";
import type { LoopCall } from "../whole-call.js";
import { type Entries, pairsPutBy } from "./entries.js";
import { nameOf } from "./key-name.js";
import { persistentPages, responseBatches } from "./reads.js";

/** The values of a keyspace by key, as they were at a revision. */
export interface FollowedState<V> {
  readonly values: ReadonlyMap<string, V>;
  /** Includes every change up to this revision: `watch` can continue from the next. */
  readonly revision: number;
}

/** Makes a value of a pair; undefined leaves the key out. `last` is what the key had before, unless it was deleted since. */
export type ReadPair<V> = (kv: KeyValue, last: { readonly value: V } | undefined) => { readonly value: V } | undefined;

/** Describes the keys that are followed. */
interface Followed<V> {
  /** The keys are named without it. */
  readonly prefix: string;
  /** Only the keys whose names start with this are followed. */
  readonly part?: string | undefined;
  readonly read: ReadPair<V>;
  /** It is awaited before `read` gets the pairs. */
  readonly prepare?: Entries<unknown>["prepare"];
}

/** A key as it was last seen. */
interface Seen<V> {
  readonly value: V;
  readonly createRevision: number;
}

/**
 * What is under a prefix, by the keys without it: now, and after each change. Changes that happen while the consumer is busy are
 * shown together.
 *
 * Each state is one read and the events of one unbroken stream. When the stream breaks, the range is read again instead of
 * resuming the watch: a cluster that was restored meanwhile can have the same ID and a higher revision.
 */
export async function* followPrefix<V>(
  client: EtcdClient,
  followed: Followed<V>,
  { signal, metadata }: LoopCall,
): AsyncGenerator<FollowedState<V>, void, undefined> {
  const seen = new Map<string, Seen<V>>();
  for (let failures = 0; ; failures++) {
    const round = new Bounds(client.clock, { signal });
    try {
      for await (const state of followStream(client, { ...followed, seen, metadata }, round)) {
        failures = 0;
        yield state;
      }
    } catch (error) {
      throwIfOver(client, signal);
      if (!round.signal.aborted && !isTemporary(error) && !needsNewRead(error)) throw error;
    } finally {
      round.end();
      round.close();
    }
    await backOff(client, failures, signal);
  }
}

export async function* valuesOf<V>(
  states: AsyncIterable<FollowedState<V>>,
): AsyncGenerator<ReadonlyMap<string, V>, void, undefined> {
  for await (const { values } of states) yield values;
}

export function needsNewRead(error: unknown): boolean {
  if (error instanceof HistoryChangedError) return true;
  return isEtcdError(error) && (error.reason === "compacted" || error.reason === "futureRev");
}

/** `seen` outlasts the stream. */
async function* followStream<V>(
  client: EtcdClient,
  {
    prefix,
    part = "",
    read,
    prepare,
    seen,
    metadata,
  }: Followed<V> & Pick<LoopCall, "metadata"> & { readonly seen: Map<string, Seen<V>> },
  round: Bounds,
): AsyncGenerator<FollowedState<V>, void, undefined> {
  const range = { prefix: true, signal: round.signal, metadata };
  const values = new Map<string, V>();
  const apply = (kv: KeyValue, { isDeleted }: { readonly isDeleted: boolean }): void => {
    const { createRevision } = kv;
    const name = nameOf(kv.key, prefix);
    const last = seen.get(name);
    const result = isDeleted ? undefined : read(kv, last?.createRevision === createRevision ? last : undefined);
    if (result === undefined) {
      values.delete(name);
      seen.delete(name);
    } else {
      values.set(name, result.value);
      seen.set(name, { value: result.value, createRevision });
    }
  };
  // The watch comes first, so that a restore during or after the read breaks its stream.
  const watcher = client.watch(prefix + part, { ...range, onInterrupted: (error) => round.end(error) });
  const created = await watcher.created;
  let revision = 0;
  for await (const { header, kvs } of persistentPages(client, prefix + part, range)) {
    if (header.clusterId !== created.clusterId || header.revision < created.revision) return;
    if (revision === 0) revision = header.revision;
    await prepare?.(kvs, range);
    for (const kv of kvs) apply(kv, { isDeleted: false });
  }
  for (const name of seen.keys()) if (!values.has(name)) seen.delete(name);
  yield { values: new Map(values), revision };
  let [shown, latest] = [revision, revision];
  for await (const batch of responseBatches(watcher)) {
    const events = batch.flatMap((response) => response.events);
    await prepare?.(pairsPutBy(events), range);
    for (const { type, kv } of events) {
      if (kv === undefined || kv.modRevision <= revision) continue;
      apply(kv, { isDeleted: type === Event_EventType.DELETE });
      latest = kv.modRevision;
    }
    if (latest === shown || watcher.waiting > 0) continue;
    shown = latest;
    yield { values: new Map(values), revision: shown };
  }
}
