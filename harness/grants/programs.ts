/** Random requests that read or write keys, each with the ranges that it must not be answered without reading. */

import { bytesFromLatin1, kv, lease, messageBytes, watch } from "@etcd-ts/api";
import type {
  CompareInit,
  DeleteRangeRequestInit,
  PutRequestInit,
  RangeRequestInit,
  RequestOpInit,
  TxnRequestInit,
} from "@etcd-ts/api/etcdserverpb";
import type { SeededRandom } from "../fuzz/random-messages.js";
import { allKeys, type KeyRange, randomRange, wireRange } from "./key-ranges.js";

export interface Program {
  readonly path: string;
  readonly request: Uint8Array;
  /** Whoever may not read all of these must be refused: even a comparison or a count tells of them. */
  readonly reads: readonly KeyRange[];
}

export const leaseIds: readonly bigint[] = [1n, 2n, 3n];
const nestingMax = 3;

export class Programs {
  readonly #random: SeededRandom;
  readonly #padding: string;
  #reads: KeyRange[] = [];

  /** `paddingBytes` are added to each value. */
  constructor(random: SeededRandom, paddingBytes: number) {
    this.#random = random;
    this.#padding = "x".repeat(paddingBytes);
  }

  /** `revision` is the store's, from which those that are asked for are drawn. */
  next(revision: number): Program {
    this.#reads = [];
    const random = this.#random;
    const kind = random.below(20);
    if (kind < 4) return this.#program(kv.range.path, messageBytes(kv.range.request, this.#range(revision)));
    if (kind < 5) {
      const { sortOrder, sortTarget, minModRevision, maxCreateRevision, ...request } = this.#range(revision);
      return this.#program(kv.rangeStream.path, messageBytes(kv.rangeStream.request, request));
    }
    if (kind < 9) return this.#program(kv.put.path, messageBytes(kv.put.request, this.#put()));
    if (kind < 10) return this.#program(kv.deleteRange.path, messageBytes(kv.deleteRange.request, this.#delete()));
    if (kind < 15) return this.#program(kv.txn.path, messageBytes(kv.txn.request, this.#txn(revision, 1)));
    if (kind < 18) return this.#program(watch.watch.path, this.#watch(revision));
    if (kind < 19) return this.#program(lease.leaseLeases.path, messageBytes(lease.leaseLeases.request, {}));
    const request = { id: random.pick(leaseIds), keys: !random.chance(4) };
    return this.#program(lease.leaseTimeToLive.path, messageBytes(lease.leaseTimeToLive.request, request));
  }

  #program(path: string, request: Uint8Array): Program {
    return { path, request, reads: this.#reads };
  }

  #reading(): ReturnType<typeof wireRange> {
    const range = randomRange(this.#random);
    this.#reads.push(range);
    return wireRange(range);
  }

  #range(revision: number): RangeRequestInit {
    const random = this.#random;
    return {
      ...this.#reading(),
      limit: random.chance(2) ? random.below(4) : 0,
      revision: this.#revision(revision),
      sortOrder: random.pick([0, 1, 2] as const),
      sortTarget: random.pick([0, 1, 2, 3, 4] as const),
      serializable: random.chance(2),
      keysOnly: random.chance(4),
      countOnly: random.chance(8),
      minModRevision: random.chance(8) ? this.#revision(revision) : 0,
      maxCreateRevision: random.chance(8) ? this.#revision(revision) : 0,
    };
  }

  #revision(current: number): number {
    return this.#random.chance(3) ? Math.max(0, current - this.#random.below(30)) : 0;
  }

  #put(): PutRequestInit {
    const random = this.#random;
    const key = random.pick(allKeys);
    const prevKv = random.chance(2);
    if (prevKv) this.#reads.push({ key, rangeEnd: "" });
    const ignoreValue = random.chance(8);
    return {
      key: bytesFromLatin1(key),
      value: bytesFromLatin1(ignoreValue ? "" : key + this.#padding),
      lease: random.chance(4) ? random.pick(leaseIds) : 0n,
      prevKv,
      ignoreValue,
    };
  }

  #delete(): DeleteRangeRequestInit {
    const range = randomRange(this.#random);
    const prevKv = this.#random.chance(2);
    if (prevKv) this.#reads.push(range);
    return { ...wireRange(range), prevKv };
  }

  #txn(revision: number, depth: number): TxnRequestInit {
    const random = this.#random;
    const ops = (): RequestOpInit[] => Array.from({ length: random.below(3) }, () => this.#operation(revision, depth));
    const compare = Array.from({ length: random.below(2) }, () => this.#compare(revision));
    return { compare, success: ops(), failure: ops() };
  }

  #operation(revision: number, depth: number): RequestOpInit {
    const kind = this.#random.below(depth < nestingMax ? 8 : 6);
    if (kind < 3) return { request: { kind: "requestRange", value: this.#range(revision) } };
    if (kind < 5) return { request: { kind: "requestPut", value: this.#put() } };
    if (kind < 6) return { request: { kind: "requestDeleteRange", value: this.#delete() } };
    return { request: { kind: "requestTxn", value: this.#txn(revision, depth + 1) } };
  }

  #compare(revision: number): CompareInit {
    const targetUnion = { kind: "modRevision", value: this.#revision(revision) } as const;
    return { ...this.#reading(), target: 2, result: this.#random.pick([0, 1, 2, 3] as const), targetUnion };
  }

  #watch(revision: number): Uint8Array {
    const random = this.#random;
    const value = {
      ...this.#reading(),
      startRevision: this.#revision(revision),
      prevKv: random.chance(2),
      fragment: random.chance(2),
      progressNotify: random.chance(4),
    };
    return messageBytes(watch.watch.request, { requestUnion: { kind: "createRequest", value } });
  }
}
