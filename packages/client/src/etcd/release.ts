/** Ending the lease of a lock, a term, an announcement or a worker. */

import { EtcdError, errorSpecs } from "@etcd-ts/api";
import { bounded, type Wait } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { Session } from "../concurrency/session.js";
import { checkOptions, is, type Rules } from "../options.js";
import type { ClientClock } from "../transport.js";

/** How a lease is granted and revoked. */
export interface LeaseOptions extends Pick<CallOptions, "metadata"> {
  readonly ttl: number;
}

/** The options of `release`. */
export interface ReleaseOptions {
  /** The longest wait for the server, after which the lease is left to expire. The default is the `ttl`. */
  readonly timeoutMs?: number | undefined;
}

const releaseRules: Rules = { timeoutMs: is.number };

/** `process.on("SIGTERM", lock.release)` passes the name of the signal. */
export function timeoutOf(method: string, options: ReleaseOptions = {}): number | undefined {
  return typeof options === "string" ? undefined : checkOptions(method, options, releaseRules).timeoutMs;
}

/** It never rejects: when the server cannot be reached, the lease runs out by itself. */
export function endSession(session: Session, { ttl, metadata }: LeaseOptions, timeoutMs?: number): Promise<void> {
  return session.close({ timeoutMs: timeoutMs ?? Math.max(1, ttl) * 1000, metadata }).catch(() => {});
}

/** Makes a `release` method. Its first call runs `end`, which must not reject, and each call waits no longer than its timeout. */
export function releaseOnce(
  clock: ClientClock,
  end: (timeoutMs: number | undefined) => Promise<void>,
): (options?: ReleaseOptions) => Promise<void> {
  let ending: Promise<void> | undefined;
  return async (options) => {
    const timeoutMs = timeoutOf("release", options);
    ending ??= end(timeoutMs);
    await waitAtMost(clock, ending, { timeoutMs });
  };
}

export function waitAtMost(clock: ClientClock, work: Promise<unknown>, wait: Wait): Promise<unknown> {
  return bounded(clock, wait, (bounds) => bounds.race(work)).catch(() => {});
}

/** `etcdForTests` finds the lease of an object under this key, which all copies of the package share. It is null before the grant. */
export const leaseHandle: unique symbol = Symbol.for("etcd-ts.leaseHandle");

export interface LeaseHandle {
  readonly id: bigint;
  /** Tells the holder of a revocation, which it would otherwise learn of at its next renewal. */
  revoked(): void;
}

export function handleOf(session: Session): LeaseHandle {
  return { id: session.leaseId, revoked: () => session.lose(new EtcdError(errorSpecs.leaseNotFound)) };
}
