/**
 * Lease renewals and TTL queries, on whichever member the client contacted: the leader responds from its lessor, others
 * forward to the leader's peer port.
 *  A renewal does not wait for apply, which may be seconds behind, unless apply could change its result.
 *  Source: etcd server/etcdserver/v3_server.go LeaseRenew, LeaseTimeToLive.
 */

import type { Lessor, TimeToLiveResult } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { Refusal } from "../refusal.js";
import type { Scheduler } from "../scheduler/scheduler.js";
import { runSlices, unitSlices } from "../scheduler/slices.js";
import type { ExpiryClock } from "./expiry-clock.js";

/** Source: etcd lease.ErrNotPrimary, which reaches the client unmapped. */
const notPrimary: Refusal = { code: 2, message: "not a primary lessor" };
const appliedWaitMs = 1000;

export interface LeasePorts {
  readonly clock: Clock;
  readonly expiryClock: Pick<ExpiryClock, "now">;
  readonly scheduler: Scheduler;
  readonly counts: Pick<MemberMetrics, "leasesRenewed">;
  readonly lessor: Lessor;
  isLeader(): boolean;
  /** Whether this member still leads; at once when it ticks in time and hears a quorum, else once a quorum has confirmed it. */
  confirmLeadership(done: (leads: boolean) => void): void;
  /** Whether a committed entry that is not applied yet may revoke the lease. */
  isBeingRevoked(id: bigint): boolean;
  /** Waits until what is committed now is applied; false when that takes longer than `timeoutMs`. */
  waitApplied(timeoutMs: number, done: (reached: boolean) => void): void;
  /** Proposes a checkpoint that sets the remaining TTL to 0; `done` when it has been applied or has failed. */
  clearRemainingTtl(id: bigint, done: () => void): void;
  /** Asks the leader. Absent while this member is the only one. */
  readonly forward: LeaseForwarding | undefined;
}

export interface LeaseForwarding {
  renew(id: bigint, done: (result: RenewOutcome) => void, options?: RenewOptions): void;
  timeToLive(id: bigint, keys: boolean, done: (result: TimeToLiveOutcome) => void): void;
  readonly unanswered: RenewalWaits;
}

export interface RenewalWaits {
  /** Since when renewals have waited, or timed out, without any result from this term's leader. */
  readonly sinceMs: number | undefined;
  /**
   * Since when batches have waited without any response. A working leader responds to a batch at once, whereas a single
   * renewal may have to wait for an entry.
   */
  readonly batchesSinceMs: number | undefined;
}

export interface RenewOptions {
  /** The client seems to wait for the response before it goes on, so a follower does not wait for more renewals. */
  readonly isUrgent: boolean;
}

/** `ttl` is the granted one. */
export type RenewOutcome = { readonly ttl: number } | { readonly refusal: Refusal };
export type TimeToLiveOutcome =
  | { readonly ttl: number; readonly grantedTtl: number; readonly keys: readonly string[] }
  | { readonly refusal: Refusal };

export class Leases {
  readonly #ports: LeasePorts;

  constructor(ports: LeasePorts) {
    this.#ports = ports;
  }

  /** See `RenewalWaits.sinceMs`. */
  get unansweredSinceMs(): number | undefined {
    return this.#ports.forward?.unanswered.sinceMs;
  }

  renew(id: bigint, done: (result: RenewOutcome) => void, options?: RenewOptions): void {
    if (!this.#ports.isLeader()) return this.#forwardRenew(id, done, options);
    this.#renewAsLeader(id, done, (isConfirmed) => {
      if (isConfirmed || !this.#ports.isLeader()) this.#forwardRenew(id, done);
      else done({ refusal: notPrimary });
    });
  }

  /** Handles a renewal that another member has forwarded, and does not forward it again. */
  renewHere(id: bigint, done: (result: RenewOutcome) => void): void {
    this.#renewAsLeader(id, done, () => done({ refusal: notPrimary }));
  }

  /** As `renewHere`, but gives undefined if the renewal would have to wait for an entry. */
  renewWithoutWaiting(id: bigint, done: (result: RenewOutcome | undefined) => void): void {
    const noResult = (): void => done(undefined);
    this.#renewAsLeader(id, done, noResult, noResult);
  }

