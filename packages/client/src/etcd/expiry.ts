/** Writes with a `ttl`: each gets leases of its own, and those that it has certainly not used are revoked. */

import { isEtcdError } from "@etcd-ts/api";
import type { TxnResponse } from "@etcd-ts/api/etcdserverpb";
import type { WithHeader } from "../caller.js";
import type { EtcdClient } from "../client.js";
import type { WriteOptions } from "../fence.js";
import { checksOf, type ExpiringOp, type Op, type Txn } from "../ops.js";
import { checkOptions, type Rules } from "../options.js";
import { afterChecks, beforeWrite, wholeCall } from "../whole-call.js";
import { refuseAnnouncedIn } from "./announcement.js";

/** When a written key is deleted. At most one of the two; by default never. */
export interface ExpiryOptions extends WriteOptions {
  /** The key is deleted with this lease: one of `Etcd.lease`, or an id. */
  readonly lease?: bigint | { readonly id: bigint } | undefined;
  /** The key is deleted after this many seconds, unless it is written again. The server raises a TTL below its minimum. */
  readonly ttl?: number | undefined;
}

/** The most times that one write is granted its leases, if they have expired each time before it arrived. */
const grantsMax = 3;

/** In the result, a lease is its id. */
export function checkExpiry<T extends ExpiryOptions>(
  method: string,
  options: T,
  rules: Rules,
): Omit<T, "lease"> & { readonly lease?: bigint } {
  const checked = checkOptions(method, options, rules);
  if (checked.ttl !== undefined && checked.lease !== undefined)
    throw new TypeError(`${method} takes ttl or lease, not both`);
  return checked as T & { readonly lease?: bigint };
}

/**
 * Runs a transaction whose puts may have a `ttl`. Puts with the same one share a lease. `leases` has the ids by `ttl`.
 * A put that would detach a key from the client's announcement is refused, unless the caller has judged that and passes `mayDetach`.
 */
export async function expiringTxn(
  client: EtcdClient,
  { compare, success = [], failure = [] }: Txn,
  given: WriteOptions,
  { mayDetach = false }: { readonly mayDetach?: boolean } = {},
): Promise<{ readonly response: WithHeader<TxnResponse>; readonly leases: ReadonlyMap<number, bigint> }> {
  if (!mayDetach) refuseAnnouncedIn(client, { success, failure });
  const leases = new Map<number, bigint>();
  const ttls = ttlsOf([...success, ...failure]);
  if (ttls.size === 0) return { response: await client.kv.txn({ compare, success, failure }, given), leases };
  const checks = checksOf({ success, failure });
  const options = checks.length === 0 ? given : await afterChecks(client, checks, given);
  const call = wholeCall(client.clock, options);
  // The program's idempotency key goes with the transaction alone, and cannot name a second one with other leases.
  const hasOwnKey = call.metadata?.length !== options.metadata?.length;
  for (let grants = 1; ; grants++) {
    const expiresAt = client.clock.now() + Math.min(...ttls) * 1000;
    // Until the transaction is sent, no key is attached to any of them.
    let used: ReadonlySet<number> = new Set();
    try {
      for (const ttl of ttls) leases.set(ttl, (await beforeWrite(client.lease.grantForSession(ttl, call), call)).id);
      const txn = { compare, success: withLeases(success, leases), failure: withLeases(failure, leases) };
      used = ttls;
      const response = await client.kv.txn(txn, { ...call, metadata: options.metadata, fence: options.fence });
      used = ttlsOf(response.succeeded ? success : failure);
      return { response, leases };
    } catch (error) {
      if (!isEtcdError(error) || error.outcome !== "notDone") throw error;
      used = new Set();
      // An outage between the grant and the transaction can outlast the TTL.
      const hasExpired = error.reason === "leaseNotFound" && client.clock.now() >= expiresAt;
      if (!hasExpired || hasOwnKey || grants === grantsMax) throw error;
    } finally {
      // When a revocation fails, the lease runs out by itself.
      await Promise.allSettled([...leases].map(([ttl, id]) => used.has(ttl) || client.lease.revoke(id, call)));
    }
  }
}

function ttlsOf(ops: readonly ExpiringOp[]): ReadonlySet<number> {
  return new Set(ops.flatMap(({ ttl }) => ttl ?? []));
}

function withLeases(ops: readonly ExpiringOp[], leases: ReadonlyMap<number, bigint>): Op[] {
  return ops.map(({ ttl, request }) =>
    ttl === undefined || request?.kind !== "requestPut"
      ? { request }
      : { request: { kind: "requestPut", value: { ...request.value, lease: leases.get(ttl) } } },
  );
}
