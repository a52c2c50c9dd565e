/** A client's write, from its admission to its response. It is one object, because closures would cost each put more. */

import { emptyBytes, type InternalField, type Reason } from "@etcd-ts/api";
import type { Backend, Outcome, Quota } from "@etcd-ts/store";
import type { ProposalDone, ProposalOutcome, Writer } from "../consensus/proposals.js";
import type { SlowRequests } from "../observability/telemetry/slow-requests.js";
import type { Refusal } from "../refusal.js";
import { writes } from "../scheduler/limits.js";
import type { WaitingWrite, WriteQueue, WriteTicket } from "../scheduler/write-queue.js";
import type { Caller, RequestContext } from "./request-context.js";

/** The outcome of that kind; several kinds may share a type. */
export type OutcomeOf<Kind, Each = Outcome> = Each extends { readonly kind: infer Kinds }
  ? Kind extends Kinds
    ? Each
    : never
  : never;

/** A request that is put into the log. */
export interface Write<Kind extends Outcome["kind"]> {
  readonly field: InternalField;
  /** What applying it results in, unless it is refused. */
  readonly result: Kind;
  /** The request as Go's encoder would write it, since Go members must be able to read it; copied before it is proposed. */
  readonly bytes: Uint8Array;
  /** The number of bytes by which it may let the database grow; with 0, the quota is not checked. */
  readonly costBytes: number;
  /** Says why the write is invalid. The quota is checked first, as in etcd. */
  readonly refusal: Reason | undefined;
  /** Its response may be much larger than the request, so it waits for the response budget, as reads do. */
  readonly returnsKeys?: boolean;
  /** What applying it is expected to cost beyond its size; see `writes` in scheduler/limits.ts. */
  readonly workBytes?: number;
  /** When it had been checked, if that was long after it arrived. */
  readonly checkedMs?: number | undefined;
}

export interface WritePorts {
  /** `arrivedMs` says when the request came. */
  propose(
    field: InternalField,
    request: Uint8Array,
    sender: Caller,
    done: ProposalDone,
    arrivedMs: number,
    writer: Writer,
  ): void;
  /** Returns when the last entry was applied. */
  appliedAtMs(): number;
  /** How long applying the last entry took. */
  applyMs(): number;
  readonly slow: Pick<SlowRequests, "msMax" | "write">;
  readonly writes: WriteQueue;
  readonly quota: Quota;
  backend(): Backend;
  /** Tells the cluster that this member's database is full; `done` when all know it. */
  raiseNoSpace(done: () => void): void;
}

/** Returns true if the write does not fit. It is then refused, once the alarm has been raised. */
export function refuseAboveQuota(ports: WritePorts, requester: RequestContext, costBytes: number): boolean {
  if (ports.quota.allows(ports.backend(), costBytes)) return false;
  ports.raiseNoSpace(() => requester.refuse("noSpace"));
  return true;
}

export class PendingWrite<Kind extends Outcome["kind"]> implements WaitingWrite {
  /** The write counts with this size in the write queue. */
  readonly bytes: number;
  /** The encoded request. One that has to wait needs a copy here. */
  request: Uint8Array;
  readonly #ports: WritePorts;
  readonly #requester: RequestContext;
  readonly #field: InternalField;
  readonly #costBytes: number;
  readonly #result: Kind;
  readonly #done: (outcome: OutcomeOf<Kind>) => void;

  constructor(
    ports: WritePorts,
    requester: RequestContext,
    write: Write<Kind>,
    done: (outcome: OutcomeOf<Kind>) => void,
  ) {
    this.bytes = write.bytes.length + writes.entryBytes + (write.workBytes ?? 0);
    this.request = write.bytes;
    this.#ports = ports;
    this.#requester = requester;
    this.#field = write.field;
    this.#costBytes = write.costBytes;
    this.#result = write.result;
    this.#done = done;
  }

  get arrivedMs(): number {
    return this.#requester.arrivedMs;
  }

  get awaitsElection(): boolean {
    return this.#requester.awaitsElection === true;
  }

  get call(): RequestContext {
    return this.#requester;
  }

  refuse(refusal: Refusal): void {
    this.#requester.refuse(refusal);
  }

  propose(ticket: WriteTicket): void {
    const requester = this.#requester;
    const { caller } = requester;
    const { request } = this;
    // The proposal has its own copy.
    this.request = emptyBytes;
    // The quota may have been used up while the write waited.
    if (refuseAboveQuota(this.#ports, requester, this.#costBytes))
      return this.#ports.writes.finished(ticket, undefined, 0);
    requester.isProposed = true;
    const respond: ProposalDone = (outcome) => this.#respond(ticket, outcome);
    // The token may have been revoked while the write waited.
    if (caller === undefined) respond({ kind: "failed", refusal: "invalidAuthToken" });
    else this.#ports.propose(this.#field, request, caller, respond, ticket.timeoutFromMs, requester);
  }

  #respond(ticket: WriteTicket, outcome: ProposalOutcome): void {
    const ports = this.#ports;
    const requester = this.#requester;
    requester.isProposed = false;
    // A repeat has got the response of an earlier attempt.
    if (outcome.kind === "skipped") return ports.writes.finished(ticket, undefined, 0);
    if (outcome.kind !== "failed") ports.writes.applied(ticket, requester, ports.appliedAtMs());
    try {
      const ms = ports.appliedAtMs() - requester.arrivedMs;
      if (ms > ports.slow.msMax && outcome.kind !== "failed") ports.slow.write(requester.call, ms);
      if (outcome.kind === this.#result) this.#done(outcome as OutcomeOf<Kind>);
      else refuse(requester, outcome);
    } catch (error) {
      requester.failed(error);
    }
    if (outcome.kind === "failed") ports.writes.finished(ticket, undefined, 0);
    else ports.writes.finished(ticket, ports.appliedAtMs(), ports.applyMs());
  }
}

function refuse(requester: RequestContext, outcome: ProposalOutcome): void {
  if (outcome.kind === "failed") return requester.refuse(outcome.refusal);
  // Ids are unique, so the outcome is that of this request.
  if (outcome.kind !== "refused") throw new Error(`assertion failed: the outcome is that of a ${outcome.kind}`);
  const { reason, completion } = outcome;
  if (completion === undefined) requester.refuse(reason);
  else completion.onDone(() => requester.refuse(reason));
}
