/** What import and export need of a cluster. The console provides it over the JSON gateway, and etcdctl over gRPC. */

import { type ByteText, prefixEnd } from "./bytes.js";

/** Half open. An end of `\0` includes the last key; an empty one means the key `start` alone. */
export interface KeyRange {
  readonly start: ByteText;
  readonly end: ByteText;
}

/** Source: etcd server/lease/lessor.go, MaxLeaseTTL. */
export const ttlSecondsMax = 9_000_000_000;

export interface KeyValue {
  readonly key: ByteText;
  /** Empty when only keys were asked for. */
  readonly value: ByteText;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** "0" = none. */
  readonly lease: string;
}

export interface RangeQuery extends KeyRange {
  readonly limit?: number;
  readonly keysOnly?: boolean;
  /** Undefined = now. */
  readonly revision?: number | undefined;
}

export interface RangeResult {
  readonly kvs: readonly KeyValue[];
  /** There are more in the range than the limit let through. */
  readonly more: boolean;
  /** Keys in the whole range. */
  readonly count: number;
  readonly revision: number;
}

/** A put or a deletion that happens only if the key still has the revision. */
export interface GuardedWrite {
  readonly key: ByteText;
  /** Undefined deletes the key. */
  readonly value: ByteText | undefined;
  /** "0" = none. */
  readonly lease: string;
  /** 0 = there is no such key. */
  readonly modRevision: number;
}

/** Lease ids are decimal digits. */
export interface Cluster {
  /** The member has no leader, and so does not know the TTLs of leases. */
  readonly isLeaderless: boolean;
  range(query: RangeQuery, signal: AbortSignal): Promise<RangeResult>;
  /** Reads the keys in one transaction. */
  getAll(keys: readonly ByteText[], signal: AbortSignal): Promise<readonly (KeyValue | undefined)[]>;
  /** Makes all writes in one transaction. Returns false, and makes none, if one of the keys has changed. */
  putAll(writes: readonly GuardedWrite[]): Promise<boolean>;
  /** Undefined when the lease does not exist. */
  grantedTtl(id: string, signal: AbortSignal): Promise<number | undefined>;
  grantLease(ttlSeconds: number): Promise<string>;
}

/** All keys that begin so. */
export function prefixRange(prefix: ByteText): KeyRange {
  return { start: prefix === "" ? "\0" : prefix, end: prefixEnd(prefix) };
}
