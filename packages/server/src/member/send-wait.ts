/**
 * Lets a long read wait for the responses before it on its connection. A response can be read faster than it is sent, and
 * the streams of a connection take turns. So a backlog there makes all of them late, where the overload rule cannot see it.
 *
 * The wait lasts only while bytes leave in nearly every event-loop iteration, which shows that this member is the bottleneck.
 */

import type { ServerCall } from "@etcd-ts/grpc";
import type { Clock } from "../env.js";
import { longReads, overload } from "../scheduler/limits.js";

export type SendingCall = Partial<
  Pick<ServerCall, "connectionSentBytes" | "connectionUnsentBytes" | "ended" | "timeoutMs">
>;

/** Sockets take turns, so one may send nothing for a few iterations. */
const idleIterationsMax = 4;

/** A call without a deadline cannot be late, and does not wait. */
export function hasSendBacklog({ timeoutMs, connectionUnsentBytes = 0 }: SendingCall): boolean {
  return timeoutMs !== undefined && connectionUnsentBytes > longReads.unsentBytesMax;
}

/** Calls `resume` when as much has been sent as is waiting now, and after a third of the call's deadline at the latest. */
export function afterSendBacklog(clock: Pick<Clock, "defer" | "now">, call: SendingCall, resume: () => void): void {
  if (!hasSendBacklog(call)) return resume();
  let sentBytes = call.connectionSentBytes ?? 0;
  const untilBytes = sentBytes + (call.connectionUnsentBytes ?? 0) - longReads.unsentBytesMax;
  const untilMs = clock.now() + (call.timeoutMs ?? 0) * overload.waitShare;
  let idleIterations = 0;
  const check = (): void => {
    idleIterations = call.connectionSentBytes === sentBytes ? idleIterations + 1 : 0;
    sentBytes = call.connectionSentBytes ?? 0;
    const isOver = sentBytes >= untilBytes || idleIterations >= idleIterationsMax || clock.now() >= untilMs;
    if (isOver || call.ended === true) resume();
    else clock.defer(check);
  };
  clock.defer(check);
}
