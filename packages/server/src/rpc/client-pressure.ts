/** Reports the limits that clients reach and the exceptions in their calls, and keeps the response budget. */

import {
  type GateClock,
  type GrpcServerOptions,
  type LimitName,
  type PeerInfo,
  type PlacesObserver,
  ResponseGate,
  responseBudget,
  type ServerCall,
  UploadBudget,
} from "@etcd-ts/grpc";
import type { Env } from "../env.js";
import { LabelledNumbers } from "../metrics/labelled.js";
import { LimitLog, limitMessages } from "../metrics/limit-log.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { ClientLimit } from "../refusal.js";
import { schedulerOf } from "../scheduler/scheduler.js";
import { partialMessageBytesMax } from "./client-capacity.js";
import type { ResponseBudget } from "./context.js";

export type PressureMetrics = Pick<
  MemberMetrics,
  "answerBytesHeld" | "clientLimitsReached" | "connectionsDismissed" | "connectionsRefused"
>;

/** Creates the metrics for a program that is not a member. */
export function createPressureMetrics(): PressureMetrics {
  const clientLimitsReached = new LabelledNumbers();
  return { answerBytesHeld: 0, clientLimitsReached, connectionsDismissed: 0, connectionsRefused: 0 };
}

export class ClientPressure implements PlacesObserver, ResponseBudget {
  /** Counts the responses that are held for clients. */
  readonly responseGate: ResponseGate;
  readonly partialMessages: UploadBudget;
  readonly #env: Pick<Env, "clock" | "logger">;
  readonly #metrics: PressureMetrics;
  readonly #log: LimitLog;

  /** `memoryBytes` is what the member may use. `onReceived` is given the size of each part of a large request. */
  constructor(
    env: Pick<Env, "clock" | "logger">,
    metrics: PressureMetrics,
    memoryBytes: number,
    onReceived?: (bytes: number) => void,
  ) {
    this.#env = env;
    this.#metrics = metrics;
    this.#log = new LimitLog(env, metrics);
    this.partialMessages = new UploadBudget(env.clock, partialMessageBytesMax(memoryBytes), onReceived);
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
  get observers(): Required<Pick<GrpcServerOptions, "onError" | "onLimit" | "partialMessages" | "placesObserver">> {
    const onLimit = (limit: LimitName, address: string): void => this.#log.reached(limit, { "remote-ip": address });
    return { onError: this.onError, onLimit, partialMessages: this.partialMessages, placesObserver: this };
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
        this.#log.reached("response-budget", {
          "remote-addr": call.peer.address,
          "held-bytes": this.responseGate.heldBytes,
        });
        refuse();
      },
    });
  }

  reportRefusal(call: ServerCall, limit: ClientLimit, message: string): void {
    this.#log.reached(limit, { "remote-addr": call.peer.address, method: call.path, error: message });
  }

  /** Reports a limit that a request reached before it became a call. */
  reportLimit(limit: ClientLimit, address?: string): void {
    this.#log.reached(limit, address === undefined ? {} : { "remote-addr": address });
  }

  reportUnread(peer: PeerInfo): void {
    this.#log.reached("unread-responses", { "remote-addr": peer.address });
  }

  reportFullWatchStream(call: ServerCall): void {
    this.#log.reached("watchers", { "remote-addr": call.peer.address });
  }

  reportPeerLimit(limit: ClientLimit, address: string): void {
    this.#log.reached(limit, { endpoint: "peer", "remote-ip": address });
  }

  /** Updates the metrics before a scrape. */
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
    this.#log.reached("idle-connections", { "remote-ip": address });
  }

  refused(address: string, why: "server" | "address"): void {
    this.#metrics.connectionsRefused++;
    this.#log.reached(why === "server" ? "connections" : "connections-per-address", { "remote-ip": address });
  }
}
