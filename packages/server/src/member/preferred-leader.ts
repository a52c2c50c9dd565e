/**
 * Carries out the rules of leader-preference.ts. A leader exchanges pauses and reports with the other voters in rounds,
 * and hands over to a preferred one. While all voters have priority 0 there are no rounds. Takeovers (takeover.ts) use the same
 * request and the same pauses.
 */

import type { PreferenceView } from "@etcd-ts/api";
import { formatDuration } from "@etcd-ts/cli/go-values";
import type { Status } from "@etcd-ts/raft";
import type { Membership } from "@etcd-ts/store";
import type { Leadership } from "../consensus/leadership.js";
import { advantage } from "../consensus/waits.js";
import type { Clock, Logger } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { plainStatusOf, type Refusal } from "../refusal.js";
import {
  everyMember,
  holdMs,
  obstacleOf,
  Pauses,
  type PauseTable,
  rankOf,
  successorAmong,
  type UnfitState,
  type Voter,
  type VoterReport,
} from "./leader-preference.js";
import { type Probe, Takeover, type TakeoverPorts } from "./takeover.js";
import { longWaitTicks, type ProgressReport } from "./takeover-rules.js";

export interface PreferenceMessage {
  readonly pauses: PauseTable;
  readonly probe?: Probe | undefined;
}

export interface PreferenceResponse extends VoterReport {
  readonly pauses: PauseTable;
  /** A member that has takeovers turned off leaves it out. */
  readonly progress?: ProgressReport | undefined;
}

/** `unsupported`: the member is Go etcd or an earlier release. */
export type ExchangeResult = PreferenceResponse | "unsupported" | "failed";

export interface PreferencePeers {
  /** The priority that a member named when it last connected; 0 if it named none. */
  priorityOf(id: bigint): number;
  /** Whether a stream from that member has delivered anything within the read timeout. */
  hears(id: bigint): boolean;
  /** Sends the pauses to a member. It ends within the probe's timeout or else an election timeout, and never rejects. */
  exchange(id: bigint, message: PreferenceMessage): Promise<ExchangeResult>;
}

export interface PreferredLeaderPorts {
  readonly memberId: bigint;
  readonly priority: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
  readonly membership: Pick<Membership, "members" | "voters">;
  readonly leadership: Pick<Leadership, "hasHeardFrom" | "isLeader" | "isTransferring" | "moveLeader">;
  readonly raft: { readonly term: number; readonly committed: number; status(): Pick<Status, "progress"> };
  /** It is undefined for a member that cannot have peers. */
  readonly peers: PreferencePeers | undefined;
  /** It is undefined if takeovers are turned off. */
  readonly takeover?: TakeoverPorts | undefined;
  readonly counts: Pick<MemberMetrics, "handovers">;
  connectedSince(id: bigint): number | undefined;
  appliedIndex(): number;
  unfit(): UnfitState | undefined;
}

/** How long a member with less than the highest priority leads after an operator's move. */
export type Hold = { readonly durationMs: number } | "unlimited";

/** Election timeouts for which a candidate must have been healthy. */
const stableTimeouts = 10;
/** Followers first hear each other about two seconds after they connect, so no obstacle is reported for this long. */
const settleMs = 5000;
/** Election timeouts between two rounds while no voter has a higher priority than the leader. */
const timeoutsAtRest = 4;
/** A leader that stops after this long has kept leadership. It is well above the hour that a lease must get to expire. */
const keptLeadMs = 2 * 3_600_000;

/** A report, with the start of its round and the commit index of the round before. */
interface RoundReport {
  readonly atMs: number;
  readonly expectedIndex: number;
  readonly report: PreferenceResponse;
}

/** What a leader has seen during its term. */
class Observations {
  readonly term: number;
  readonly startMs: number;
  /** The commit index at each tick of the last half election timeout, oldest first. */
  readonly commits: { readonly atMs: number; readonly index: number }[] = [];
  readonly reports = new Map<bigint, RoundReport>();
  readonly healthySince = new Map<bigint, number>();
  readonly loggedReasons = new Map<bigint, string>();
  /** Why the last round did not hand over, by decimal id. */
  reasons: Record<string, string> = {};
  lastRound = { atMs: Number.NEGATIVE_INFINITY, commitIndex: 0 };
  isInRound = false;

