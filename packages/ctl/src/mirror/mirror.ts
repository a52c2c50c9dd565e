/**
 * A mirror that can serve as a standby: it resumes from a checkpoint, removes what the source does not have, and carries
 * leases. It never follows a source that was restored or replaced, because the mirror may then be the only good copy.
 */

import { compareBytes, equalBytes, isEtcdError } from "@etcd-ts/api";
import { type Event, Event_EventType } from "@etcd-ts/api/mvccpb";
import { type EtcdClient, type KeyValue, toText } from "@etcd-ts/client";
import { type Checkpoint, digestOf, mismatchOf } from "./checkpoint.js";
import { CheckpointMovedError, Destination, type Write } from "./destination.js";
import { LeaseLostError, MirroredLeases } from "./leases.js";

const retryMs = 500;
/** Writes that a full copy collects before it sends them. */
const pendingWritesMax = 1000;
/** gRPC's CANCELLED, DEADLINE_EXCEEDED and UNAVAILABLE, and ALREADY_EXISTS and ABORTED for a retry whose outcome no member knows. */
const outageCodes: ReadonlySet<number> = new Set([1, 4, 14, 6, 10]);

export interface MirrorOptions {
  readonly prefix: Uint8Array;
  readonly destinationPrefix: Uint8Array;
  /** Operations in a transaction at the destination. */
  readonly opsMax: number;
  /** Without a checkpoint, the changes from this revision on are mirrored; up to 1 = a full copy comes first. */
  readonly startRevision: number;
  readonly checkpointKey: Uint8Array | undefined;
  readonly prunes: boolean;
  readonly carriesLeases: boolean;
  readonly onCopied: (keys: number) => void;
  readonly warn: (message: string) => void;
}

/** One attempt, from reading the checkpoint to the first error. */
interface Attempt {
  readonly leases: MirroredLeases | undefined;
  readonly signal: AbortSignal;
}

export class Mirror {
  readonly #source: EtcdClient;
  readonly #destination: Destination;
  readonly #options: MirrorOptions;
  /** The changes since the checkpoint have been compacted. */
  #needsFullCopy = false;

  constructor(source: EtcdClient, destination: EtcdClient, options: MirrorOptions) {
    this.#source = source;
    this.#destination = new Destination(destination, options.checkpointKey, options.opsMax);
    this.#options = options;
  }

