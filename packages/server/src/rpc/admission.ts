/**
 * Admission: every call passes it, whether it came by gRPC, the JSON gateway or from this process. It counts the call,
 * refuses what this member does not serve now (rules.ts), identifies the caller, and hands the call on with a context.
 * An exception in a handler ends that call only.
 *
 * Source: etcd server/etcdserver/api/v3rpc/interceptor.go.
 */

import { kv } from "@etcd-ts/api";
import type { ByteBudget } from "@etcd-ts/grpc";
import { type MethodHandler, type ServerCall, type ServiceTable, StatusCode, type StreamReceiver } from "@etcd-ts/grpc";
import { beginsWithWrite } from "@etcd-ts/store";
import type { Authentication } from "../auth/authentication.js";
import type { Clock, Logger } from "../env.js";
import type { Requests } from "../member/requests.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { countCalls } from "../observability/counted-services.js";
import type { CallListener } from "../observability/telemetry/call-listeners.js";
import type { Refusal } from "../refusal.js";
import { keptBytesBudget } from "../scheduler/kept-bytes.js";
import { Context, type ContextMember, type ResponseBudget } from "./context.js";
import { isRefusedInIsolation, isSerializable } from "./isolated-replica.js";
import { LeaderMonitor } from "./leader-monitor.js";
import type { Handler, Handlers, RequestHandler } from "./method.js";
import { commonNameHeader, memberHeader } from "./own-client.js";
import { isQuarantined, type QuarantineState } from "./quarantine-rules.js";
import { type Rule, ruleOf } from "./rules.js";
import { statusOf } from "./status.js";

/** What admission has to know of the member. */
export interface AdmittingMember {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: MemberMetrics;
  readonly authentication: Pick<Authentication, "callerOf" | "learn" | "permissions">;
  readonly requests: Pick<Requests, "refusalTo" | "refusesEarly">;
  /** It is 0n while no leader is known. */
  readonly leader: bigint;
  /** Whether the next leader is being elected right now, so that a request can wait for it. */
  readonly isChangingLeader?: boolean;
  readonly isLearner: boolean;
  /** A replica is a learner that serves what a voter serves. */
  readonly isReplica?: boolean;
  /** Whether it is a replica that has heard from no leader for several election timeouts. */
  readonly isIsolatedReplica?: boolean;
  /** Its `refusal` is set while a replica is short of disk space or memory. */
  readonly learner?: { readonly refusal: string | undefined };
  readonly quarantine?: QuarantineState;
  readonly electionTimeoutMs: number;
}

export class Admission {
  readonly #member: AdmittingMember;
  readonly #contexts: ContextMember;
  /** Counts the requests that wait for their token to be checked. */
  readonly #unidentified: ByteBudget;
  readonly #leaderless: LeaderMonitor;
  readonly #listeners: readonly CallListener[];

  /** `room` is given where clients may leave responses unread. `listeners` are notified of each call. */
  constructor(member: AdmittingMember, room?: ResponseBudget, listeners: readonly CallListener[] = []) {
    this.#member = member;
    this.#listeners = listeners;
    const { authentication, logger } = member;
    this.#contexts = { authentication, logger, room };
    this.#unidentified = keptBytesBudget(member.clock);
    this.#leaderless = new LeaderMonitor(member);
  }