  constructor(term: number, startMs: number) {
    this.term = term;
    this.startMs = startMs;
  }
}

export class PreferredLeader {
  /** The voters that automatic membership means to remove. It is kept current on the leader. */
  leavingIds: readonly bigint[] = [];
  readonly #ports: PreferredLeaderPorts;
  readonly #pauses = new Pauses();
  readonly #takeover: Takeover | undefined;
  #seen: Observations | undefined;
  /** Transfers that were begun here and have no result yet. */
  #transferCount = 0;
  #isStopping = false;

  constructor(ports: PreferredLeaderPorts) {
    this.#ports = ports;
    this.#takeover =
      ports.takeover &&
      new Takeover(ports.takeover, {
        pauses: this.#pauses,
        priorityOf: (id) => this.#priorityOf(id),
        isUnfit: () => this.#isStopping || ports.unfit() !== undefined,
        probe: async (id, probe) => {
          const result = await this.#exchange(id, probe);
          return result === "failed"
            ? result
            : ((result === "unsupported" ? undefined : result.progress) ?? "no report");
        },
        announce: () => void this.#announce(),
      });
  }

  /** This member's part of the cluster report. */
  get view(): PreferenceView {
    const { priority, clock } = this.#ports;
    const isHeld = this.#pauses.remainingMs(everyMember, clock.now()) > 0;
    return { priority, isHeld, reasons: this.#seen?.reasons ?? {} };
  }

  /** To be called at each tick. */
  ticked(nowMs: number): void {
    const { leadership, raft, electionTimeoutMs, priority } = this.#ports;
    this.#takeover?.ticked(nowMs);
    const highest = leadership.isLeader ? this.#highestPriority() : 0;
    if (highest === 0) {
      this.#seen = undefined;
      return;
    }
    if (this.#seen?.term !== raft.term) this.#seen = new Observations(raft.term, nowMs);
    const seen = this.#seen;
    seen.commits.push({ atMs: nowMs, index: raft.committed });
    while (nowMs - (seen.commits[0]?.atMs ?? nowMs) > electionTimeoutMs / 2) seen.commits.shift();
    const intervalMs = electionTimeoutMs * (highest > priority ? 1 : timeoutsAtRest);
    if (!seen.isInRound && !this.#isStopping && nowMs - seen.lastRound.atMs >= intervalMs) void this.#round(seen);
  }

  /** The member begins to shut down. Call this before it hands over. */
  stopping(): void {
    const { clock, memberId } = this.#ports;
    if (this.#isStopping) return;
    this.#isStopping = true;
    const nowMs = clock.now();
    if (this.#seen === undefined || nowMs - this.#seen.startMs < keptLeadMs) return;
    // The others may lead only for a moment in each rolling restart, and so never get this far themselves.
    const notPaused = this.#otherVoterIds().filter((id) => this.#pauses.remainingMs(id, nowMs) === 0);
    for (const id of [memberId, ...notPaused]) this.#pauses.reset(id, nowMs);
  }

  /** Takes the pauses that another voter has sent, and returns the response. */
  respond({ pauses, probe }: PreferenceMessage): PreferenceResponse {
    const { clock, peers, appliedIndex, unfit } = this.#ports;
    this.#merge(pauses);
    if (probe !== undefined) this.#takeover?.probed(probe);
    return {
      progress: this.#takeover?.report,
      unfit: this.#isStopping ? "stopping" : unfit(),
      appliedIndex: appliedIndex(),
      hears: this.#otherVoterIds().filter((id) => peers?.hears(id) === true),
      pauses: this.#pauses.table(clock.now()),
    };
  }

  /** Chooses the successor for a handover that begins now and cannot wait. Without priorities it is the first of `ids` that is not paused. */
  successor(ids: readonly bigint[]): bigint | undefined {
    const nowMs = this.#ports.clock.now();
    if (this.#highestPriority() === 0) return ids.find((id) => this.#pauses.remainingMs(id, nowMs) === 0) ?? ids[0];
    const voters = this.#voters(ids);
    const chosen = successorAmong(voters);
    if (chosen === undefined) return undefined;
    if (rankOf(chosen, voters) > 0) this.#pauses.attempted(chosen.id, nowMs);
    this.#announce();
    return chosen.id;
  }

  /** An operator's transfer. `done` gets the hold, if the new leader does not have the highest priority. */
  moveLeader(to: bigint, done: (refusal: Refusal | undefined, hold?: Hold) => void): void {
    const { clock, logger, memberId, raft } = this.#ports;
    this.#transfer(to, (refusal) => {
      const highest = this.#highestPriority();
      if (refusal !== undefined || highest === 0) return done(refusal);
      const durationMs = this.#priorityOf(to) < highest ? holdMs : 0;
      this.#pauses.hold({ durationMs, term: raft.term }, clock.now());
      for (const id of [memberId, to]) this.#pauses.reset(id, clock.now());
      const told = this.#announce().get(to);
      if (durationMs === 0) return done(undefined);
      logger.log("info", "leadership was moved to a lower priority; priorities are ignored for a while", {
        "leader-member-id": to.toString(16),
        hold: formatDuration(durationMs),
      });
      // The operator may stop this member as soon as the call returns.
      void Promise.resolve(told).then((result) =>
        done(undefined, result === "unsupported" ? "unlimited" : { durationMs }),
      );
    });
  }

  async #round(seen: Observations): Promise<void> {
    const { clock, raft, leadership } = this.#ports;
    const expectedIndex = seen.lastRound.commitIndex;
    seen.lastRound = { atMs: clock.now(), commitIndex: raft.committed };
    seen.isInRound = true;
    const results = await Promise.all([...this.#announce()].map(async ([id, result]) => [id, await result] as const));
    seen.isInRound = false;
    seen.reports.clear();
    for (const [id, report] of results) {
      if (typeof report !== "string") seen.reports.set(id, { atMs: seen.lastRound.atMs, expectedIndex, report });
    }
    // An exception in a deferred call ends the member in the usual way, unlike one in this promise.
    clock.defer(() => {
      if (seen.term === raft.term && leadership.isLeader && !this.#isStopping) this.#decide(seen);
    });
  }

  #decide(seen: Observations): void {
    const { clock, priority, electionTimeoutMs, leadership, connectedSince } = this.#ports;
    const nowMs = clock.now();
    const voters = this.#voters(this.#otherVoterIds());
    const heldMs = this.#pauses.remainingMs(everyMember, nowMs);
    const stableMs = stableTimeouts * electionTimeoutMs;
    seen.reasons = {};
    let best: Voter | undefined;
    for (const voter of voters.filter((each) => each.priority > priority)) {
      const obstacle = obstacleOf(voter, voters);
      // It may have restarted between two rounds.
      const healthySince = Math.max(seen.healthySince.get(voter.id) ?? nowMs, connectedSince(voter.id) ?? nowMs);
      if (obstacle === undefined) seen.healthySince.set(voter.id, healthySince);
      else seen.healthySince.delete(voter.id);
      if (heldMs > 0) this.#explain(seen, voter, "an operator has moved the leader", heldMs);
      else if (obstacle !== undefined) this.#explain(seen, voter, obstacle, 0);
      else if (nowMs - healthySince < stableMs && voter.pausedMs <= stableMs) continue;
      else if (voter.pausedMs > 0) this.#explain(seen, voter, "it did not take or keep leadership", voter.pausedMs);
      else if (voter.priority > (best?.priority ?? 0)) best = voter;
    }
    if (voters.some(({ id }) => (connectedSince(id) ?? Number.NEGATIVE_INFINITY) > nowMs - settleMs)) seen.reasons = {};
    if (best !== undefined && this.#transferCount === 0 && !leadership.isTransferring) this.#handOver(seen, best);
  }

  #handOver(seen: Observations, { id, priority }: Voter): void {
    const { clock, logger, memberId } = this.#ports;
    const pauseMs = this.#pauses.attempted(id, clock.now());
    this.#pauses.reset(memberId, clock.now());
    this.#announce();
    seen.healthySince.delete(id);
    seen.loggedReasons.delete(id);
    this.#ports.counts.handovers.priority++;
    const fields = { "preferred-member-id": id.toString(16), "preferred-priority": priority };
    logger.log("info", "handing leadership to a member with a higher priority", {
      ...fields,
      "local-priority": this.#ports.priority,
      "next-attempt-not-before": formatDuration(pauseMs),
    });
    this.#transfer(id, (refusal) => {
      if (refusal === undefined) return;
      logger.log("warn", "the preferred member did not take over", {
        ...fields,
        error: plainStatusOf(refusal).message,
      });
    });
  }

  #transfer(to: bigint, done: (refusal: Refusal | undefined) => void): void {
    this.#transferCount++;
    this.#ports.leadership.moveLeader(to, (refusal) => {
      this.#transferCount--;
      done(refusal);
    });
  }

