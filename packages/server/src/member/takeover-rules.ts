/**
 * The rules by which followers replace a leader that half works, without clock or I/O. docs/internals/takeover.md gives the
 * reasons.
 */

import { advantage, type WaitSample } from "../consensus/waits.js";

/** Heartbeat intervals above which a wait is long. */
export const longWaitTicks = 2;
/** A follower is dissatisfied if it had a long wait at `ticks` of the last `of` ticks. */
const dissatisfied = { ticks: 12, of: 30 };
/** From this many it begins to probe the other voters. */
const suspectingTicks = 3;
/** Round trips to the leader that its distance explains. A write through a follower takes two. */
const roundTripsPerCall = 3;

/** What voters tell each other while one of them waits. */
export interface ProgressReport {
  readonly term: number;
  /** The leader that the report is about; 0n if the member knows of none. */
  readonly leader: bigint;
  /** A follower's is 0 unless it is dissatisfied, and leaves out what distance explains. See `WaitSample` for a leader's. */
  readonly waitMs: number;
  /** What the member's own disk, apply and event loop add to a call. */
  readonly delayMs: number;
  /** The follower has had long waits, although perhaps too few. */
  readonly isWaiting: boolean;
  /** The follower's last probe of the leader got no response. */
  readonly isCutOff: boolean;
  /** The leader copies or defragments its database, or is delayed by large requests. */
  readonly isBusy: boolean;
}

/** The samples of a follower's last ticks. */
export class WaitWindow {
  readonly #heartbeatMs: number;
  readonly #samples: Pick<WaitSample, "delayMs" | "receivedBytes" | "waitMs">[] = [];

  constructor(heartbeatMs: number) {
    this.#heartbeatMs = heartbeatMs;
  }

