/**
 * Locks and elections. A client that wants one puts a key below its name, named after the client's lease. The oldest key
 * below the name holds it, and the others wait in the order of their creation.
 *
 * Source: etcd client/v3/concurrency/mutex.go, election.go.
 */

import { mapConcurrently } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import { formatId } from "../basics/format.js";
import type { KeyRange } from "../basics/ranges.js";
import { type Api, type KeyValue, prefixRange } from "../gateway/api.js";
import { Code, isCode } from "../gateway/gateway.js";

export interface Lock {
  readonly name: ByteText;
  /** The holder, then the first waiters. */
  readonly queue: readonly KeyValue[];
  /** Holder and waiters, including those that are not in `queue`. */
  readonly count: number;
}

const queueMax = 11;
/** Up to so many keys, all keys are searched for locks. */
const searchedKeysMax = 10_000;

/** The name of the lock that a key is queued for, if the key is named after one of the leases (in hexadecimal). */
export function lockNameOf(key: ByteText, leases: ReadonlySet<string>): ByteText | undefined {
  const slash = key.lastIndexOf("/");
  return slash > 0 && leases.has(key.slice(slash + 1)) ? key.slice(0, slash) : undefined;
}

/** All keys of the ranges; undefined when there are too many to read at every refresh. */
export async function searchableKeys(
  api: Api,
  ranges: readonly KeyRange[],
  signal: AbortSignal,
): Promise<readonly ByteText[] | undefined> {
  if ((await api.count(ranges, undefined, signal)) > searchedKeysMax) return undefined;
  const query = { keysOnly: true, limit: 2 * searchedKeysMax };
  const pages = await mapConcurrently(ranges, (range) => api.range({ ...range, ...query }, signal));
  return pages.flatMap(({ kvs }) => kvs.map(({ key }) => key));
}

/** The names of the locks that the keys may be queued for, sorted. */
export function lockNames(keys: readonly ByteText[], leaseIds: readonly string[]): readonly ByteText[] {
  const leases = new Set(leaseIds.map(formatId));
  return [...new Set(keys.flatMap((key) => lockNameOf(key, leases) ?? []))].sort();
}

/**
 * Asks the cluster for the oldest keys below the name, as the lock's own clients do. Undefined if the lock is free, or if
 * the user may not read all of its keys, since the holder could be among the others.
 */
export async function readLock(api: Api, name: ByteText, signal: AbortSignal): Promise<Lock | undefined> {
  const { start, end } = prefixRange(`${name}/`);
  const order = { sort_target: "CREATE", sort_order: "ASCEND", limit: queueMax };
  try {
    const { kvs, count } = await api.rawRange({ key: btoa(start), range_end: btoa(end), ...order }, signal);
    // A key such as `pods/1` can match the ID of a lease to which it is not attached.
    return kvs.some(({ key, lease }) => lease !== "0" && key.endsWith(`/${formatId(lease)}`))
      ? { name, queue: kvs, count }
      : undefined;
  } catch (error) {
    if (isCode(error, Code.permissionDenied)) return undefined;
    throw error;
  }
}