  /** Records a reason, and logs it when it differs from the last one for that voter. */
  #explain(seen: Observations, { id, priority }: Voter, reason: string, remainingMs: number): void {
    seen.reasons[String(id)] = reason;
    if (seen.loggedReasons.get(id) === reason) return;
    seen.loggedReasons.set(id, reason);
    this.#ports.logger.log("info", "not handing leadership to a member with a higher priority", {
      "preferred-member-id": id.toString(16),
      "preferred-priority": priority,
      reason,
      ...(remainingMs > 0 && { remaining: formatDuration(Math.ceil(remainingMs / 1000) * 1000) }),
    });
  }

  /** Sends the pauses to all other voters, and takes what is newer in their responses. */
  #announce(): ReadonlyMap<bigint, Promise<ExchangeResult>> {
    return new Map(this.#otherVoterIds().map((id) => [id, this.#exchange(id)]));
  }

  async #exchange(id: bigint, probe?: Probe): Promise<ExchangeResult> {
    const { clock, peers } = this.#ports;
    const result = (await peers?.exchange(id, { pauses: this.#pauses.table(clock.now()), probe })) ?? "failed";
    if (typeof result !== "string") this.#merge(result.pauses);
    return result;
  }

  #merge(pauses: PauseTable): void {
    const { clock, membership } = this.#ports;
    const memberIds = membership.members().map(({ id }) => id);
    this.#pauses.merge(pauses, memberIds, clock.now());
  }

  #voters(ids: readonly bigint[]): readonly Voter[] {
    const { clock, raft, leadership, connectedSince } = this.#ports;
    const { progress } = raft.status();
    const storedIndex = this.#seen?.commits[0]?.index ?? raft.committed;
    return ids.map((id) => {
      const last = this.#seen?.reports.get(id);
      // A report from before the current connection may be that of an earlier process.
      const isCurrent = last !== undefined && last.atMs >= (connectedSince(id) ?? Number.POSITIVE_INFINITY);
      const hasStored = (progress.find((each) => each.id === id)?.match ?? 0) >= storedIndex;
      const appliesLate = isCurrent && last.report.appliedIndex < last.expectedIndex;
      return {
        id,
        priority: this.#priorityOf(id),
        responds: leadership.hasHeardFrom(id) && connectedSince(id) !== undefined,
        keepsUp: hasStored && !appliesLate && !(isCurrent && this.#isSlow(last.report)),
        isLeaving: this.leavingIds.includes(id),
        pausedMs: this.#pauses.remainingMs(id, clock.now()),
        report: isCurrent ? last.report : undefined,
      };
    });
  }

  /** Whether the voter's own delays are so long, and so unlike another's, that leadership would be taken from it again. */
  #isSlow({ progress }: PreferenceResponse): boolean {
    const { takeover } = this.#ports;
    if (progress === undefined || takeover === undefined) return false;
    const delaysMs = [...(this.#seen?.reports.values() ?? [])].flatMap(({ report }) => report.progress?.delayMs ?? []);
    return progress.delayMs > Math.max(longWaitTicks * takeover.heartbeatMs, advantage * Math.min(...delaysMs));
  }

  #otherVoterIds(): readonly bigint[] {
    const { membership, memberId } = this.#ports;
    return membership.voters().flatMap(({ id }) => (id === memberId ? [] : [id]));
  }

  #priorityOf(id: bigint): number {
    const { memberId, priority, peers } = this.#ports;
    return id === memberId ? priority : (peers?.priorityOf(id) ?? 0);
  }

  #highestPriority(): number {
    return this.#ports.membership.voters().reduce((highest, { id }) => Math.max(highest, this.#priorityOf(id)), 0);
  }
}