  add(sample: WaitSample): void {
    // The ticks that this member has missed say nothing about the leader, and much about itself.
    const missed = Math.min(Math.floor(sample.idleMs / this.#heartbeatMs) - 1, dissatisfied.of);
    for (let i = 0; i < missed; i++) this.#samples.push({ waitMs: 0, delayMs: sample.delayMs, receivedBytes: 0 });
    this.#samples.push(sample);
    while (this.#samples.length > dissatisfied.of) this.#samples.shift();
  }

  /** `distanceMs` is the round trip to the leader. */
  isSuspicious(distanceMs: number): boolean {
    return this.#longWaits(distanceMs) >= suspectingTicks;
  }

  /** Whether the wait was long at the last tick. */
  isLongNow(distanceMs: number): boolean {
    return (this.#samples.at(-1)?.waitMs ?? 0) > this.#limitMs(distanceMs);
  }

  /** See `ProgressReport.waitMs`. */
  waitMs(distanceMs: number): number {
    if (this.#longWaits(distanceMs) < dissatisfied.ticks) return 0;
    return meanOfLongest(this.#samples.map(({ waitMs }) => waitMs)) - roundTripsPerCall * distanceMs;
  }

  get delayMs(): number {
    return meanOfLongest(this.#samples.map(({ delayMs }) => delayMs));
  }

  /** The rate at which the leader has sent entries. */
  get bytesPerMs(): number {
    const bytes = this.#samples.reduce((sum, { receivedBytes }) => sum + receivedBytes, 0);
    return bytes / Math.max(1, this.#samples.length * this.#heartbeatMs);
  }

  #limitMs(distanceMs: number): number {
    return longWaitTicks * this.#heartbeatMs + roundTripsPerCall * distanceMs;
  }

  #longWaits(distanceMs: number): number {
    const limitMs = this.#limitMs(distanceMs);
    return this.#samples.reduce((count, { waitMs }) => count + Number(waitMs > limitMs), 0);
  }
}

function meanOfLongest(times: number[]): number {
  const longest = times.sort((a, b) => b - a).slice(0, dissatisfied.ticks);
  return longest.reduce((sum, ms) => sum + ms, 0) / dissatisfied.ticks;
}

/** Another voter that does not lead, as this follower sees it. */
export interface Fellow {
  readonly id: bigint;
  /** It is undefined for Go etcd, an earlier release, and a member that has takeovers turned off. */
  readonly report: ProgressReport | undefined;
  /** Of the probes since the last one that failed, oldest first. One that is overdue counts with its age. */
  readonly roundTrips: readonly { readonly sentAtMs: number; readonly ms: number }[];
  /** Whether its own probes arrive here. */
  readonly isHeard: boolean;
}

export interface Situation {
  readonly nowMs: number;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly own: ProgressReport;
  readonly fellows: readonly Fellow[];
  /** When the leader last reported `isBusy`. */
  readonly leaderBusyAtMs: number;
}

/** Probes from which the round trip to a fellow is taken. */
const probesMin = 3;
/** A longer wait than so many election timeouts excuses no slower successor. */
const countedTimeoutsMax = 2;
/** A busy leader is replaced only after a wait of so many election timeouts. */
const busyTimeouts = 5;
/** It counts as busy for so many election timeouts after its report, because the waits that it has caused stay in the window. */
const stillBusyTimeouts = 3;
/** Election timeouts within which a probe must get its response. */
export const probeTimeouts = 2;
/** The size of a padded probe. It needs more than one packet of an ordinary link. */
export const probeBytes = 2048;
/** The most bytes by which a follower tests its bandwidth. */
export const trialBytesMax: number = 1 << 20;
/** After each failed test the next one waits twice as long, up to so many election timeouts. */
const trialPauseTimeoutsMax = 32;

type Timing = Pick<Situation, "electionTimeoutMs" | "nowMs">;

/** What may slow a leader without being its fault. */
export interface LeaderWork {
  /** See `Waits.overworkedAtMs`. */
  readonly overworkedAtMs: number;
  readonly isCopyingDatabase: boolean;
  /** Whether it is quarantined, defragmenting or stopping. */
  readonly isUnfit: boolean;
}

/** See `ProgressReport.isBusy`. */
export function isBusy(work: LeaderWork, { nowMs, electionTimeoutMs }: Timing): boolean {
  return nowMs - work.overworkedAtMs < electionTimeoutMs || work.isCopyingDatabase || work.isUnfit;
}

/** What a member knows when it sends a probe. */
export interface Prober {
  readonly isWaiting: boolean;
  /** See `Waits.renewalWaitMs`. */
  readonly renewalWaitMs: number;
  /** Whether a probe of the leader has had a response since the waits began. */
  readonly knowsDistance: boolean;
  readonly waitingFellowCount: number;
  readonly voterCount: number;
}

/** Followers that wait without being a quorum get help only if they show that they are cut off from the leader. */
function lacksQuorum({ waitingFellowCount, voterCount }: Prober): boolean {
  return waitingFellowCount + 1 <= voterCount / 2;
}

/** Renewals may need a new connection, while the probes pass over an old one. */
export function closesConnection(prober: Prober): boolean {
  return prober.renewalWaitMs > 0 && lacksQuorum(prober);
}

/** Proposals may need large packets. The first probe is small, because it has to measure the distance even then. */
export function padsProbeOfLeader(prober: Prober): boolean {
  return prober.isWaiting && prober.knowsDistance && lacksQuorum(prober);
}

/** The dissatisfied fellows that this follower could serve much faster, if they are a quorum with it. */
export function dissatisfiedQuorum(situation: Situation): readonly Fellow[] | undefined {
  const { own, fellows, nowMs, electionTimeoutMs, leaderBusyAtMs } = situation;
  const isLeaderBusy = nowMs - leaderBusyAtMs < stillBusyTimeouts * electionTimeoutMs;
  if (own.waitMs <= (isLeaderBusy ? busyTimeouts * electionTimeoutMs : 0)) return undefined;
  const supporters = fellows.filter(({ report, roundTrips }) => {
    if (report?.leader !== own.leader || report.term !== own.term || roundTrips.length < probesMin) return false;
    const roundTripMs = roundTrips.slice(-probesMin).reduce((sum, { ms }) => sum + ms, 0) / probesMin;
    const waitMs = Math.min(own.waitMs, report.waitMs, countedTimeoutsMax * electionTimeoutMs);
    return advantage * (roundTripMs + own.delayMs + report.delayMs) < waitMs;
  });
  const voterCount = fellows.length + 2;
  return supporters.length + 1 > voterCount / 2 ? supporters : undefined;
}

/** One request to each supporter. All responses must have arrived before `dueMs`. */
export interface TrialPart {
  readonly bytes: number;
  readonly dueMs: number;
}

/**
 * The parts of the test that a follower sends much faster than the leader does. Otherwise the load would saturate its link as
 * well. `bytesPerMs` is the rate at which it has received entries. There are no parts if an ordinary probe is as large.
 */
export function bandwidthTrial(
  { fellows, nowMs, electionTimeoutMs }: Situation,
  supporters: readonly Fellow[],
  bytesPerMs: number,
): readonly TrialPart[] {
  // A leader sends each entry to all other voters, so the supporters also get the share of the rest.
  const leaderBytesPerMs = (bytesPerMs * (fellows.length + 1)) / supporters.length;
  const bytes = Math.min(Math.round(leaderBytesPerMs * electionTimeoutMs), trialBytesMax);
  if (bytes <= probeBytes) return [];
  const roundTripMs = Math.max(...supporters.map(({ roundTrips }) => Math.min(...roundTrips.map(({ ms }) => ms))));
  const dueMs = nowMs + bytes / leaderBytesPerMs / advantage;
  // A link like the leader's fails with the first part, and is spared the rest.
  return [1 / 3, 2 / 3].map((share, i) => ({ bytes: Math.round(share * bytes), dueMs: dueMs + (i + 1) * roundTripMs }));
}

/** Election timeouts until the next test, after one that has failed. */
export function trialPauseTimeouts(earlierFailures: number): number {
  return Math.min(2 ** earlierFailures, trialPauseTimeoutsMax);
}

/** A fellow that cannot reach the leader, if this follower is well served and has steady links to all fellows. */
export function cutOffFellow(situation: Situation): Fellow | undefined {
  const { own, fellows, electionTimeoutMs } = situation;
  if (own.isWaiting || advantage * own.delayMs > electionTimeoutMs) return undefined;
  if (!fellows.every((fellow) => hasSteadyLink(fellow, situation))) return undefined;
  return fellows.find(
    ({ report, isHeard }) => isHeard && report?.leader === own.leader && report.isCutOff && report.waitMs > 0,
  );
}

/**
 * Whether all probes have been equally fast for longer than one can take. A fellow with a fault towards all its peers fails
 * that: it loses packets here too, or it has reached the leader since its link came back.
 */
function hasSteadyLink({ roundTrips }: Fellow, { nowMs, heartbeatMs, electionTimeoutMs }: Situation): boolean {
  const sinceMs = nowMs - (probeTimeouts + 0.5) * electionTimeoutMs;
  const first = roundTrips.findLastIndex(({ sentAtMs }) => sentAtMs <= sinceMs);
  const times = roundTrips.slice(first).map(({ ms }) => ms);
  // TCP sends a lost packet again after 200 ms at the earliest.
  return first >= 0 && Math.max(...times) - Math.min(...times) < 1.5 * heartbeatMs;
}
