/**
 * Carries out the rules of takeover-rules.ts. A voter that waits exchanges reports with the others, and a follower takes the
 * lead if they show that it would do much better. While nobody waits, nothing is sent.
 */

import { formatDuration } from "@etcd-ts/cli/go-values";
import type { Membership } from "@etcd-ts/store";
import type { Consensus } from "../consensus/consensus.js";
import type { Clock, Logger } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { type Pauses, takeovers } from "./leader-preference.js";
import {
  bandwidthTrial,
  closesConnection,
  cutOffFellow,
  dissatisfiedQuorum,
  type Fellow,
  isBusy,
  longWaitTicks,
  type Prober,
  type ProgressReport,
  padsProbeOfLeader,
  probeBytes,
  probeTimeouts,
  type Situation,
  type TrialPart,
  trialPauseTimeouts,
  WaitWindow,
} from "./takeover-rules.js";
import { VoterProbes } from "./voter-probes.js";

/** A request that carries a report. Its body is filled up to `paddedBytes`. */
export interface Probe {
  readonly from: bigint;
  readonly progress: ProgressReport;
  readonly paddedBytes?: number;
  readonly timeoutMs?: number;
  /** Its connection is not used again, so that further probes show whether new connections work. */
  readonly closesConnection?: boolean;
}

export interface TakeoverPorts {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly counts: Pick<MemberMetrics, "handovers">;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly membership: Pick<Membership, "voters">;
  readonly raft: { readonly term: number; readonly lead: bigint };
  readonly consensus: Pick<
    Consensus,
    "askForLead" | "forcedElection" | "isCopyingDatabase" | "linearizableRead" | "waits"
  >;
}

/** What a takeover shares with the preferred leader. */
export interface SharedPreference {
  readonly pauses: Pauses;
  priorityOf(id: bigint): number;
  /** Whether this member is quarantined, defragmenting or stopping. */
  isUnfit(): boolean;
  /** Exchanges the pauses and the reports. Never rejects. */
  probe(id: bigint, probe: Probe): Promise<ProgressReport | "no report" | "failed">;
  /** Sends the pauses to all other voters. */
  announce(): void;
}

/** Ticks by which each candidate lets the one before it go first. */
const ticksPerRank = 3;

/** What is known since the waits began. */
class Episode {
  readonly voters = new Map<bigint, VoterProbes>();
  /** When the reads of `#read` began that have not ended, oldest first. The request timeout limits their number. */
  readonly readsSinceMs = new Set<number>();
  /** Ticks in a row at which the rules have allowed a takeover. */
  dueTicks = 0;
  leaderBusyAtMs = Number.NEGATIVE_INFINITY;
  failedTrials = 0;
  nextTrialAtMs = Number.NEGATIVE_INFINITY;

  probesOf(id: bigint): VoterProbes {
    const probes = this.voters.get(id) ?? new VoterProbes();
    this.voters.set(id, probes);
    return probes;
  }
}

export class Takeover {
  readonly #ports: TakeoverPorts;
  readonly #shared: SharedPreference;
  #term = 0;
  /** The leader of that term. A member that is cut off from it remembers it, or learns of it from the reports. */
  #leader = 0n;
  #window: WaitWindow;
  #episode: Episode | undefined;
  /** When a probe of a voter that waits last arrived. */
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #dissatisfiedAtMs = Number.NEGATIVE_INFINITY;

  constructor(ports: TakeoverPorts, shared: SharedPreference) {
    this.#ports = ports;
    this.#shared = shared;
    this.#window = new WaitWindow(ports.heartbeatMs);
  }

