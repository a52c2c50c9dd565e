/**
 * Notices that a cluster is no longer the one whose revisions a client has seen. After a restore from a snapshot the same
 * revision numbers are given to other writes, and a watch that simply resumed would mix the two histories.
 */

import { brand, EtcdError, equalBytes, isEtcdError, kv } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import type { Caller, CallOptions } from "./caller.js";

/** gRPC's FAILED_PRECONDITION. */
const failedPrecondition = 9;
/** A value's checksum covers this many bytes at each of its ends. */
const sampleBytes = 64;
const checkTimeoutMs = 5_000;

/** The cluster was restored from a snapshot or replaced: revisions seen before mean nothing now. Read the state again. */
export class HistoryChangedError extends EtcdError {
  static {
    brand(HistoryChangedError, "HistoryChangedError");
  }

  constructor(evidence: string) {
    super({
      code: failedPrecondition,
      message: `the cluster was restored or replaced: ${evidence}`,
      unprocessed: true,
    });
  }
}

/** Holds enough of an event to recognise it later, without keeping its value in memory. */
interface Fingerprint {
  readonly key: Uint8Array;
  readonly modRevision: number;
  /** It is undefined for a deletion. */
  readonly checksum: number | undefined;
}

/** What one watch has seen of the cluster's history. */
export class SeenHistory {
  #clusterId = 0n;
  #revision = 0;
  #lastPut: Fingerprint | undefined;
  /** The last event, if it was a deletion. */
  #lastDeletion: Fingerprint | undefined;

  get isEmpty(): boolean {
    return this.#revision === 0;
  }

  sawHeader({ clusterId, revision }: ResponseHeader): void {
    if (this.#clusterId === 0n) this.#clusterId = clusterId;
    if (revision > this.#revision) this.#revision = revision;
  }

  /** `events` are whole revisions, in order. */
  sawEvents(events: readonly Event[]): void {
    const last = events.at(-1);
    if (last?.kv === undefined) return;
    const isDeletion = last.type === Event_EventType.DELETE;
    this.#lastDeletion = isDeletion ? fingerprintOf(last.kv, undefined) : undefined;
    const put = isDeletion ? lastReadablePut(events) : last.kv;
    if (put !== undefined) this.#lastPut = fingerprintOf(put, checksumOf(put));
  }

  /** The error for a response from another cluster. A lower revision proves nothing here: the member may be lagging. */
  otherCluster({ clusterId }: ResponseHeader): HistoryChangedError | undefined {
    if (this.#clusterId === 0n || clusterId === 0n || clusterId === this.#clusterId) return undefined;
    return new HistoryChangedError(`its ID is ${clusterId.toString(16)}, and was ${this.#clusterId.toString(16)}`);
  }

  /**
   * Compares with linearizable reads. `key` is any key that the caller may read. Rejects with `HistoryChangedError`, or
   * with the error of a read.
   */
  async verify(caller: Caller, key: Uint8Array, metadata: CallOptions["metadata"]): Promise<void> {
    const options = { metadata, timeoutMs: checkTimeoutMs };
    let isVerified = false;
    for (const seen of [this.#lastPut, this.#lastDeletion]) {
      if (seen === undefined) continue;
      try {
        const request = { key: seen.key, revision: seen.modRevision };
        const { header, kvs } = await caller.unary(kv.range, request, { repeatable: true }, options);
        this.#verifyHeader(header);
        if (!matches(seen, kvs[0])) {
          throw new HistoryChangedError(`revision ${seen.modRevision} is another write than before`);
        }
        isVerified = true;
      } catch (error) {
        if (!isEtcdError(error) || (error.reason !== "compacted" && error.reason !== "futureRev")) throw error;
      }
    }
    if (isVerified) return;
    const { header } = await caller.unary(kv.range, { key, countOnly: true }, { repeatable: true }, options);
    this.#verifyHeader(header);
  }

  #verifyHeader(header: ResponseHeader): void {
    const error = this.otherCluster(header);
    if (error !== undefined) throw error;
    if (header.revision >= this.#revision) return;
    throw new HistoryChangedError(`its revision went back from ${this.#revision} to ${header.revision}`);
  }
}

function fingerprintOf({ key, modRevision }: KeyValue, checksum: number | undefined): Fingerprint {
  return { key: key.slice(), modRevision, checksum };
}

/** The last put, unless its own transaction deleted the key again, so that no read can show it. */
function lastReadablePut(events: readonly Event[]): KeyValue | undefined {
  const index = events.findLastIndex(({ type }) => type === Event_EventType.PUT);
  const put = events[index]?.kv;
  if (put === undefined) return undefined;
  const undoes = ({ kv: later }: Event): boolean =>
    later?.modRevision === put.modRevision && equalBytes(later.key, put.key);
  return events.slice(index + 1).some(undoes) ? undefined : put;
}

/** Whether a read of the key at the event's revision agrees with the event. */
function matches({ modRevision, checksum }: Fingerprint, found: KeyValue | undefined): boolean {
  // The transaction of a deletion may have put the key again.
  if (checksum === undefined) return found === undefined || found.modRevision === modRevision;
  return found?.modRevision === modRevision && checksumOf(found) === checksum;
}

/** FNV-1a over the version, the length and both ends of the value: the cost does not grow with the value. */
function checksumOf({ value, version }: KeyValue): number {
  let hash = Math.imul(Math.imul(0x811c9dc5 ^ version, 0x01000193) ^ value.length, 0x01000193);
  for (let i = 0; i < value.length; i++) {
    if (i === sampleBytes) i = Math.max(i, value.length - sampleBytes);
    hash = Math.imul(hash ^ (value[i] ?? 0), 0x01000193);
  }
  return hash;
}