  timeToLive(id: bigint, keys: boolean, done: (result: TimeToLiveOutcome) => void): void {
    const { forward } = this.#ports;
    if (!this.#ports.isLeader()) return forward ? forward.timeToLive(id, keys, done) : done({ refusal: "noLeader" });
    this.timeToLiveHere(id, keys, (result) => {
      // This member has just handed over, or has just taken over and does not keep the leases yet.
      const isChanging = "refusal" in result && result.refusal === "leaderChanged";
      if (isChanging && forward !== undefined) forward.timeToLive(id, keys, done);
      else done(result);
    });
  }

  timeToLiveHere(id: bigint, keys: boolean, done: (result: TimeToLiveOutcome) => void): void {
    this.#ports.waitApplied(appliedWaitMs, (reached) => {
      if (!reached) return done({ refusal: "timeoutWaitAppliedIndex" });
      if (keys) this.#ports.scheduler.queues.reads.run(() => this.#lookAt(id, keys, done));
      else this.#lookAt(id, keys, done);
    });
  }

  #lookAt(id: bigint, keys: boolean, done: (result: TimeToLiveOutcome) => void): void {
    const { lessor, clock, expiryClock, scheduler } = this.#ports;
    const found: TimeToLiveResult = lessor.timeToLive(id, clock.now());
    if (found.kind === "leaseNotFound") return done({ refusal: "leaseNotFound" });
    if (found.kind === "notPrimary") return done({ refusal: "leaderChanged" });
    const { grantedTtl } = found;
    // Clients take a negative TTL for the end of the lease, which may still be renewed after a stall.
    const ttl = found.ttl < 0 && !lessor.isExpired(id, expiryClock.now()) ? 0 : found.ttl;
    if (!keys) return done({ ttl, grantedTtl, keys: [] });
    const copy = unitSlices((budget) => lessor.keysTask(id, budget));
    runSlices(scheduler.queues.bulk, copy, (attached) => done({ ttl, grantedTtl, keys: attached }));
  }

  /**
   * `notLeading` is called instead of `done` if leadership was not confirmed, or the lessor is not the primary one.
   * `insteadOfWaiting` is called if the result depends on an entry that is not applied yet.
   */
  #renewAsLeader(
    id: bigint,
    done: (result: RenewOutcome) => void,
    notLeading: (isConfirmed: boolean) => void,
    insteadOfWaiting?: () => void,
  ): void {
    const ports = this.#ports;
    const { lessor, clock, expiryClock } = ports;
    let isRenewed = false;
    const renew = (afterCheckpoint: boolean): void => {
      const nowMs = clock.now();
      const result = lessor.renew(id, nowMs, { afterCheckpoint, judgedAtMs: expiryClock.now(nowMs) });
      switch (result.kind) {
        case "renewed":
          isRenewed = true;
          ports.counts.leasesRenewed++;
          return done({ ttl: result.ttl });
        case "leaseNotFound":
          return done({ refusal: "leaseNotFound" });
        case "notPrimary":
          return notLeading(true);
        case "expired":
          if (insteadOfWaiting) return insteadOfWaiting();
          lessor.onSettled(id, (settled) =>
            settled === "revoked" ? done({ refusal: "leaseNotFound" }) : notLeading(true),
          );
          return;
        case "checkpointFirst":
          if (insteadOfWaiting) return insteadOfWaiting();
          return ports.clearRemainingTtl(id, () => renew(true));
      }
    };
    ports.confirmLeadership((leads) => {
      if (!leads) return notLeading(false);
      if (lessor.isPrimary && lessor.exists(id) && !ports.isBeingRevoked(id)) return renew(false);
      if (insteadOfWaiting) return insteadOfWaiting();
      // Another member may have acknowledged the grant or the revocation.
      ports.waitApplied(appliedWaitMs, (reached) =>
        reached ? renew(false) : done({ refusal: "timeoutWaitAppliedIndex" }),
      );
    });
    // The lease must not expire while its renewal waits.
    if (!isRenewed) lessor.extend(id, clock.now(), expiryClock.now());
  }

  #forwardRenew(id: bigint, done: (result: RenewOutcome) => void, options?: RenewOptions): void {
    const { forward } = this.#ports;
    if (forward === undefined) done({ refusal: "noLeader" });
    else forward.renew(id, done, options);
  }
}
