/** The past changes of one key, replayed by a watch. */

import { EtcdError, isEtcdError } from "@etcd-ts/api";
import { type Event, Event_EventType } from "@etcd-ts/api/mvccpb";
import { StatusCode } from "@etcd-ts/grpc";
import type { EtcdClient } from "../client.js";
import { isCompactedError } from "../errors.js";
import type { Timer } from "../transport.js";
import type { LoopCall } from "../whole-call.js";

/** The interval of the progress requests that show when the replay is complete. */
const progressMs = 50;
/** Gives replays a stream of their own: a progress response goes to every watch on its stream. */
const ownStream = ["etcd-ts-watch", "history"] as const;

/**
 * The events of a key, oldest first, up to the revision at which this begins. After a compaction the first is the put of the
 * value that the key had then. Throws `CompactedError` only when a compaction overtakes a replay that has yielded events.
 */
export async function* keyHistory(
  client: EtcdClient,
  key: string,
  call: LoopCall,
): AsyncGenerator<Event, void, undefined> {
  for (let compacted = 0, hasYielded = false; ;) {
    try {
      const { header, kvs } = await client.kv.get(key, { ...call, keysOnly: true });
      const [oldest] = compacted === 0 ? [] : (await client.kv.get(key, { ...call, revision: compacted })).kvs;
      if (oldest !== undefined) {
        hasYielded = true;
        yield { type: Event_EventType.PUT, kv: oldest, prevKv: undefined };
      }
      const revisions = {
        first: compacted + 1,
        last: kvs[0]?.modRevision ?? header.revision,
        endsWithEvent: kvs.length > 0,
      };
      for await (const event of replay(client, key, revisions, call)) {
        hasYielded = true;
        yield event;
      }
      return;
    } catch (error) {
      if (hasYielded || !isEtcdError(error) || error.reason !== "compacted") throw error;
      // A read's error does not say where the history begins; the next watch does.
      compacted = isCompactedError(error) ? error.compactRevision : 0;
    }
  }
}

/** The events of the revisions `first` to `last`, both included. Without an event at `last`, only progress shows the end. */
async function* replay(
  client: EtcdClient,
  key: string,
  { first, last, endsWithEvent }: { readonly first: number; readonly last: number; readonly endsWithEvent: boolean },
  call: LoopCall,
): AsyncGenerator<Event, void, undefined> {
  if (first > last) return;
  const metadata = [...(call.metadata ?? []), ownStream];
  const watcher = client.watch(key, { ...call, startRevision: first, prevKv: true, metadata });
  let timer: Timer | undefined;
  const askLater = (): void => {
    timer = client.clock.setTimer(progressMs, () => {
      if (watcher.ended) return;
      if (watcher.waiting === 0) watcher.requestProgress();
      askLater();
    });
  };
  askLater();
  try {
    await watcher.created;
    if (!endsWithEvent && !watcher.reportsProgress) {
      const message = "the history of an absent key needs progress requests, which this server or proxy ignores";
      throw new EtcdError({ code: StatusCode.unimplemented, message, unprocessed: true });
    }
    for await (const { header, events } of watcher) {
      yield* events.filter(({ kv }) => kv !== undefined && kv.modRevision <= last);
      if ((events.at(-1)?.kv?.modRevision ?? header.revision) >= last) return;
    }
  } finally {
    timer?.cancel();
    watcher.end();
  }
}
