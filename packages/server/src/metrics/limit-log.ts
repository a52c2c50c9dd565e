/**
 * The limits that clients reach. Each is counted every time and logged at most once a minute. docs/reference/limits.md
 * lists them.
 */

import type { Env, LogFields } from "../env.js";
import type { ClientLimit } from "../refusal.js";
import type { MemberMetrics } from "./member-metrics.js";

const quietMs = 60_000;

/** Maps the metric's label to the message that is logged. */
export const limitMessages: Readonly<Record<ClientLimit, string>> = {
  "abandoned-streams": "slowed down a connection: its client cancels requests at a very high rate",
  "concurrent-streams": "refused a stream: its connection has reached --max-concurrent-streams",
  connections: "refused a client's connection: the connection limit is reached and none is idle",
  "connections-per-address": "refused a client's connection: its address has reached --max-connections-per-address",
  "header-size": "refused a request: its headers are too large",
  "http-queue": "refused a scrape or a request of the console: too many are waiting",
  "idle-connections": "closed the connection that was idle longest: the connection limit is reached",
  "ineffective-frames": "closed a connection: its client sends too many HTTP/2 frames without effect",
  learners: "refused to add a learner: the cluster has reached --max-learners",
  "lease-ttl": "refused a lease: its TTL is too large",
  overload: "refused a request: the member is overloaded, and could not begin it within a third of its deadline",
  "partial-messages": "refused a request: incomplete messages hold too much memory",
  "peer-connections": "refused a connection to a peer port: it has too many",
  "peer-request-size": "refused a request to a peer port: its body is too large",
  "peer-snapshot-space": "refused a snapshot or a copy from another member: the disk has no room for it",
  pings: "closed a connection: its client pings more often than --grpc-keepalive-min-time allows, or without a call",
  "pipelined-requests": "closed a connection to a peer port: too many of its requests are waiting",
  "repair-copies": "refused a copy for a repair: one for the same member is under way",
  "request-queue": "refused a request: too many of its kind are waiting",
  "request-size": "refused a request: it is larger than --max-request-bytes allows",
  "request-timeout": "ended a request: the client did not finish sending it in time",
  "response-budget": "refused a read: clients do not read the responses they have requested",
  "response-memory": "refused a read: its response does not fit into the member's memory limit",
  "response-size": "refused a request: its response is larger than 2 GiB",
  "slow-snapshots": "ended a snapshot: its receiver is too slow",
  "snapshot-queue": "refused a snapshot or a hash: too many are waiting",
  "snapshot-space": "ended a snapshot or a hash: it keeps space from being reused, and the disk is filling up",
  space: "refused a write: the storage or memory quota is exceeded",
  "stream-errors": "closed a connection: its client breaks the HTTP/2 protocol on too many streams",
  "tls-handshake-timeout": "closed a connection: its TLS handshake took too long",
  "tls-handshakes": "closed a connection: too many TLS handshakes are in progress",
  "txn-ops": "refused a transaction: it has more operations than --max-txn-ops allows",
  "unread-responses": "ended a stream or connection: its client does not read the responses",
  watchers: "refused a watch: its stream has too many watchers, or long watched keys hold too much memory",
};

type LimitMetrics = Pick<MemberMetrics, "clientLimitsReached">;

export class LimitLog {
  readonly #env: Pick<Env, "clock" | "logger">;
  readonly #metrics: LimitMetrics;
  /** When each limit was logged last, and how often it would have been since. */
  readonly #logged = new Map<ClientLimit, { atMs: number; since: number }>();

  constructor(env: Pick<Env, "clock" | "logger">, metrics: LimitMetrics) {
    this.#env = env;
    this.#metrics = metrics;
  }

  reached(limit: ClientLimit, fields: LogFields): void {
    this.#metrics.clientLimitsReached.with(limit).value++;
    const nowMs = this.#env.clock.now();
    const logged = this.#logged.get(limit);
    if (logged !== undefined && nowMs - logged.atMs < quietMs) {
      logged.since++;
      return;
    }
    this.#env.logger.log("warn", limitMessages[limit], { limit, ...fields, "not-logged-before": logged?.since ?? 0 });
    this.#logged.set(limit, { atMs: nowMs, since: 0 });
  }
}
