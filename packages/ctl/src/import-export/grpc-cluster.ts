/** The cluster as import and export see it, over etcdctl's client. Each request has the whole `--command-timeout`. */

import { setTimeout as delay } from "node:timers/promises";
import type { KeyValue as WireKeyValue } from "@etcd-ts/api/mvccpb";
import { type CallOptions, compare, type EtcdClient, isEtcdError, op } from "@etcd-ts/client";
import type { Connected } from "../context.js";
import { type ByteText, toBytes } from "../transfer/bytes.js";
import type { Cluster, GuardedWrite, KeyValue, RangeQuery, RangeResult } from "../transfer/cluster.js";

/** A request that a rate limit refuses is repeated for about a minute. */
const rateLimitPauseMs = 250;
const rateLimitAttemptsMax = 240;

/** A page must arrive within the timeout, so it gets as many keys as would have made the previous one this large. */
const pageBytes = 4 * 1024 * 1024;
const firstPageKeys = 8;

export class GrpcCluster implements Cluster {
  readonly isLeaderless = false;
  /** The transaction that was sent last, unless it has succeeded. */
  unfinishedWrites: readonly GuardedWrite[] = [];
  /** It ends the wait for a rate limit. A write in flight is never cancelled, so that its outcome is known. */
  interruption: AbortSignal | undefined;
  readonly #client: EtcdClient;
  readonly #timed: CallOptions;
  #pageKeys = firstPageKeys;

  constructor({ client, timed }: Connected) {
    this.#client = client;
    this.#timed = timed;
  }

  /** It may return fewer keys than the limit, and then sets `more`. */
  async range({ start, end, limit: wanted, keysOnly = false, revision = 0 }: RangeQuery): Promise<RangeResult> {
    const limit = Math.min(wanted ?? this.#pageKeys, this.#pageKeys);
    const options = { ...this.#timed, rangeEnd: toBytes(end), limit, keysOnly, revision };
    const { kvs, more, count, header } = await this.#paced(() => this.#client.kv.get(toBytes(start), options));
    const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    if (bytes > 0) this.#pageKeys = Math.ceil((kvs.length * pageBytes) / bytes);
    return { kvs: kvs.map(readKeyValue), more, count, revision: header.revision };
  }

  async getAll(keys: readonly ByteText[]): Promise<readonly (KeyValue | undefined)[]> {
    const success = keys.map((key) => op.get(toBytes(key)));
    const { responses } = await this.#paced(() => this.#client.kv.txn({ success }, this.#timed));
    return responses.map(({ response }) =>
      response?.kind === "responseRange" ? response.value.kvs.map(readKeyValue)[0] : undefined,
    );
  }

  async putAll(writes: readonly GuardedWrite[]): Promise<boolean> {
    const txn = {
      compare: writes.map(({ key, modRevision }) => compare.modRevision(toBytes(key), "=", modRevision)),
      success: writes.map(({ key, value, lease }) =>
        value === undefined ? op.delete(toBytes(key)) : op.put(toBytes(key), toBytes(value), { lease: BigInt(lease) }),
      ),
    };
    this.unfinishedWrites = writes;
    const { succeeded } = await this.#paced(() => this.#client.kv.txn(txn, this.#timed));
    if (succeeded) this.unfinishedWrites = [];
    return succeeded;
  }

  async grantedTtl(id: string): Promise<number | undefined> {
    const { grantedTtl } = await this.#paced(() => this.#client.lease.timeToLive(BigInt(id), this.#timed));
    return grantedTtl > 0 ? grantedTtl : undefined;
  }

  async grantLease(ttlSeconds: number): Promise<string> {
    return String((await this.#paced(() => this.#client.lease.grant(ttlSeconds, this.#timed))).id);
  }

  async #paced<Response>(call: () => Promise<Response>): Promise<Response> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await call();
      } catch (error) {
        if (!isRateLimit(error) || attempt === rateLimitAttemptsMax || this.interruption?.aborted) throw error;
        await delay(rateLimitPauseMs);
      }
    }
  }
}

function isRateLimit(error: unknown): boolean {
  if (!isEtcdError(error) || error.quota === undefined || error.outcome !== "notDone") return false;
  return / per second; retry in \d+ ms$/.test(error.message);
}

function readKeyValue({ key, value, createRevision, modRevision, version, lease }: WireKeyValue): KeyValue {
  return { key: byteText(key), value: byteText(value), createRevision, modRevision, version, lease: String(lease) };
}

function byteText({ buffer, byteOffset, byteLength }: Uint8Array): ByteText {
  return Buffer.from(buffer, byteOffset, byteLength).toString("latin1");
}
