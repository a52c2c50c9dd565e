/** Leases with what hangs on them, and the locks and elections that are held with them. */

import { mapConcurrently } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import { formatId } from "../basics/format.js";
import { intersect, type KeyRange } from "../basics/ranges.js";
import { textPattern } from "../basics/text-pattern.js";
import { type Api, prefixRange, type WithHeader } from "../gateway/api.js";
import { Code, isCode } from "../gateway/gateway.js";
import { type Lock, lockNames, readLock, searchableKeys } from "./locks.js";

export interface Lease {
  /** Decimal digits. */
  readonly id: string;
  readonly secondsLeft: number;
  readonly secondsGranted: number;
  /** Undefined when the user may not read them. */
  readonly keys: readonly ByteText[] | undefined;
}

export interface LeaseQuery {
  /** The keys that the user may read. */
  readonly readable: readonly KeyRange[];
  readonly limit: number;
  /** A part of a lease's id or of one of its keys; empty = all leases. */
  readonly needle: ByteText;
}

export interface LeaseList {
  readonly needle: ByteText;
  /** At most as many as were asked for. They are in the order of their ids, which time does not change. */
  readonly leases: readonly Lease[];
  readonly hasMore: boolean;
  /** Of the whole cluster. */
  readonly count: number;
  /** At most as many as were asked for. */
  readonly locks: readonly Lock[];
  readonly hasMoreLocks: boolean;
  /** False when there are too many keys to search: only the locks of `leases` were found. */
  readonly areAllKeysSearched: boolean;
}

/** Each lease's keys take a request. Beyond so many leases, a search finds only ids and the prefixes of keys. */
export const searchedLeasesMax = 2000;

export async function readLeases(api: Api, query: LeaseQuery, signal: AbortSignal): Promise<LeaseList> {
  const { readable, limit, needle } = query;
  const list = await api.call<WithHeader & { readonly leases?: readonly { readonly ID?: string }[] }>(
    "lease/leases",
    {},
    signal,
  );
  const ids = (list.leases ?? []).map(({ ID = "0" }) => ID).sort(byId);
  const found = needle === "" ? await readAll(api, ids.slice(0, limit), signal) : await search(api, ids, query, signal);
  const leases = found.slice(0, limit);
  const isPartial = needle === "" && ids.length > limit;
  const allKeys = isPartial ? await searchableKeys(api, readable, signal) : undefined;
  const names = lockNames(allKeys ?? found.flatMap(({ keys }) => keys ?? []), ids);
  const locks = await mapConcurrently(names.slice(0, limit), (name) => readLock(api, name, signal));
  return {
    ...{ needle, leases, count: ids.length },
    hasMore: isPartial || found.length > limit,
    locks: locks.filter((lock) => lock !== undefined),
    hasMoreLocks: names.length > limit,
    areAllKeysSearched: !isPartial || allKeys !== undefined,
  };
}

function byId(a: string, b: string): number {
  return Number(BigInt(a) - BigInt(b));
}

async function readAll(api: Api, ids: readonly string[], signal: AbortSignal): Promise<readonly Lease[]> {
  return (await mapConcurrently(ids, (id) => readLease(api, id, signal))).filter((lease) => lease !== undefined);
}

async function search(
  api: Api,
  ids: readonly string[],
  { readable, limit, needle }: LeaseQuery,
  signal: AbortSignal,
): Promise<readonly Lease[]> {
  const pattern = textPattern(needle);
  const matchesId = (id: string): boolean => id === needle || pattern.test(formatId(id).padStart(16, "0"));
  const ranges = ids.length > searchedLeasesMax ? intersect(readable, prefixRange(needle)) : [];
  const pages = await mapConcurrently(ranges, (range) => api.range({ ...range, limit }, signal));
  const byPrefix = pages.flatMap(({ kvs }) => kvs.map(({ lease }) => lease)).filter((id) => id !== "0");
  const candidates = [...new Set([...byPrefix, ...ids.filter(matchesId), ...ids])].slice(0, searchedLeasesMax);
  const leases = await readAll(api, candidates.sort(byId), signal);
  return leases.filter(({ id, keys }) => matchesId(id) || keys?.some((key) => pattern.test(key)));
}

interface WireTimeToLive extends WithHeader {
  readonly TTL?: string;
  readonly grantedTTL?: string;
  readonly keys?: readonly string[];
}

/** Undefined when it has ended meanwhile. */
export async function readLease(api: Api, id: string, signal: AbortSignal): Promise<Lease | undefined> {
  const ask = (keys: boolean): Promise<WireTimeToLive> => api.call("lease/timetolive", { ID: id, keys }, signal);
  let isHidden = false;
  const response = await ask(true).catch((error: unknown) => {
    if (!isCode(error, Code.permissionDenied)) throw error;
    isHidden = true;
    return ask(false);
  });
  const secondsLeft = Number(response.TTL ?? 0);
  if (secondsLeft < 0) return undefined;
  const keys = isHidden ? undefined : (response.keys ?? []).map(atob).sort();
  return { id, secondsLeft, secondsGranted: Number(response.grantedTTL ?? 0), keys };
}