  /** Mirrors until the signal is aborted. Rejects with what another attempt would not cure. */
  async run(signal: AbortSignal): Promise<void> {
    const { carriesLeases, warn } = this.#options;
    while (!signal.aborted) {
      const attempt = new AbortController();
      const stop = (): void => attempt.abort();
      signal.addEventListener("abort", stop);
      const leases = carriesLeases ? new MirroredLeases(this.#source, this.#destination.client) : undefined;
      leases?.renew(attempt.signal).catch((error: unknown) => attempt.abort(error));
      try {
        await this.#mirror({ leases, signal: attempt.signal });
      } catch (thrown) {
        if (signal.aborted) return;
        const error: unknown = attempt.signal.aborted ? attempt.signal.reason : thrown;
        if (!this.#recovers(error)) throw error;
        warn(`${error.message}; ${this.#needsFullCopy ? "comparing all keys" : "resuming"}`);
      } finally {
        stop();
        signal.removeEventListener("abort", stop);
      }
      await this.#source.sleep(retryMs, signal);
    }
  }

  #recovers(error: unknown): error is Error {
    const { prunes, checkpointKey } = this.#options;
    if (error instanceof CheckpointMovedError || error instanceof LeaseLostError) return true;
    if (!isEtcdError(error)) return false;
    if (error.reason === "compacted") {
      if (!prunes) throw new Error(`${error.message}: deletions may have been missed; use --prune to compare all keys`);
      this.#needsFullCopy = true;
      return true;
    }
    // Only the checkpoint's condition keeps a write whose outcome is unknown from being applied late.
    return error.reason === "leaseNotFound" || (checkpointKey !== undefined && outageCodes.has(error.code));
  }

  async #mirror(attempt: Attempt): Promise<void> {
    const { startRevision, checkpointKey } = this.#options;
    const stored = await this.#destination.readCheckpoint();
    const current = await this.#describeSource();
    const mismatch = stored === undefined ? undefined : await mismatchOf(this.#source, stored, current);
    if (mismatch !== undefined) {
      const advice =
        checkpointKey === undefined ? "" : "; to mirror this source all the same, delete the checkpoint key";
      throw new Error(`cannot resume from the checkpoint: ${mismatch}${advice}`);
    }
    let checkpoint = stored ?? { ...current, revision: Math.max(0, startRevision - 1) };
    if (this.#needsFullCopy || checkpoint.revision === 0) {
      if (stored !== undefined && !this.#options.prunes)
        this.#options.warn("copying all keys again; only --prune removes those deleted meanwhile");
      await this.#destination.write([], { ...current, revision: 0 }, attempt);
      this.#needsFullCopy = false;
      checkpoint = { ...current, lastPut: await this.#copy(current.revision, "all", attempt) };
      await this.#destination.write([], checkpoint, attempt);
    } else if (attempt.leases !== undefined) {
      // Their leases may have ended at the destination while nobody renewed them.
      await this.#copy(checkpoint.revision, "leased", attempt);
    }
    await this.#copyChanges(checkpoint, attempt);
  }

  /** The checkpoint of a mirror that is complete as of now. Throws when the mirror would feed on itself. */
  async #describeSource(): Promise<Checkpoint> {
    const { prefix, destinationPrefix, checkpointKey, carriesLeases } = this.#options;
    const first = { prefix: true, keysOnly: true, limit: 1 };
    const { header } = await this.#source.kv.get(prefix, first);
    if ((await this.#destination.client.kv.get(destinationPrefix, first)).header.clusterId === header.clusterId) {
      if (carriesLeases) throw new Error("--leases needs a destination other than the source cluster");
      const overlaps = startsWith(prefix, destinationPrefix) || startsWith(destinationPrefix, prefix);
      if (overlaps || (checkpointKey !== undefined && startsWith(checkpointKey, prefix))) {
        throw new Error(
          "within one cluster, the destination prefix and the checkpoint key must lie outside the mirrored prefix",
        );
      }
    }
    const source = header.clusterId.toString(16);
    return { source, prefix: toText(prefix), destinationPrefix: toText(destinationPrefix), revision: header.revision };
  }

  /** Walks both ranges in key order and writes what differs. Returns the digest of the source's newest put. */
  async #copy(revision: number, keys: "all" | "leased", attempt: Attempt): Promise<Checkpoint["lastPut"]> {
    const { prefix, destinationPrefix, onCopied } = this.#options;
    const { signal } = attempt;
    const prunes = this.#options.prunes && keys === "all";
    const pending: Write[] = [];
    const flush = async (): Promise<void> => {
      await this.#destination.write(pending, undefined, attempt);
      onCopied(pending.splice(0).length);
    };
    const existing = pairsOf(this.#destination.client.kv.pages(destinationPrefix, { prefix: true, signal }));
    let next = await existing.next();
    /** Passes the destination's keys before `key`, which the source does not have. */
    const passUntil = async (key: Uint8Array | undefined): Promise<void> => {
      for (
        ;
        next.done !== true && (key === undefined || compareBytes(next.value.key, key) < 0);
        next = await existing.next()
      ) {
        if (prunes && pending.push({ key: next.value.key }) >= pendingWritesMax) await flush();
      }
    };
    let newest: KeyValue | undefined;
    try {
      for await (const page of this.#source.kv.pages(prefix, { prefix: true, revision, signal })) {
        const wanted = page.filter(({ lease }) => keys === "all" || lease !== 0n);
        await attempt.leases?.ensure(wanted.map(({ lease }) => lease));
        for (const pair of wanted) {
          if (pair.modRevision > (newest?.modRevision ?? 0)) newest = pair;
          const write = this.#putOf(pair);
          await passUntil(write.key);
          const found = next.done !== true && equalBytes(next.value.key, write.key) ? next.value : undefined;
          if (found !== undefined) next = await existing.next();
          if (found?.lease !== write.lease || !equalBytes(found.value, pair.value)) pending.push(write);
        }
        await flush();
      }
      if (prunes) await passUntil(undefined);
      await flush();
    } finally {
      await existing.return();
    }
    return newest && digestOf(newest);
  }

  /** Applies each revision after the checkpoint, together with the new checkpoint. */
  async #copyChanges(start: Checkpoint, attempt: Attempt): Promise<void> {
    const { prefix, onCopied } = this.#options;
    const range = { prefix: true, startRevision: start.revision + 1, signal: attempt.signal };
    // A compaction at exactly the first revision removes its deletions, and some servers still accept the watch.
    await this.#source.kv.get(prefix, { prefix: true, countOnly: true, revision: start.revision });
    let checkpoint = start;
    const watcher = this.#source.watch(prefix, {
      ...range,
      // The next attempt verifies the source against the checkpoint before it goes on.
      onInterrupted: (error) => {
        if (this.#options.checkpointKey !== undefined) watcher.end(error);
      },
    });
    for await (const { events } of watcher) {
      for (const [revision, changes] of byRevision(events)) {
        const put = changes.findLast(({ type }) => type === Event_EventType.PUT)?.kv;
        checkpoint = { ...checkpoint, revision, lastPut: put === undefined ? checkpoint.lastPut : digestOf(put) };
        const writes = changes.map(({ type, kv }) =>
          type === Event_EventType.PUT ? this.#putOf(kv) : { key: this.#rename(kv.key) },
        );
        await this.#destination.write(writes, checkpoint, attempt);
        onCopied(writes.length);
      }
    }
  }

  #putOf({ key, value, lease }: KeyValue): Required<Write> {
    return { key: this.#rename(key), value, lease: this.#options.carriesLeases ? lease : 0n };
  }

  #rename(key: Uint8Array): Uint8Array {
    return Buffer.concat([this.#options.destinationPrefix, key.subarray(this.#options.prefix.length)]);
  }
}

interface Change {
  readonly type: Event["type"];
  readonly kv: KeyValue;
}

/** In the order of the events. */
function byRevision(events: readonly Event[]): ReadonlyMap<number, readonly Change[]> {
  const revisions = new Map<number, Change[]>();
  for (const { type, kv } of events) {
    if (kv === undefined) continue;
    const changes = revisions.get(kv.modRevision) ?? [];
    changes.push({ type, kv });
    revisions.set(kv.modRevision, changes);
  }
  return revisions;
}

async function* pairsOf(pages: AsyncIterable<readonly KeyValue[]>): AsyncGenerator<KeyValue, void, undefined> {
  for await (const page of pages) yield* page;
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return equalBytes(key.subarray(0, prefix.length), prefix);
}