  get report(): ProgressReport {
    const { memberId, raft, consensus } = this.#ports;
    const leads = raft.lead === memberId;
    const distanceMs = this.#distanceMs;
    const hasFailed = this.#episode?.voters.get(this.#leader)?.hasFailed;
    // Until the first probe has ended, distance may explain any wait.
    const followerWaitMs = hasFailed === undefined ? 0 : this.#window.waitMs(distanceMs);
    return {
      term: this.#term,
      leader: this.#leader,
      waitMs: Math.round(leads ? consensus.waits.latest.waitMs : followerWaitMs),
      delayMs: Math.round(this.#window.delayMs),
      isWaiting: !leads && this.#window.isSuspicious(distanceMs),
      isCutOff: hasFailed === true,
      isBusy: leads && this.#isBusy,
    };
  }

  /** Another voter's probe has arrived. */
  probed({ from, progress }: Probe): void {
    if (!this.#otherVoterIds().includes(from)) return;
    const nowMs = this.#ports.clock.now();
    if (progress.isWaiting || from === this.#leader) this.#askedAtMs = nowMs;
    this.#episode ??= new Episode();
    this.#episode.probesOf(from).heardAtMs = nowMs;
    this.#noteReport(this.#episode, from, progress);
  }

  /** To be called at each tick. */
  ticked(nowMs: number): void {
    const { memberId, raft, consensus, heartbeatMs, electionTimeoutMs } = this.#ports;
    if (raft.term !== this.#term) this.#beginTerm();
    if (raft.lead !== 0n) this.#leader = raft.lead;
    const sample = consensus.waits.latest;
    const leads = raft.lead === memberId;
    const [readSinceMs = nowMs] = this.#episode?.readsSinceMs ?? [];
    const waitMs = Math.max(sample.waitMs, nowMs - readSinceMs, this.#leadersWaitMs(nowMs));
    if (!leads) this.#window.add({ ...sample, waitMs });
    const waits = leads ? sample.waitMs > longWaitTicks * heartbeatMs : this.#window.isSuspicious(0);
    const isAsked = nowMs - this.#askedAtMs < electionTimeoutMs;
    // A candidate may act on a report that is an election timeout old, and then needs this member's help.
    if (nowMs - this.#dissatisfiedAtMs >= electionTimeoutMs) consensus.forcedElection.unwanted = 0n;
    if ((!waits && !isAsked) || !this.#hasFellows()) {
      this.#episode = undefined;
      return;
    }
    this.#episode ??= new Episode();
    const episode = this.#episode;
    const own = this.report;
    const hasWaitingFellow = this.#waitingFellowCount(nowMs) > 0;
    const probesFellows = leads ? waits : own.isWaiting || hasWaitingFellow;
    for (const id of this.#otherVoterIds()) if (id === this.#leader ? waits : probesFellows) this.#probe(episode, id);
    if (leads) return;
    if (hasWaitingFellow) this.#read(episode, nowMs);
    if (own.waitMs > 0) {
      consensus.forcedElection.unwanted = this.#leader;
      this.#dissatisfiedAtMs = nowMs;
    }
    this.#decide(episode, own, nowMs);
  }

  get #isBusy(): boolean {
    const { clock, consensus, electionTimeoutMs } = this.#ports;
    const { waits, isCopyingDatabase } = consensus;
    const work = { overworkedAtMs: waits.overworkedAtMs, isCopyingDatabase, isUnfit: this.#shared.isUnfit() };
    return isBusy(work, { nowMs: clock.now(), electionTimeoutMs });
  }

  get #distanceMs(): number {
    const { clock, electionTimeoutMs } = this.#ports;
    return this.#episode?.voters.get(this.#leader)?.distanceMs(clock.now() - electionTimeoutMs) ?? 0;
  }

  #beginTerm(): void {
    this.#term = this.#ports.raft.term;
    this.#leader = 0n;
    this.#window = new WaitWindow(this.#ports.heartbeatMs);
    this.#episode = undefined;
    this.#askedAtMs = Number.NEGATIVE_INFINITY;
    this.#dissatisfiedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** A follower may have no clients whose calls would show whether it is served as badly as its fellow. */
  #read({ readsSinceMs }: Episode, nowMs: number): void {
    const { consensus, heartbeatMs } = this.#ports;
    // Frequent writes show it already, and further messages would make them wait longer on a link that loses packets.
    if (nowMs - consensus.waits.proposedAtMs <= longWaitTicks * heartbeatMs || this.#shared.isUnfit()) return;
    readsSinceMs.add(nowMs);
    consensus.linearizableRead(() => readsSinceMs.delete(nowMs));
  }

  /** Only the leader knows that the entries of its own clients, or leases, wait. */
  #leadersWaitMs(nowMs: number): number {
    const probes = this.#episode?.voters.get(this.#leader);
    if (probes?.report?.term !== this.#term || probes.report.leader !== this.#leader) return 0;
    return nowMs - probes.reportedAtMs <= (longWaitTicks + 1) * this.#ports.heartbeatMs ? probes.report.waitMs : 0;
  }

  #waitingFellowCount(nowMs: number): number {
    const sinceMs = nowMs - this.#ports.electionTimeoutMs;
    const voters = [...(this.#episode?.voters.values() ?? [])];
    return voters.filter(({ report, heardAtMs }) => report?.isWaiting === true && heardAtMs > sinceMs).length;
  }

  get #prober(): Prober {
    const { clock, consensus, membership } = this.#ports;
    return {
      isWaiting: this.report.isWaiting,
      renewalWaitMs: consensus.waits.renewalWaitMs,
      knowsDistance: this.#episode?.voters.get(this.#leader)?.hasResponded === true,
      waitingFellowCount: this.#waitingFellowCount(clock.now()),
      voterCount: membership.voters().length,
    };
  }

  /** The leader's own probes are small, because they have to pass a link that drops large packets. */
  #probe(episode: Episode, id: bigint): void {
    const { memberId, clock, heartbeatMs } = this.#ports;
    const probes = episode.probesOf(id);
    const sentAtMs = clock.now();
    const intervalMs = (longWaitTicks - 0.5) * heartbeatMs;
    if (!probes.begin(sentAtMs, intervalMs)) return;
    const isPadded = id === this.#leader ? padsProbeOfLeader(this.#prober) : memberId !== this.#leader;
    void this.#send(id, isPadded ? probeBytes : 0).then((result) => {
      probes.end(clock.now(), { hasFailed: result === "failed" });
      if (typeof result !== "string") this.#noteReport(episode, id, result);
      // A leader that was stopped runs now, so a probe that follows at once measures its distance.
      const isLate = result !== "failed" && clock.now() - sentAtMs >= intervalMs;
      if (isLate && id === this.#leader && episode === this.#episode && !this.#shared.isUnfit()) {
        clock.defer(() => this.#probe(episode, id));
      }
    });
  }

  #send(id: bigint, paddedBytes: number): ReturnType<SharedPreference["probe"]> {
    const { memberId: from, electionTimeoutMs } = this.#ports;
    const timeoutMs = probeTimeouts * electionTimeoutMs;
    const closes = closesConnection(this.#prober);
    return this.#shared.probe(id, { from, progress: this.report, paddedBytes, timeoutMs, closesConnection: closes });
  }

  #noteReport(episode: Episode, id: bigint, report: ProgressReport): void {
    const probes = episode.probesOf(id);
    probes.report = report;
    probes.reportedAtMs = this.#ports.clock.now();
    if (report.isBusy) episode.leaderBusyAtMs = probes.reportedAtMs;
    if (this.#leader === 0n && report.term >= this.#term && report.leader !== this.#ports.memberId) {
      this.#leader = report.leader;
    }
  }

  #decide(episode: Episode, own: ProgressReport, nowMs: number): void {
    const situation = this.#situation(episode, own, nowMs);
    const mayAct = this.#mayAct(nowMs);
    const supporters = mayAct ? dissatisfiedQuorum(situation) : undefined;
    const cutOff = mayAct && supporters === undefined ? cutOffFellow(situation) : undefined;
    episode.dueTicks = supporters === undefined && cutOff === undefined ? 0 : episode.dueTicks + 1;
    const rivals = supporters ?? situation.fellows.filter(({ report }) => report?.isWaiting === false);
    if (episode.dueTicks <= ticksPerRank * rivals.filter(({ id }) => this.#goesFirst(id)).length) return;
    if (cutOff !== undefined) return this.#askForLead(cutOff);
    // The window also holds the waits of a fault that is over.
    if (supporters === undefined || nowMs < episode.nextTrialAtMs || !this.#window.isLongNow(this.#distanceMs)) return;
    void this.#tryToReplace(episode, supporters, bandwidthTrial(situation, supporters, this.#window.bytesPerMs));
  }

  /** A leader that has fallen silent is left to the election timeout. */
  #mayAct(nowMs: number): boolean {
    const { raft, consensus, electionTimeoutMs } = this.#ports;
    const hasLeader =
      raft.term === this.#term && raft.lead !== 0n && consensus.waits.latest.silenceMs < electionTimeoutMs;
    return hasLeader && !this.#shared.isUnfit() && this.#shared.pauses.remainingMs(takeovers, nowMs) === 0;
  }

  #situation(episode: Episode, own: ProgressReport, nowMs: number): Situation {
    const { heartbeatMs, electionTimeoutMs } = this.#ports;
    const fellowOf = (id: bigint): Fellow => {
      const probes = episode.probesOf(id);
      const report = nowMs - probes.reportedAtMs < electionTimeoutMs ? probes.report : undefined;
      return {
        id,
        report,
        roundTrips: probes.roundTrips(nowMs),
        isHeard: nowMs - probes.heardAtMs < electionTimeoutMs,
      };
    };
    const fellows = this.#otherVoterIds().flatMap((id) => (id === this.#leader ? [] : [fellowOf(id)]));
    return { nowMs, heartbeatMs, electionTimeoutMs, own, fellows, leaderBusyAtMs: episode.leaderBusyAtMs };
  }

  #goesFirst(id: bigint): boolean {
    const { memberId } = this.#ports;
    const difference = this.#shared.priorityOf(id) - this.#shared.priorityOf(memberId);
    return difference > 0 || (difference === 0 && id < memberId);
  }

  async #tryToReplace(episode: Episode, supporters: readonly Fellow[], trial: readonly TrialPart[]): Promise<void> {
    const { clock, electionTimeoutMs } = this.#ports;
    episode.nextTrialAtMs = Number.POSITIVE_INFINITY;
    const isFaster = await this.#passes(trial, supporters);
    const timeouts = isFaster ? 1 : trialPauseTimeouts(episode.failedTrials++);
    episode.nextTrialAtMs = clock.now() + timeouts * electionTimeoutMs;
    // An exception in a deferred call ends the member in the usual way, unlike one in this promise.
    clock.defer(() => {
      if (isFaster && episode === this.#episode && episode.dueTicks > 0 && this.#mayAct(clock.now())) this.#replace();
    });
  }

  async #passes(trial: readonly TrialPart[], supporters: readonly Fellow[]): Promise<boolean> {
    for (const { bytes, dueMs } of trial) {
      const results = await Promise.all(supporters.map(({ id }) => this.#send(id, bytes)));
      if (results.includes("failed") || this.#ports.clock.now() >= dueMs) return false;
    }
    return true;
  }

  #replace(): void {
    const { consensus, counts, logger } = this.#ports;
    const { waitMs, delayMs } = this.report;
    if (!consensus.forcedElection.begin()) return;
    counts.handovers["slow-leader"]++;
    logger.log("warn", "taking over from a leader that keeps a quorum waiting", {
      ...this.#attempted(),
      "waited-ms": waitMs,
      "local-delay-ms": delayMs,
    });
  }

  #askForLead(cutOff: Fellow): void {
    const { consensus, counts, logger } = this.#ports;
    counts.handovers["cut-link"]++;
    logger.log("warn", "asking for leadership, because another voter cannot reach the leader", {
      ...this.#attempted(),
      "cut-off-member-id": cutOff.id.toString(16),
    });
    consensus.askForLead();
  }

  /** Starts the pauses, and returns the fields of the log line. */
  #attempted(): Readonly<Record<string, string>> {
    const pauseMs = this.#shared.pauses.tookOver(this.#leader, this.#ports.clock.now());
    this.#shared.announce();
    return { "leader-member-id": this.#leader.toString(16), "next-attempt-not-before": formatDuration(pauseMs) };
  }

  /** Whether this member is one of at least three voters. */
  #hasFellows(): boolean {
    const voters = this.#ports.membership.voters();
    return voters.length >= 3 && voters.some(({ id }) => id === this.#ports.memberId);
  }

  #otherVoterIds(): readonly bigint[] {
    const { membership, memberId } = this.#ports;
    return membership.voters().flatMap(({ id }) => (id === memberId ? [] : [id]));
  }
}
