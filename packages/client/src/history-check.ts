/**
 * Notices that a cluster is no longer the one whose revisions a client has seen. After a restore from a snapshot the same
 * revision numbers are given to other writes, and a watch that simply resumed would mix the two histories.
 */

import { brand, EtcdError, isEtcdError, kv } from "@etcd-ts/api";
import type { ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { KeyValue } from "@etcd-ts/api/mvccpb";
import type { Caller, CallOptions } from "./caller.js";

/** gRPC's FAILED_PRECONDITION. */
const failedPrecondition = 9;
/** Bytes at each end of a value that its checksum covers. */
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

/** Enough of a put to recognise it later, without keeping its value in memory. */
interface Fingerprint {
  readonly key: Uint8Array;
  readonly modRevision: number;
  readonly checksum: number;
}

/** What one watch has seen of the cluster's history. */
export class SeenHistory {
  #clusterId = 0n;
  #revision = 0;
  #lastPut: Fingerprint | undefined;

  get isEmpty(): boolean {
    return this.#revision === 0;
  }

  sawHeader({ clusterId, revision }: ResponseHeader): void {
    if (this.#clusterId === 0n) this.#clusterId = clusterId;
    if (revision > this.#revision) this.#revision = revision;
  }

  sawPut(pair: KeyValue): void {
    this.#lastPut = { key: pair.key.slice(), modRevision: pair.modRevision, checksum: checksumOf(pair) };
  }

  /** The error for a response from another cluster. A lower revision proves nothing here: the member may be lagging. */
  otherCluster({ clusterId }: ResponseHeader): HistoryChangedError | undefined {
    if (this.#clusterId === 0n || clusterId === 0n || clusterId === this.#clusterId) return undefined;
    return new HistoryChangedError(`its ID is ${clusterId.toString(16)}, and was ${this.#clusterId.toString(16)}`);
  }

  /**
   * Compares with one linearizable read. `key` is any key that the caller may read. Rejects with `HistoryChangedError`, or
   * with the error of the read.
   */
  async verify(caller: Caller, key: Uint8Array, metadata: CallOptions["metadata"]): Promise<void> {
    const options = { metadata, timeoutMs: checkTimeoutMs };
    const put = this.#lastPut;
    if (put !== undefined) {
      try {
        const request = { key: put.key, revision: put.modRevision };
        const { header, kvs } = await caller.unary(kv.range, request, { repeatable: true }, options);
        this.#verifyHeader(header);
        if (kvs[0]?.modRevision === put.modRevision && checksumOf(kvs[0]) === put.checksum) return;
        throw new HistoryChangedError(`revision ${put.modRevision} is another write than before`);
      } catch (error) {
        if (!isEtcdError(error) || (error.reason !== "compacted" && error.reason !== "futureRev")) throw error;
      }
    }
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

/** FNV-1a over the version, the length and both ends of the value: the cost does not grow with the value. */
function checksumOf({ value, version }: KeyValue): number {
  let hash = Math.imul(Math.imul(0x811c9dc5 ^ version, 0x01000193) ^ value.length, 0x01000193);
  for (let i = 0; i < value.length; i++) {
    if (i === sampleBytes) i = Math.max(i, value.length - sampleBytes);
    hash = Math.imul(hash ^ (value[i] ?? 0), 0x01000193);
  }
  return hash;
}
