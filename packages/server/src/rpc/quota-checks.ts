/** Puts the checks of quotas and rate limits in front of the handlers that they concern. */

import { election, kv, lease, lock, messageBytes } from "@etcd-ts/api";
import type { RequestOp, TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { ServerCall } from "@etcd-ts/grpc";
import { Budget, noLeaseKeys, runToEnd, smallTxnBytesMax, type Task } from "@etcd-ts/store";
import type { Member } from "../member/member.js";
import type { CallListener, CallRecord } from "../observability/telemetry/call-listeners.js";
import type { Quotas } from "../quotas/quotas.js";
import { writesRules } from "../quotas/rule-table.js";
import type { UserQuota } from "../quotas/user-quota.js";
import type { Refusal } from "../refusal.js";
import type { Context } from "./context.js";
import { decodeRequest, type Handler, type Handlers, type RequestHandler } from "./method.js";

/** What frees resources or keeps a lease alive is never limited, nor is administration. */
const rateLimited: ReadonlySet<string> = new Set(
  [
    ...[kv.range, kv.rangeStream, kv.put, kv.deleteRange, kv.txn],
    ...[lease.leaseGrant, lease.leaseTimeToLive, lease.leaseLeases],
    ...[lock.lock, election.campaign, election.proclaim, election.leader],
  ].map(({ path }) => path),
);

/** As a listener it charges responses to the rate limits. */
export class QuotaChecks implements CallListener {
  readonly #member: Pick<Member, "auth" | "ids" | "requests">;
  readonly #quotas: Quotas;
  readonly #charged = new WeakMap<ServerCall, readonly UserQuota[]>();

  constructor(member: Pick<Member, "auth" | "ids" | "requests">, quotas: Quotas) {
    this.#member = member;
    this.#quotas = quotas;
  }

  /** `own` is for the calls that the member makes on a client's behalf, whose outer call has met the rate limits. */
  guard(handlers: Handlers, caller: "client" | "own"): Handlers {
    const quotas = this.#quotas;
    const guarded = (path: string, handler: Handler): Handler => {
      if (handler.kind !== "request" || !rateLimited.has(path)) return handler;
      return {
        ...handler,
        handle: (context, request) => {
          if (!quotas.isActive(context.arrivedMs)) handler.handle(context, request);
          else if (caller === "own" || this.#isWithinRates(context, request)) this.#handle(context, handler, request);
        },
      };
    };
    return new Map([...handlers].map(([path, handler]) => [path, guarded(path, handler)]));
  }

  /** The check of a transaction that is too large to be decoded in front of its handler. */
  *largeTxnRefusal(context: Context, value: TxnRequest, budget: Budget): Task<Refusal | undefined> {
    const op = { request: { kind: "requestTxn", value } } as const;
    const forbidden = this.#quotas.hasRules ? this.#member.requests.refusalTo(context, "root") : undefined;
    if (forbidden !== undefined && (yield* writesRules([op], budget))) return forbidden;
    if (!this.#quotas.limitsPrefixes) return undefined;
    const { auth, requests } = this.#member;
    const { caller } = context;
    const denied =
      caller === undefined
        ? requests.refusalTo(context, "user")
        : yield* auth.refuseTxnTask(caller, value, noLeaseKeys, budget);
    return denied ?? (yield* this.#quotas.admitWrite(context, op, budget));
  }

  hears({ path }: { readonly path: string }): boolean {
    return rateLimited.has(path);
  }

  begin(call: ServerCall): CallRecord | undefined {
    if (!this.#quotas.isActive(call.arrivedMs) || !this.#quotas.limitsUsers) return undefined;
    const sent = (bytes: number): void => {
      for (const quota of this.#charged.get(call) ?? []) quota.charge(0, bytes);
    };
    return { received: () => {}, sent, ended: () => {} };
  }

  #isWithinRates(context: Context, request: Uint8Array): boolean {
    if (!this.#quotas.limitsUsers) return true;
    const admitted = this.#quotas.admitRequest(context.clientName, request.length, context.arrivedMs);
    if (!Array.isArray(admitted)) context.refuse(admitted);
    else if (admitted.length > 0) this.#charged.set(context.call, admitted);
    return Array.isArray(admitted);
  }

  #handle(context: Context, handler: RequestHandler, request: Uint8Array): void {
    const { call } = context;
    if (call.path === lease.leaseGrant.path) return this.#grant(context, handler, request);
    const checksWrites = this.#quotas.limitsPrefixes || this.#member.auth.isEnabled;
    if (checksWrites && call.path === kv.put.path) {
      const value = decodeRequest(call, kv.put.request, request);
      if (value !== undefined) this.#checkWrite(context, { kind: "requestPut", value });
    } else if (checksWrites && call.path === kv.deleteRange.path) {
      const value = decodeRequest(call, kv.deleteRange.request, request);
      if (value !== undefined) this.#checkWrite(context, { kind: "requestDeleteRange", value });
    } else if (checksWrites && call.path === kv.txn.path && request.length <= smallTxnBytesMax) {
      const value = decodeRequest(call, kv.txn.request, request);
      if (value !== undefined) this.#checkWrite(context, { kind: "requestTxn", value });
    }
    if (!call.ended) handler.handle(context, request);
  }

  #checkWrite(context: Context, request: NonNullable<RequestOp["request"]>): void {
    // A user with a wide permission could otherwise lift its own limits.
    if (runToEnd(writesRules([{ request }], new Budget(Number.POSITIVE_INFINITY)))) {
      const forbidden = this.#member.requests.refusalTo(context, "root");
      if (forbidden !== undefined) return context.refuse(forbidden);
      // A rule can be changed even if a quota on a short prefix covers its key.
      if (request.kind === "requestPut") return;
    }
    if (!this.#quotas.limitsPrefixes || request.kind === "requestDeleteRange") return;
    // A caller without permission learns nothing of the prefix and reserves nothing.
    const denied = this.#member.requests.refusal(context, {
      refusal: (auth, caller) => auth.refuse(caller, request, noLeaseKeys),
    });
    const refusal =
      denied ?? runToEnd(this.#quotas.admitWrite(context, { request }, new Budget(Number.POSITIVE_INFINITY)));
    if (refusal !== undefined) context.refuse(refusal);
  }

  #grant(context: Context, handler: RequestHandler, bytes: Uint8Array): void {
    const user = context.clientName;
    if (!this.#quotas.limitsLeases(user)) return handler.handle(context, bytes);
    const request = decodeRequest(context.call, lease.leaseGrant.request, bytes);
    if (request === undefined) return;
    const id = request.id === 0n ? this.#member.ids.nextLeaseId() : request.id;
    const refusal = this.#quotas.admitLease(user, id, context);
    if (refusal === undefined)
      handler.handle(context, messageBytes(lease.leaseGrant.request, { id, ttl: request.ttl }));
    else context.refuse(refusal);
  }
}
