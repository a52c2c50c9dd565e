/** Leases with what hangs on them, and the locks and elections that are held with them. */

import { mapConcurrently } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import type { Api, WithHeader } from "../gateway/api.js";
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

export interface LeaseList {
  /** At most as many as were asked for, those that end first in front. */
  readonly leases: readonly Lease[];
  readonly count: number;
  /** At most as many as were asked for. */
  readonly locks: readonly Lock[];
  readonly hasMoreLocks: boolean;
  /** False when there are too many keys to search: only the locks of `leases` were found. */
  readonly areAllKeysSearched: boolean;
}

/** `readable` are the keys that the user may read. */
export async function readLeases(
  api: Api,
  readable: readonly KeyRange[],
  limit: number,
  signal: AbortSignal,
): Promise<LeaseList> {
  const list = await api.call<WithHeader & { readonly leases?: readonly { readonly ID?: string }[] }>(
    "lease/leases",
    {},
    signal,
  );
  const ids = (list.leases ?? []).map(({ ID = "0" }) => ID);
  const found = await mapConcurrently(ids.slice(0, limit), (id) => readLease(api, id, signal));
  const leases = found.filter((lease) => lease !== undefined).sort((a, b) => a.secondsLeft - b.secondsLeft);
  const allKeys = ids.length > limit ? await searchableKeys(api, readable, signal) : undefined;
  const names = lockNames(allKeys ?? leases.flatMap(({ keys }) => keys ?? []), ids);
  const locks = await mapConcurrently(names.slice(0, limit), (name) => readLock(api, name, signal));
  return {
    leases,
    count: ids.length,
    locks: locks.filter((lock) => lock !== undefined),
    hasMoreLocks: names.length > limit,
    areAllKeysSearched: ids.length <= limit || allKeys !== undefined,
  };
}

interface WireTimeToLive extends WithHeader {
  readonly TTL?: string;
  readonly grantedTTL?: string;
  readonly keys?: readonly string[];
}

/** Undefined when it has ended meanwhile. */
async function readLease(api: Api, id: string, signal: AbortSignal): Promise<Lease | undefined> {
  const ask = (keys: boolean): Promise<WireTimeToLive> => api.call("lease/timetolive", { ID: id, keys }, signal);
  let isHidden = false;
  const response = await ask(true).catch((error: unknown) => {
    if (!isCode(error, Code.permissionDenied)) throw error;
    isHidden = true;
    return ask(false);
  });
  const secondsLeft = Number(response.TTL ?? 0);
  if (secondsLeft < 0) return undefined;
  const keys = isHidden ? undefined : (response.keys ?? []).map(atob);
  return { id, secondsLeft, secondsGranted: Number(response.grantedTTL ?? 0), keys };
}
