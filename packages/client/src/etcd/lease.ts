/** A lease that several keys share. It is renewed until it is released or lost. */

import type { EtcdClient } from "../client.js";
import { Session } from "../concurrency/session.js";
import { checkOptions } from "../options.js";
import { boundedInScope, isTemporary, persistently, throwIfOver } from "../persist.js";
import { sharedMetadata } from "../whole-call.js";
import { type HoldOptions, holdRules, isLeaseLost, ttlOf } from "./held.js";
import { watchHistory } from "./lease-history.js";
import { endSession, handleOf, leaseHandle, type ReleaseOptions, releaseOnce } from "./release.js";

/** A lease that is being renewed; made by `Etcd.lease`. Give it to writes as their `lease`. */
export interface Lease extends AsyncDisposable {
  /** The `lease` of the entries that are written with it. */
  readonly id: bigint;
  /** Equals `id`. A write whose options are this object therefore gets the lease. */
  readonly lease: bigint;
  /** Aborted when the lease or its keys may be gone; not by `release`. A revocation or a restore is noticed at the next renewal. */
  readonly signal: AbortSignal;
  /** Whether it is still alive, as far as this process can know. Checks the clock, so it is right after a pause too. */
  isHeld(): boolean;
  /** Revokes the lease, which deletes its keys. If the server cannot be reached, they stay until it has expired. */
  release(options?: ReleaseOptions): Promise<void>;
}

export async function holdLease(client: EtcdClient, given: HoldOptions): Promise<Lease> {
  const options = checkOptions("lease", given, holdRules);
  const terms = { ttl: ttlOf(options), metadata: sharedMetadata(options.metadata) };
  const session = await boundedInScope(client, options, ({ signal }) => {
    throwIfOver(client, signal);
    const mayPass = (error: unknown): boolean => isTemporary(error) || isLeaseLost(error);
    return persistently(client, signal, () => Session.create(client, { ...terms, signal }), mayPass);
  });
  void watchHistory(session, terms.metadata);
  const release = releaseOnce(client.clock, (timeoutMs) => endSession(session, terms, timeoutMs));
  return {
    ...{ [leaseHandle]: handleOf(session) },
    id: session.leaseId,
    lease: session.leaseId,
    signal: session.lost,
    isHeld: () => session.isAlive(),
    release,
    [Symbol.asyncDispose]: release,
  };
}
