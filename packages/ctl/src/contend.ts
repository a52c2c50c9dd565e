/** The session under which `lock` and `elect` wait and then hold. */

import { type EtcdClient, Session } from "@etcd-ts/client";

export interface Contention<T> {
  /** Seconds. */
  readonly ttl: number;
  readonly interruption: AbortSignal;
  acquire(session: Session): Promise<T>;
  hold(acquired: T, session: Session): Promise<void>;
}

/** A waiter whose lease could not be renewed during an outage waits again under a new one. A revoked lease ends the wait. */
export async function contend<T>(
  client: EtcdClient,
  { ttl, interruption, acquire, hold }: Contention<T>,
): Promise<void> {
  for (let isWaiting = true; isWaiting;) {
    const session = await Session.create(client, { ttl, signal: interruption });
    try {
      const acquired = await acquire(session);
      isWaiting = false;
      await hold(acquired, session);
    } catch (error) {
      if (!isWaiting || !hasRunOut(session)) throw error;
    } finally {
      // The command must end also when the cluster is down. The lease then runs out by itself.
      if (!session.lost.aborted) await session.close({ timeoutMs: ttl * 1000 }).catch(() => {});
    }
  }
}

/** Whether the lease ran out by this process's clock, and not by a member's word. Only then does the error have a cause. */
export function hasRunOut(session: Session): boolean {
  return session.lost.aborted && (session.lost.reason as Error).cause !== undefined;
}

export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}
