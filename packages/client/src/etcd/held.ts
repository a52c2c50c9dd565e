/** Locks and leaderships, each under a lease of its own that ends with it. */

import { isEtcdError } from "@etcd-ts/api";
import { Bounds } from "../bounds.js";
import type { CallOptions } from "../caller.js";
import type { EtcdClient } from "../client.js";
import { proclaim } from "../concurrency/election.js";
import { ConcurrencyError } from "../concurrency/errors.js";
import { Ownership } from "../concurrency/ownership.js";
import { mayJoinAgain, Queue, queuePrefix, timeoutError } from "../concurrency/queue.js";
import { Session } from "../concurrency/session.js";
import { foreign, otherExpiryNames, otherTtlNames } from "../foreign-options.js";
import type { Compare } from "../ops.js";
import { callRules, check, checkOptions, is, lockRevision, type Rules } from "../options.js";
import { aborted, backOff, boundedInScope, isRateLimited, persistently, throwIfOver } from "../persist.js";
import { isTransient } from "../retry.js";
import { sharedMetadata } from "../whole-call.js";
import { endSession, handleOf, type LeaseOptions, leaseHandle, type ReleaseOptions, releaseOnce } from "./release.js";

/** Something held under a lease, until it is released or lost. */
export interface Held extends AsyncDisposable {
  /** Grows with every holder: a fencing token for systems other than etcd. */
  readonly revision: number;
  /**
   * Aborted when the lease may have ended or the key was deleted; not by `release`. A paused process runs no timers, so the
   * signal can be late after a pause: see `isHeld` and `fence`.
   */
  readonly signal: AbortSignal;
  /** A condition that holds while this is held. A write whose options are this object is fenced by it. */
  readonly fence: Compare;
  /** Whether it is still held, as far as this process can know. Checks the clock, so it is right after a pause too. */
  isHeld(): boolean;
  /** Releases it. If the server cannot be reached, others get it once the lease has expired. */
  release(options?: ReleaseOptions): Promise<void>;
}

export interface HeldLeadership extends Held {
  /** Changes the value that others see. Rejects with the reason `electionNotLeader` when leadership was lost. */
  proclaim(value: string, wait?: CallOptions): Promise<void>;
}

export interface HoldOptions extends CallOptions {
  /** The number of seconds after which others can take over when this process is gone. Default 10. */
  readonly ttl?: number | undefined;
}

export interface LockOptions extends HoldOptions {
  /**
   * A name for the holder, such as a host name. It is the value of the lock's key, and the timeouts of waiters name it.
   */
  readonly holder?: string | undefined;
}

/** The options of `Etcd.lead`, which has no timeout. */
export type LeadOptions = Omit<HoldOptions, "timeoutMs">;

export const holdRules: Rules = {
  ...callRules,
  ...foreign(`${otherTtlNames} ${otherExpiryNames} duration lockTimeout leaseTtl`, 'use "ttl", in seconds', ["ttl"]),
  ...foreign("lease", 'it has a lease of its own, whose seconds are "ttl"'),
  ttl: is.number,
};
const lockRules: Rules = {
  ...holdRules,
  ...foreign("acquireTimeout retryCount retries waitMs", 'use "timeoutMs", or tryLock', ["timeoutMs", "signal"]),
  ...foreign("ifAvailable", "use tryLock"),
  holder: is.string,
};
const leadRules: Rules = { ...holdRules, timeoutMs: 'use "signal"' };
const defaultTtl = 10;

export function ttlOf({ ttl }: Pick<HoldOptions, "ttl">): number {
  return Math.ceil(ttl ?? defaultTtl);
}

export async function holdLock(client: EtcdClient, name: string, given: LockOptions): Promise<Held> {
  const options = checkOptions("lock", given, lockRules);
  return (await hold(client, { name, value: options.holder ?? "", mayWait: true }, options)).held;
}

/** Resolves with undefined if another client holds the lock. */
export async function tryHoldLock(client: EtcdClient, name: string, given: LockOptions): Promise<Held | undefined> {
  const options = checkOptions("tryLock", given, lockRules);
  try {
    return (await hold(client, { name, value: options.holder ?? "", mayWait: false }, options)).held;
  } catch (error) {
    if (error instanceof ConcurrencyError && error.reason === "locked") return undefined;
    throw error;
  }
}

export async function holdLeadership(
  client: EtcdClient,
  name: string,
  value: string,
  options: HoldOptions,
): Promise<HeldLeadership> {
  const checked = checkOptions("campaign", options, holdRules);
  const { held, queue, ownership } = await hold(client, { name, value, mayWait: true }, checked);
  return {
    ...held,
    async proclaim(next, wait = {}) {
      const call = checkOptions("proclaim", wait, callRules);
      if ((await proclaim(queue.session, ownership.place, next, call)) !== undefined) return;
      ownership.lose(new ConcurrencyError("ownershipLost"));
      throw new ConcurrencyError("electionNotLeader");
    },
  };
}

