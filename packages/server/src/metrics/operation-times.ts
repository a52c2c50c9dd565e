/**
 * How long requests and the entries they become take, in etcd's histograms, by kind of request.
 *
 * Source: etcd server/etcdserver/v3_server.go getRequestType, server/etcdserver/apply/uber_applier.go dispatch.
 */

import { InternalField } from "@etcd-ts/api";
import type { Outcome } from "@etcd-ts/store";
import type { Histogram } from "./histogram.js";
import type { MemberMetrics } from "./member-metrics.js";

/** `Put`, `LeaseGrant`, …: what etcd calls a kind of request in labels. */
export const requestTypes: ReadonlyMap<InternalField, string> = new Map(
  Object.entries(InternalField).map(([name, field]) => [field, name.charAt(0).toUpperCase() + name.slice(1)]),
);
/** Kinds that etcd has no name for when it applies them. */
const unnamedApplies: ReadonlySet<InternalField> = new Set([InternalField.authStatus]);

/** The histograms of one kind, made when there is something to put into them, as in etcd. */
class Kind {
  readonly #make: (success: "true" | "false") => Histogram;
  #good: Histogram | undefined;
  #bad: Histogram | undefined;

  constructor(make: (success: "true" | "false") => Histogram) {
    this.#make = make;
  }

  observe(success: boolean, ms: number): void {
    if (success) {
      this.#good ??= this.#make("true");
      this.#good.observe(ms / 1000);
    } else {
      this.#bad ??= this.#make("false");
      this.#bad.observe(ms / 1000);
    }
  }
}

/** Histograms by kind of request. */
class Kinds {
  readonly #make: (field: InternalField, success: "true" | "false") => Histogram;
  readonly #kinds = new Map<InternalField, Kind>();
  /** Most requests are of the kind of the one before. */
  #last: { readonly field: InternalField; readonly kind: Kind } | undefined;

  constructor(make: (field: InternalField, success: "true" | "false") => Histogram) {
    this.#make = make;
  }

  of(field: InternalField): Kind {
    if (this.#last?.field === field) return this.#last.kind;
    const kind = this.#kinds.get(field) ?? new Kind((success) => this.#make(field, success));
    this.#kinds.set(field, kind);
    this.#last = { field, kind };
    return kind;
  }
}

export class OperationTimes {
  readonly #metrics: MemberMetrics;
  readonly #requests: Kinds;
  readonly #applies: Kinds;

  constructor(metrics: MemberMetrics) {
    this.#metrics = metrics;
    const { requestSeconds, applySeconds } = metrics;
    const typeOf = (field: InternalField): string => requestTypes.get(field) ?? "Unknown";
    this.#requests = new Kinds((field, success) => requestSeconds.with(success, typeOf(field)));
    this.#applies = new Kinds((field, success) => {
      return applySeconds.with(unnamedApplies.has(field) ? "unknown" : typeOf(field), success, "v3");
    });
  }

  /** A request has its result, or failed to get one, `ms` after it came. */
  requested(field: InternalField, ending: "result" | "failure", ms: number): void {
    this.#requests.of(field).observe(ending === "result", ms);
  }

  /** An entry was applied. */
  applied(field: InternalField, outcome: Outcome, ms: number): void {
    this.#applies.of(field).observe(outcome.kind !== "refused" || outcome.reason === "compacted", ms);
    const metrics = this.#metrics;
    if (outcome.kind === "leaseGrant") {
      metrics.leasesGranted++;
      metrics.leaseTtlSeconds.observe(outcome.ttl);
    } else if (outcome.kind === "leaseRevoke") metrics.leasesRevoked++;
  }
}
