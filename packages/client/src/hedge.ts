/**
 * Hedged requests: a repeatable request that a member leaves without a response is also sent to another member, and the
 * first response wins. A member that is busy but still responds to other requests is given half of the deadline, so that
 * hedging does not multiply the load on a slow cluster.
 */

import { GrpcError } from "@etcd-ts/grpc";
import { type MemberHealth, silenceMsMax } from "./member-health.js";
import type { ClientClock, Connection, ConnectionCall, Timer } from "./transport.js";

/** What a busy member is given when the call has no deadline, or a distant one. */
const busyMsMax = 5_000;
/** A shorter silence says nothing about a member, however near the deadline is. */
const delayMsMin = 50;

/**
 * What follows the error of one copy while others are open: the request fails unless they respond soon, it waits for them, or it
 * waits and may also be sent to the same member again.
 */
export type Verdict = "fail" | "wait" | "resend";

export interface HedgedRequest<T> {
  readonly health: MemberHealth;
  readonly clock: ClientClock;
  /** The number of milliseconds left for the call; undefined means no deadline. */
  readonly timeoutMs: number | undefined;
  /** Whether it may be sent once more right now. Default: always. */
  maySend?(): boolean;
  /** Default: it waits after a copy that no server has processed, and fails after any other. */
  judge?(error: GrpcError): Verdict;
  /** Sends the request to `connection`, opening the call through `opener`. */
  send(connection: Connection, opener: Connection, timeoutMs: number | undefined): Promise<T>;
}

/** Resolves with the first response. Rejects with the first error once the other members have had time to do better. */
export function hedge<T>(first: Connection, request: HedgedRequest<T>): Promise<T> {
  const { health, clock, timeoutMs } = request;
  const startedAt = clock.now();
  const delayMs = Math.max(delayMsMin, Math.min(silenceMsMax, (timeoutMs ?? Number.POSITIVE_INFINITY) / 4));
  const busyMs = Math.min(busyMsMax, (timeoutMs ?? Number.POSITIVE_INFINITY) / 2);
  return new Promise((resolve, reject) => {
    const used: Connection[] = [];
    const calls = new Map<Connection, ConnectionCall>();
    let pending = 0;
    let failure: { readonly error: unknown } | undefined;
    let timer: Timer | undefined;

    function finish(): void {
      timer?.cancel();
      for (const call of calls.values()) if (!call.ended) call.cancel();
    }

    function sendTo(connection: Connection): void {
      used.push(connection);
      pending++;
      const opener: Connection = {
        open(path, options, receiver) {
          const call = connection.open(path, options, receiver);
          calls.set(connection, call);
          return call;
        },
      };
      const leftMs = timeoutMs === undefined ? undefined : Math.max(1, startedAt + timeoutMs - clock.now());
      request.send(connection, opener, leftMs).then(
        (response) => {
          resolve(response);
          finish();
        },
        (error: unknown) => {
          calls.delete(connection);
          if (--pending > 0 && error instanceof GrpcError) {
            const verdict = request.judge?.(error) ?? (error.unprocessed ? "wait" : "fail");
            if (verdict === "resend") used.splice(used.indexOf(connection), 1);
            if (verdict !== "fail") return;
          }
          failure ??= { error };
          if (pending > 0) return;
          reject(failure.error);
          finish();
        },
      );
    }

    function onTimer(): void {
      if (failure !== undefined) {
        reject(failure.error);
        return finish();
      }
      timer = clock.setTimer(delayMs, onTimer);
      const last = used.at(-1) ?? first;
      // Timers may fire a little early.
      if (health.isSilent(last, delayMs * 0.9)) health.suspect(last);
      else if (clock.now() - startedAt < busyMs) return;
      const other = request.maySend?.() === false ? undefined : health.pickOther(used);
      if (other !== undefined) sendTo(other);
    }

    sendTo(first);
    timer = clock.setTimer(delayMs, onTimer);
  });
}
