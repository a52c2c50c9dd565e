/**
 * What clients do to the transport beyond what it has room for, and what went wrong within it: counted, and logged so
 * that an operator hears of it once a minute, however often it happens.
 */

import { AnswerGate, answerBudget, type PlacesObserver, type ServerCall } from "@etcd-ts/grpc";
import type { Env, LogFields } from "../env.js";
import type { MemberMetrics } from "../observability/metrics/member-metrics.js";
import type { ResponseBudget } from "./context.js";

const quietMs = 60_000;

export class ClientPressure implements PlacesObserver, ResponseBudget {
  /** Counts the answers of all clients, whichever way they come. */
  readonly answers: AnswerGate;
  readonly #env: Pick<Env, "clock" | "logger">;
  readonly #metrics: MemberMetrics;
  /** By message: when it was logged last, and how often it would have been since. */
  readonly #logged = new Map<string, { atMs: number; since: number }>();

  /** `memoryBytes` is what the member may use. */
  constructor(env: Pick<Env, "clock" | "logger">, metrics: MemberMetrics, memoryBytes: number) {
    this.#env = env;
    this.#metrics = metrics;
    this.answers = new AnswerGate(env.clock, answerBudget(memoryBytes), this.onError);
  }

  hasRoomFor(call: ServerCall): boolean {
    return this.answers.admits(call);
  }

  waitForRoom(
    call: ServerCall,
    keptBytes: number,
    { goOn, refuse }: Parameters<ResponseBudget["waitForRoom"]>[2],
  ): void {
    this.answers.wait(call, keptBytes, {
      read: goOn,
      refuse: () => {
        this.#warn("refused a read: clients do not take the answers they have asked for", {
          "remote-addr": call.peer.address,
          "held-bytes": this.answers.heldBytes,
        });
        refuse();
      },
    });
  }

  /** For a scrape. */
  refreshMetrics(): void {
    this.#metrics.answerBytesHeld = this.answers.heldBytes;
  }

  /** An exception that ended a call or a connection, and nothing else. */
  readonly onError = (error: unknown): void => {
    const stack = error instanceof Error ? error.stack : undefined;
    this.#env.logger.log("error", "an exception ended a client's call", { error, stack });
  };

  dismissed(address: string): void {
    this.#metrics.connectionsDismissed++;
    this.#warn("closed the connection that was idle longest: another client needs its place", { "remote-ip": address });
  }

  refused(address: string, why: "server" | "address"): void {
    this.#metrics.connectionsRefused++;
    const reason = why === "server" ? "all are busy" : "too many from its address";
    this.#warn(`refused a client's connection: ${reason}`, { "remote-ip": address });
  }

  #warn(message: string, fields: LogFields): void {
    const nowMs = this.#env.clock.now();
    const logged = this.#logged.get(message);
    if (logged !== undefined && nowMs - logged.atMs < quietMs) {
      logged.since++;
      return;
    }
    this.#env.logger.log("warn", message, { ...fields, "not-logged-before": logged?.since ?? 0 });
    this.#logged.set(message, { atMs: nowMs, since: 0 });
  }
}
