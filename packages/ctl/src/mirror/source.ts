/**
 * The source of a mirror, and whether it still has the history that the mirror has copied. After a restore, a recovery or a
 * forced start it may lack writes of which the destination has the only copy.
 *
 * Such a source may keep its cluster ID, raise its revision and compact, and then looks like one that the mirror has merely
 * fallen behind. But an entry of the Raft log makes at most one revision, so within one history the revision never rises by
 * more than the log's index. A restore begins a new log, and a recovery raises the revision by more than the index.
 */

import { createHash } from "node:crypto";
import { isEtcdError, limits } from "@etcd-ts/api";
import { type Event, Event_EventType } from "@etcd-ts/api/mvccpb";
import type { EtcdClient, KeyValue } from "@etcd-ts/client";

export const retryMs = 500;
/** gRPC's CANCELLED, DEADLINE_EXCEEDED and UNAVAILABLE, and ALREADY_EXISTS and ABORTED for a retry whose outcome no member knows. */
export const outageCodes: ReadonlySet<number> = new Set([1, 4, 14, 6, 10]);
/** Without a log index, such a rise counts as a restore. It is half of the bump that etcd's manual recommends. */
const unexplainedRiseMax = 500_000_000;

/** How far a mirror has come in the history of its source. */
export interface Progress {
  /** The source's cluster ID, in hexadecimal. */
  readonly source: string;
  /** The destination has the source's changes up to this revision; 0 = a full copy has begun and is not complete. */
  readonly revision: number;
  /** A recent put, by which a source that was restored and has passed `revision` again is recognised. */
  readonly lastPut?: PutDigest | undefined;
  /** When the source was last checked, it had at most this revision at this index. Release 1.5 did not record it. */
  readonly checked?: { readonly revision: number; readonly index?: number | undefined } | undefined;
}

export interface PutDigest {
  /** Base64. */
  readonly key: string;
  readonly revision: number;
  readonly sha256: string;
}

export interface SourceState {
  /** That of a mirror which is complete as of now. */
  readonly progress: Progress;
  /** A member had this revision at this index or before. It is undefined if the user may not ask for the status. */
  readonly log: { readonly revision: number; readonly index: number } | undefined;
}

export interface Change {
  readonly type: Event["type"];
  readonly kv: KeyValue;
}

/** The message says what was found. */
export class OtherHistoryError extends Error {
  override readonly name = "OtherHistoryError";
}

export function digestOf({ key, modRevision, value }: KeyValue): PutDigest {
  const sha256 = createHash("sha256").update(value).digest("hex");
  return { key: Buffer.from(key).toString("base64"), revision: modRevision, sha256 };
}

/** A revision up to which all writes precede the source's last restore or recovery. It is 0 if none can be seen. */
export function restoredRevisionOf({ log }: SourceState): number {
  if (log === undefined) return 0;
  // A jump by the clock sets the index to half of the revision.
  return Math.max(0, log.revision - log.index) * (log.index < limits.indexJumpMin ? 1 : 2);
}

export class Source {
  readonly client: EtcdClient;
  readonly prefix: Uint8Array;

  constructor(client: EtcdClient, prefix: Uint8Array) {
    this.client = client;
    this.prefix = prefix;
  }

