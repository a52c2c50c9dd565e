/**
 * The limits that clients reach, and exceptions in their calls. Each limit is counted every time and logged at most once a
 * minute. docs/reference/limits.md lists them.
 */

import {
  type GateClock,
  type GrpcServerOptions,
  type LimitName,
  type PeerInfo,
  type PlacesObserver,
  ResponseGate,
  responseBudget,
  type ServerCall,
} from "@etcd-ts/grpc";
import type { Env, LogFields } from "../env.js";
import { LabelledNumbers } from "../observability/metrics/labelled.js";
import type { MemberMetrics } from "../observability/metrics/member-metrics.js";
import { schedulerOf } from "../scheduler/scheduler.js";
import type { ResponseBudget } from "./context.js";

const quietMs = 60_000;

type ClientLimit =
  | LimitName
  | "connections"
  | "connections-per-address"
  | "idle-connections"
  | "peer-connections"
  | "pipelined-requests"
  | "request-queue"
  | "response-budget"
  | "watchers";

/** What is logged, by the label of the metric. */
export const limitMessages: Readonly<Record<ClientLimit, string>> = {
  "abandoned-streams": "slowed down a connection: its client cancels requests at a very high rate",
  "concurrent-streams": "refused a stream: its connection has reached --max-concurrent-streams",
  connections: "refused a client's connection: the connection limit is reached and none is idle",
  "connections-per-address": "refused a client's connection: its address has reached --max-connections-per-address",
  "header-size": "refused a request: its headers are too large",
  "idle-connections": "closed the connection that was idle longest: the connection limit is reached",
  "ineffective-frames": "closed a connection: its client sends too many HTTP/2 frames without effect",
  "partial-messages": "refused a request: its connection has too many bytes of incomplete messages",
  "peer-connections": "refused a connection to a peer port: it has too many",
  pings: "closed a connection: its client pings more often than --grpc-keepalive-min-time allows, or without a call",
  "pipelined-requests": "closed a connection to a peer port: too many of its requests are waiting",
  "request-queue": "refused a request: too many of its kind are waiting",
  "request-timeout": "ended a request: the client did not finish sending it in time",
  "response-budget": "refused a read: clients do not read the responses they have requested",
  "stream-errors": "closed a connection: its client breaks the HTTP/2 protocol on too many streams",
  "tls-handshake-timeout": "closed a connection: its TLS handshake took too long",
  "tls-handshakes": "closed a connection: too many TLS handshakes are in progress",
  "unread-responses": "ended a stream or connection: its client does not read the responses",
  watchers: "refused a watch: its stream has too many watchers",
};

export type PressureMetrics = Pick<
  MemberMetrics,
  "answerBytesHeld" | "clientLimitsReached" | "connectionsDismissed" | "connectionsRefused"
>;

/** For a program that is not a member. */
export function createPressureMetrics(): PressureMetrics {
  const clientLimitsReached = new LabelledNumbers();
  return { answerBytesHeld: 0, clientLimitsReached, connectionsDismissed: 0, connectionsRefused: 0 };
}

export class ClientPressure implements PlacesObserver, ResponseBudget {
  /** Counts the responses that are held for clients. */
  readonly responseGate: ResponseGate;
  readonly #env: Pick<Env, "clock" | "logger">;
  readonly #metrics: PressureMetrics;
  /** By message: when it was logged last, and how often it would have been since. */
  readonly #logged = new Map<string, { atMs: number; since: number }>();

  /** `memoryBytes` is what the member may use. */
  constructor(env: Pick<Env, "clock" | "logger">, metrics: PressureMetrics, memoryBytes: number) {
    this.#env = env;
    this.#metrics = metrics;
    const { clock } = env;
    const queue = schedulerOf(clock)?.queues.bulk ?? clock;
    const gateClock: GateClock = {
      now: () => clock.now(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
      defer: (callback) => queue.defer(callback),
    };
    this.responseGate = new ResponseGate(gateClock, responseBudget(memoryBytes), this.onError);
    // A series that begins at 1 shows no increase.
    for (const limit of Object.keys(limitMessages)) metrics.clientLimitsReached.with(limit);
  }

  /** The options with which a server reports here. */
  get observers(): Required<Pick<GrpcServerOptions, "onError" | "onLimit" | "placesObserver">> {
    const onLimit = (limit: LimitName, address: string): void => this.#reached(limit, { "remote-ip": address });
    return { onError: this.onError, onLimit, placesObserver: this };
  }

  hasRoomFor(call: ServerCall): boolean {
    return this.responseGate.admits(call);
  }

  waitForRoom(
    call: ServerCall,
    keptBytes: number,
    { goOn, refuse }: Parameters<ResponseBudget["waitForRoom"]>[2],
  ): void {
    this.responseGate.wait(call, keptBytes, {
      read: goOn,
      refuse: () => {
        this.#reached("response-budget", {
          "remote-addr": call.peer.address,
          "held-bytes": this.responseGate.heldBytes,
        });
        refuse();
      },
    });
  }

  reportOverload(call: ServerCall): void {
    this.#reached("request-queue", { "remote-addr": call.peer.address, method: call.path });
  }

  reportUnread(peer: PeerInfo): void {
    this.#reached("unread-responses", { "remote-addr": peer.address });
  }

  reportFullWatchStream(call: ServerCall): void {
    this.#reached("watchers", { "remote-addr": call.peer.address });
  }

  reportPeerLimit(limit: ClientLimit, address: string): void {
    this.#reached(limit, { endpoint: "peer", "remote-ip": address });
  }

  /** For a scrape. */
  refreshMetrics(): void {
    this.#metrics.answerBytesHeld = this.responseGate.heldBytes;
  }

  /** An exception that ended a call or a connection, and nothing else. */
  readonly onError = (error: unknown): void => {
    const stack = error instanceof Error ? error.stack : undefined;
    this.#env.logger.log("error", "an exception ended a client's call", { error, stack });
  };

  dismissed(address: string): void {
    this.#metrics.connectionsDismissed++;
    this.#reached("idle-connections", { "remote-ip": address });
  }

  refused(address: string, why: "server" | "address"): void {
    this.#metrics.connectionsRefused++;
    this.#reached(why === "server" ? "connections" : "connections-per-address", { "remote-ip": address });
  }

  #reached(limit: ClientLimit, fields: LogFields): void {
    this.#metrics.clientLimitsReached.with(limit).value++;
    const message = limitMessages[limit];
    const nowMs = this.#env.clock.now();
    const logged = this.#logged.get(message);
    if (logged !== undefined && nowMs - logged.atMs < quietMs) {
      logged.since++;
      return;
    }
    this.#env.logger.log("warn", message, { limit, ...fields, "not-logged-before": logged?.since ?? 0 });
    this.#logged.set(message, { atMs: nowMs, since: 0 });
  }
}
