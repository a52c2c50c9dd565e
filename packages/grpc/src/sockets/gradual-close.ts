/**
 * Closes the connections of a stopping server a few at a time. Clients keep their watches and renewals open after a GOAWAY.
 * If hundreds lost them at once, their TLS handshakes with the other servers could take longer than their leases last.
 *
 * Each connection is closed as late as possible, because its client may have no other server.
 */

import { clearInterval, setInterval } from "./real-timers.js";

/** A server that is short of CPU time completes about fifty handshakes a second. So fifty connections may stay until the end. */
const pace = { stepMs: 100, connections: 5, atEnd: 50 } as const;

export interface GradualClose<Connection> {
  /** The caller closes what is left after this time. */
  readonly graceMs: number;
  now(): number;
  /** The open connections whose calls could be resumed at another server. */
  movable(): readonly Connection[];
  close(connection: Connection): void;
}

/** Returns a function that ends it. */
export function closeGradually<Connection>({ graceMs, now, movable, close }: GradualClose<Connection>): () => void {
  const endMs = now() + graceMs;
  const timer = setInterval(() => {
    const open = movable();
    for (const connection of open.slice(0, dueCount(open.length, endMs - now()))) close(connection);
  }, pace.stepMs);
  return () => clearInterval(timer);
}

/** How many of `openCount` connections are closed in this step. It exceeds the pace only if the time is too short. */
export function dueCount(openCount: number, leftMs: number): number {
  const laterSteps = Math.max(1, Math.round(leftMs / pace.stepMs));
  const earlyCount = openCount - pace.atEnd;
  return Math.max(0, Math.min(earlyCount - (laterSteps - 1) * pace.connections, Math.ceil(earlyCount / laterSteps)));
}