/** See `Etcd.lead`. */
export async function lead(
  client: EtcdClient,
  name: string,
  value: string,
  work: (term: HeldLeadership) => unknown,
  options: LeadOptions,
): Promise<never> {
  check("the callback of lead", work, is.function);
  const { ttl, metadata, signal: given } = checkOptions("lead", options, leadRules);
  return boundedInScope(client, { signal: given }, async ({ signal }) => {
    for (let failures = 0; ;) {
      const term = await holdLeadership(client, name, value, { ttl, signal, metadata });
      const ending = new Bounds(client.clock, { signal });
      ending.endWith(term.signal, () => term.signal.reason);
      const release = (options?: ReleaseOptions): Promise<void> => {
        ending.end(new ConcurrencyError("electionNotLeader"));
        return term.release(options);
      };
      try {
        await work({ ...term, signal: ending.signal, release, [Symbol.asyncDispose]: () => release() });
        await aborted(ending.signal);
        failures = 0;
      } catch (error) {
        // Work that is interrupted by the end of the term, an outage or a rate limit is expected to throw.
        if (term.isHeld() && !ending.signal.aborted && !isTransient(error) && !isRateLimited(error)) throw error;
        failures = isTransient(error) || isRateLimited(error) ? failures + 1 : 0;
      } finally {
        await release();
        ending.close();
      }
      await backOff(client, failures, signal);
    }
  });
}

interface Request {
  readonly name: string;
  readonly value: string;
  readonly mayWait: boolean;
}

interface Holding {
  readonly held: Held;
  readonly queue: Queue;
  readonly ownership: Ownership;
}

/** A waiter that loses its lease or its key, such as in a long outage, joins the end of the queue under a new lease. */
function hold(client: EtcdClient, request: Request, options: HoldOptions): Promise<Holding> {
  const { name, value, mayWait } = request;
  check("the name", name, is.bytes);
  check("the value", value, is.bytes);
  const ttl = ttlOf(options);
  const metadata = sharedMetadata(options.metadata);
  // The signal ends all attempts at the deadline, so the queue needs to know only that the call has one.
  const timeoutMs = options.timeoutMs === undefined ? undefined : Number.POSITIVE_INFINITY;
  return boundedInScope(client, options, async (bounds) => {
    const { signal } = bounds;
    let queue: Queue | undefined;
    const attempt = async (): Promise<Holding> => {
      throwIfOver(client, signal);
      const session = await Session.create(client, { ttl, signal, metadata });
      const { leaseId, lost } = session;
      queue = new Queue({ client, leaseId, lost, isAlive: () => session.isAlive(), isSingleUse: true }, name);
      try {
        const { place, header } = await queue.acquire({ value, mayWait, metadata }, { signal, timeoutMs });
        const ownership = Ownership.acquired(queue, place, header, metadata);
        return { held: heldOf(session, ownership, { ttl, metadata }), queue, ownership };
      } catch (error) {
        const closed = endSession(session, { ttl, metadata });
        // After other errors it is not waited for: an unresponsive server may be their cause.
        if (error instanceof ConcurrencyError && !isLeaseLost(error)) await bounds.race(closed).catch(() => {});
        throw error;
      }
    };
    let refusal: unknown;
    const mayPass = (error: unknown): boolean => {
      if (!signal.aborted) refusal = error;
      return isLeaseLost(error) ? mayWait || timeoutMs !== undefined : mayJoinAgain(error, { mayWait, timeoutMs });
    };
    try {
      return await persistently(client, signal, attempt, mayPass);
    } catch (error) {
      if (!bounds.isTimedOut) throw error;
      throw await timeoutError(client, queuePrefix(name), queue, queue?.lastRefusal ?? refusal, metadata);
    }
  });
}

export function isLeaseLost(error: unknown): boolean {
  if (error instanceof ConcurrencyError) return error.reason === "sessionExpired";
  return isEtcdError(error) && error.reason === "leaseNotFound";
}

function heldOf(session: Session, ownership: Ownership, lease: LeaseOptions): Held {
  const { place, signal } = ownership;
  signal.addEventListener("abort", () => session.orphan());
  const release = releaseOnce(session.client.clock, (timeoutMs) => {
    ownership.release();
    return endSession(session, lease, timeoutMs);
  });
  return {
    revision: place.revision,
    ...{ [lockRevision]: place.revision, [leaseHandle]: handleOf(session) },
    signal,
    fence: ownership.fence,
    isHeld: () => ownership.isHeld(),
    release,
    [Symbol.asyncDispose]: release,
  };
}