  /** The services as the world outside calls them. */
  admit(services: readonly Handlers[]): ServiceTable {
    const table = new Map<string, MethodHandler>();
    for (const [path, handler] of services.flatMap((service) => [...service])) {
      const guarded = this.#guarded(handler, ruleOf(path));
      const mayWrite = guarded.kind === "request" && (path === kv.put.path || path === kv.txn.path);
      table.set(path, mayWrite ? { ...guarded, screen: this.#screen } : guarded);
    }
    return countCalls(table, this.#member.metrics, () => this.#member.clock.now(), this.#listeners);
  }

  /** The services as the member itself calls them on behalf of a call that has been admitted. */
  admitOwn(services: readonly Handlers[]): ServiceTable {
    const entries = services.flatMap((service) => [...service]);
    return new Map(entries.map(([path, handler]) => [path, this.#guarded(handler, undefined)]));
  }

  /** An overloaded member refuses a large write before its client has sent it. */
  readonly #screen = (call: ServerCall, beginning: Uint8Array): void => {
    const context = new Context(call, this.#contexts);
    const isWrite = call.path === kv.put.path || beginsWithWrite(beginning);
    if (isWrite && context.identify()) this.#member.requests.refusesEarly(context);
  };

  #guarded(handler: Handler, rule: Rule | undefined): MethodHandler {
    if (handler.kind === "request") {
      return {
        kind: "request",
        handle: (call, request) => {
          const context = this.#contextOf(call, rule);
          // This comes first, because a token that is newer than the replica's data would wait for the leader too.
          const isIsolated = rule !== undefined && this.#member.isIsolatedReplica === true;
          if (isIsolated && isRefusedInIsolation(call, request)) return context.refuse("notSupportedForLearner");
          if (rule === undefined || rule.access === "anybody" || context.identify()) {
            this.#handle(context, handler, rule, request);
          } else {
            this.#handleOnceIdentified(context, handler, rule, request);
          }
        },
      };
    }
    return {
      kind: "stream",
      open: (call) => {
        const context = this.#contextOf(call, rule);
        const begin = (): StreamReceiver => {
          const refusal = this.#refusal(context, rule, undefined);
          if (refusal !== undefined) {
            call.end(statusOf(refusal));
            return ignored;
          }
          if (rule !== undefined && requiresLeader(call)) this.#leaderless.watch(call);
          return guardedReceiver(context, () => handler.open(context));
        };
        if (isKnown(context, rule)) return begin();
        return receiveLater(call, begin, (done) => this.#member.authentication.learn(call, done));
      },
    };
  }

  /** This is a method of its own, so that the calls of known requesters make no closure. */
  #handleOnceIdentified(context: Context, handler: RequestHandler, rule: Rule | undefined, request: Uint8Array): void {
    if (!this.#unidentified.take(request.length)) return context.refuse("requestTooManyRequests");
    const kept = new Uint8Array(request);
    this.#member.authentication.learn(context.call, () => {
      this.#unidentified.release(kept.length);
      this.#handle(context, handler, rule, kept);
    });
  }

  #handle(context: Context, handler: RequestHandler, rule: Rule | undefined, request: Uint8Array): void {
    try {
      const refusal = this.#refusal(context, rule, request);
      if (refusal === undefined) handler.handle(context, request);
      else context.refuse(refusal);
    } catch (error) {
      context.failed(error);
    }
  }

  /** Without a rule the call is the member's own, made for somebody whose certificate it names. */
  #contextOf(call: ServerCall, rule: Rule | undefined): Context {
    if (rule !== undefined) return new Context(call, this.#contexts);
    const peer = { commonName: call.header(commonNameHeader) };
    const isMember = call.header(memberHeader) !== undefined;
    return new Context(call, this.#contexts, { header: (name) => call.header(name), peer, isMember });
  }

  #refusal(context: Context, rule: Rule | undefined, request: Uint8Array | undefined): Refusal | undefined {
    // This also applies to the member's own calls, because it takes its backups through them.
    if (isQuarantined(this.#member.quarantine, context.call.path)) return "corrupt";
    if (rule === undefined) return undefined;
    const { learner, access } = rule;
    if (this.#member.isLearner && learner !== "serves") {
      const message = this.#member.learner?.refusal;
      if (message !== undefined) return { code: StatusCode.unavailable, message };
      const isServed =
        this.#member.isReplica === true ||
        (learner === "serializable" && request !== undefined && isSerializable(kv.range.path, request));
      if (!isServed) return "notSupportedForLearner";
    }
    if (requiresLeader(context.call) && this.#member.leader === 0n && !this.#member.isChangingLeader) return "noLeader";
    return access === "user" || access === "root" ? this.#member.requests.refusalTo(context, access) : undefined;
  }
}

const ignored: StreamReceiver = { onMessage: () => {}, onHalfClose: () => {} };

/**
 * Returns false when the caller cannot be identified synchronously. The member's own client was admitted before (`rule`
 * undefined).
 */
function isKnown(context: Context, rule: Rule | undefined): boolean {
  return rule === undefined || rule.access === "anybody" || context.caller !== undefined;
}

/** What arrives before the receiver is there waits for it; the client can send little more meanwhile. */
function receiveLater(call: ServerCall, begin: () => StreamReceiver, wait: (done: () => void) => void): StreamReceiver {
  let receiver: StreamReceiver | undefined;
  const early: ((receiver: StreamReceiver) => void)[] = [];
  call.pauseReceiving();
  wait(() => {
    if (call.ended) return;
    receiver = begin();
    for (const deliver of early.splice(0)) deliver(receiver);
    call.resumeReceiving();
  });
  const deliver = (delivery: (to: StreamReceiver) => void): void => {
    if (receiver === undefined) early.push(delivery);
    else delivery(receiver);
  };
  return {
    onMessage: (message) => {
      const kept = receiver === undefined ? new Uint8Array(message) : message;
      deliver((to) => to.onMessage(kept));
    },
    onHalfClose: () => deliver((to) => to.onHalfClose()),
  };
}

function guardedReceiver(context: Context, open: () => StreamReceiver): StreamReceiver {
  let receiver = ignored;
  const guard = (work: () => void): void => {
    try {
      work();
    } catch (error) {
      receiver = ignored;
      context.failed(error);
    }
  };
  guard(() => {
    receiver = open();
  });
  return {
    onMessage: (message) => guard(() => receiver.onMessage(message)),
    onHalfClose: () => guard(() => receiver.onHalfClose()),
  };
}

/** Source: etcd api/v3rpc/rpctypes/metadatafields.go. */
function requiresLeader(call: ServerCall): boolean {
  return call.header("hasleader") === "true";
}