  /** Rejects with `OtherHistoryError` unless the source continues the history of `copied`. */
  async check(copied: Progress | undefined): Promise<SourceState> {
    // A status is not linearizable, so it bounds the index of the read's revision only from one side.
    const before = await this.#status();
    const { clusterId, revision } = (await this.client.kv.get(this.prefix, { prefix: true, keysOnly: true, limit: 1 }))
      .header;
    const after = await this.#status();
    const state = {
      progress: { source: clusterId.toString(16), revision, checked: { revision, index: before?.raftAppliedIndex } },
      log: after && { revision: after.header.revision, index: after.raftIndex },
    };
    const finding = copied && (findingInNumbers(copied, state) ?? (await this.#findingInPut(copied.lastPut)));
    if (finding !== undefined) throw new OtherHistoryError(finding);
    return state;
  }

  /**
   * Gives the changes of each revision after `start`, and the progress that they make. It checks the source again whenever
   * the watch breaks or has long been idle, and then gives no changes. It waits through an outage of the source.
   */
  async *changes(
    start: Progress,
    signal?: AbortSignal,
  ): AsyncGenerator<{ readonly changes: readonly Change[]; readonly progress: Progress }, never> {
    for (let progress = start; ;) {
      try {
        for await (const { changes, revision } of this.#watch(progress.revision, signal)) {
          const put = changes.findLast(({ type }) => type === Event_EventType.PUT)?.kv;
          progress = { ...progress, revision, lastPut: put === undefined ? progress.lastPut : digestOf(put) };
          yield { changes, progress };
        }
      } catch (error) {
        if (isEtcdError(error) && error.reason === "compacted") await this.#checkWhenReachable(progress, signal);
        throw error;
      }
      progress = { ...progress, checked: (await this.#checkWhenReachable(progress, signal)).progress.checked };
      yield { changes: [], progress };
    }
  }

  /** It ends where the client's watch would resume by itself, perhaps in another history. */
  async *#watch(
    revision: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<{ readonly changes: readonly Change[]; readonly revision: number }> {
    const interrupted = new Error("the watch was interrupted");
    const watcher = this.client.watch(this.prefix, {
      ...{ prefix: true, startRevision: revision + 1, progressNotify: true, signal },
      onInterrupted: () => watcher.end(interrupted),
    });
    try {
      for await (const { events, header } of watcher) {
        // Other keys move the revision on, and the next watch must not begin below their compaction.
        if (events.length === 0) return yield { changes: [], revision: Math.max(revision, header.revision) };
        for (const changes of byRevision(events)) yield { changes, revision: (changes[0] as Change).kv.modRevision };
      }
    } catch (error) {
      if (error !== interrupted) throw error;
    }
  }

  async #checkWhenReachable(copied: Progress, signal: AbortSignal | undefined): Promise<SourceState> {
    for (;;) {
      await this.client.sleep(retryMs, signal);
      signal?.throwIfAborted();
      try {
        return await this.check(copied);
      } catch (error) {
        if (!isEtcdError(error) || !outageCodes.has(error.code)) throw error;
      }
    }
  }

  /** Some releases of Go etcd give it only to root, and a proxy may not pass it on. */
  async #status(): Promise<Awaited<ReturnType<EtcdClient["maintenance"]["status"]>> | undefined> {
    try {
      return await this.client.maintenance.status();
    } catch (error) {
      if (isEtcdError(error) && !outageCodes.has(error.code)) return undefined;
      throw error;
    }
  }

  async #findingInPut(put: PutDigest | undefined): Promise<string | undefined> {
    if (put === undefined) return undefined;
    const key = Buffer.from(put.key, "base64");
    const { kvs } = await this.client.kv.get(key, { revision: put.revision }).catch((error: unknown) => {
      if (isEtcdError(error) && error.reason === "compacted") return { kvs: undefined };
      throw error;
    });
    const [pair] = kvs ?? (await this.client.kv.get(key)).kvs;
    if (pair?.modRevision === put.revision && digestOf(pair).sha256 === put.sha256) return undefined;
    // After a compaction, the key may have been changed or deleted by a later write.
    if (kvs === undefined && (pair === undefined || pair.modRevision > put.revision)) return undefined;
    return `the source's revision ${put.revision} is another write than before, as after a restore`;
  }
}

function findingInNumbers(copied: Progress, { progress: now, log }: SourceState): string | undefined {
  if (copied.source !== now.source) return `the copy is of cluster ${copied.source}, and the source is ${now.source}`;
  const checked = copied.checked ?? { revision: copied.revision };
  const known = Math.max(copied.revision, checked.revision);
  if (known === 0) return undefined;
  if (known > now.revision)
    return `the source's revision went back from ${known} to ${now.revision}, as after a restore`;
  const rise = (log?.revision ?? 0) - checked.revision;
  const entries = (log?.index ?? 0) - (checked.index ?? 0);
  // If a restore has raised only the revision, the next jump raises the index by more than the revision.
  const outrunsLog = rise > 0 && (rise > entries || (checked.index !== undefined && entries >= limits.indexJumpMin));
  const explained = log === undefined || checked.index === undefined ? known : Math.max(known, log.revision);
  if (!outrunsLog && now.revision - explained < unexplainedRiseMax) return undefined;
  return `the source went from revision ${known} to ${now.revision} by a restore, a recovery or a forced start`;
}

/** In the order of the events. */
function byRevision(events: readonly Event[]): Iterable<readonly Change[]> {
  const revisions = new Map<number, Change[]>();
  for (const { type, kv } of events) {
    if (kv === undefined) continue;
    const changes = revisions.get(kv.modRevision) ?? [];
    changes.push({ type, kv });
    revisions.set(kv.modRevision, changes);
  }
  return revisions.values();
}
