/**
 * A mirror that can serve as a standby: it resumes from a checkpoint, removes what the source does not have, and carries
 * leases. It never follows a source that was restored or replaced, because the mirror may then be the only good copy.
 */

import { compareBytes, equalBytes, isEtcdError } from "@etcd-ts/api";
import { Event_EventType } from "@etcd-ts/api/mvccpb";
import { type EtcdClient, type KeyValue, toText } from "@etcd-ts/client";
import type { Checkpoint } from "./checkpoint.js";
import { CheckpointMovedError, Destination, type Write } from "./destination.js";
import { checkFirstCopy, pairsOf } from "./first-copy.js";
import { LeaseLostError, MirroredLeases } from "./leases.js";
import { digestOf, outageCodes, retryMs, type Source } from "./source.js";

/** Writes that a full copy collects before it sends them. */
const pendingWritesMax = 1000;

export interface MirrorOptions {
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
  readonly #source: Source;
  readonly #destination: Destination;
  readonly #options: MirrorOptions;
  /** The changes since the checkpoint have been compacted. */
  #needsFullCopy = false;

  constructor(source: Source, destination: EtcdClient, options: MirrorOptions) {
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
      const leases = carriesLeases ? new MirroredLeases(this.#source.client, this.#destination.client) : undefined;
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
      await this.#source.client.sleep(retryMs, signal);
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
    const { startRevision, checkpointKey, prunes, destinationPrefix } = this.#options;
    const prefixes = { prefix: toText(this.#source.prefix), destinationPrefix: toText(destinationPrefix) };
    const stored = await this.#destination.readCheckpoint();
    if (stored !== undefined) refuseOtherPrefixes(stored, prefixes);
    const state = await this.#source.check(stored);
    const current = { ...prefixes, ...state.progress };
    await this.#refuseLoop(current.source);
    const revision = stored?.revision ?? Math.max(0, startRevision - 1);
    let checkpoint: Checkpoint = { ...current, revision, lastPut: stored?.lastPut };
    if (this.#needsFullCopy || revision === 0) {
      if (stored !== undefined && !prunes)
        this.#options.warn("copying all keys again; only --prune removes those deleted meanwhile");
      if (stored === undefined && checkpointKey === undefined)
        await checkFirstCopy(this.#source, state, { destination: this.#destination.client, destinationPrefix, prunes });
      await this.#destination.write([], { ...checkpoint, revision: 0 }, attempt);
      this.#needsFullCopy = false;
      checkpoint = { ...current, lastPut: await this.#copy(current.revision, "all", attempt) };
      await this.#destination.write([], checkpoint, attempt);
    } else if (attempt.leases !== undefined) {
      // Their leases may have ended at the destination while nobody renewed them.
      await this.#copy(checkpoint.revision, "leased", attempt);
    }
    await this.#copyChanges(checkpoint, attempt);
  }

  /** Throws when the mirror would feed on itself. */
  async #refuseLoop(sourceId: string): Promise<void> {
    const { prefix } = this.#source;
    const { destinationPrefix, checkpointKey, carriesLeases } = this.#options;
    const first = { prefix: true, keysOnly: true, limit: 1 };
    if ((await this.#destination.client.kv.get(destinationPrefix, first)).header.clusterId.toString(16) === sourceId) {
      if (carriesLeases) throw new Error("--leases needs a destination other than the source cluster");
      const overlaps = startsWith(prefix, destinationPrefix) || startsWith(destinationPrefix, prefix);
      if (overlaps || (checkpointKey !== undefined && startsWith(checkpointKey, prefix))) {
        throw new Error(
          "within one cluster, the destination prefix and the checkpoint key must lie outside the mirrored prefix",
        );
      }
    }
  }

  /** Walks both ranges in key order and writes what differs. Returns the digest of the source's newest put. */
  async #copy(revision: number, keys: "all" | "leased", attempt: Attempt): Promise<Checkpoint["lastPut"]> {
    const { prefix } = this.#source;
    const { destinationPrefix, onCopied } = this.#options;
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
      for await (const page of this.#source.client.kv.pages(prefix, { prefix: true, revision, signal })) {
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
    const { prefix } = this.#source;
    const { onCopied } = this.#options;
    // A compaction at exactly the first revision removes its deletions, and some servers still accept the watch.
    await this.#source.client.kv.get(prefix, { prefix: true, countOnly: true, revision: start.revision });
    for await (const { changes, progress } of this.#source.changes(start, attempt.signal)) {
      const writes = changes.map(({ type, kv }) =>
        type === Event_EventType.PUT ? this.#putOf(kv) : { key: this.#rename(kv.key) },
      );
      await this.#destination.write(writes, { ...start, ...progress }, attempt);
      onCopied(writes.length);
    }
  }

  #putOf({ key, value, lease }: KeyValue): Required<Write> {
    return { key: this.#rename(key), value, lease: this.#options.carriesLeases ? lease : 0n };
  }

  #rename(key: Uint8Array): Uint8Array {
    return Buffer.concat([this.#options.destinationPrefix, key.subarray(this.#source.prefix.length)]);
  }
}

function refuseOtherPrefixes(stored: Checkpoint, given: Pick<Checkpoint, "destinationPrefix" | "prefix">): void {
  if (stored.prefix === given.prefix && stored.destinationPrefix === given.destinationPrefix) return;
  const found = `it is of a mirror from prefix ${JSON.stringify(stored.prefix)} to ${JSON.stringify(stored.destinationPrefix)}`;
  throw new Error(`cannot resume from the checkpoint: ${found}; choose another checkpoint key, or delete this one`);
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return equalBytes(key.subarray(0, prefix.length), prefix);
}
