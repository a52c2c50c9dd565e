/**
 * What is seen of a member's work while somebody watches it. A member of this release watches itself. Doctor watches Go
 * etcd and earlier releases from outside, and sees less. Both collect their observations in a `ProgressLog`.
 */

/**
 * `read`: a linearizable read has not succeeded. `proposal`: proposals are pending, and nothing is applied. `log` and
 * `database`: a write has not ended. `expiry`: the leader revokes no lease, although it should. `renewal`: renewals
 * have been forwarded, and the leader responds to none.
 */
export type Work = "read" | "proposal" | "log" | "database" | "expiry" | "renewal";

/** The kinds of call that a member refuses when it is overloaded. */
export type OverloadKind = "writes" | "ranges" | "gets" | "sign-ins";

/** An applied index, and the revision after that entry. */
export type Position = readonly [index: number, revision: number];

export interface ProgressView {
  /** The time that the figures cover. */
  readonly watchedSeconds: number;
  readonly isLeader: boolean;
  /** A linearizable read has succeeded in that time. */
  readonly hasRead: boolean;
  /** Its applied index has advanced in that time. */
  readonly hasApplied: boolean;
  /** For how long each kind of work has been waiting now. Work that does not wait is absent. */
  readonly waitSeconds: Readonly<Partial<Record<Work, number>>>;
  readonly longestWaitSeconds: Readonly<Partial<Record<Work, number>>>;
  /** The sum of the long pauses in which the process did not run, or did not respond. */
  readonly pausedSeconds: number;
  /** How many such pauses there were. A member also counts those of the seconds before the watch. */
  readonly pauses: number;
  /** As `pausedSeconds`, with the short delays of a busy process, and without a last response that doctor has missed. */
  readonly lateSeconds: number;
  /** The times of its last few writes to the WAL, if those were recent. From outside, only their mean is known. */
  readonly logWriteSeconds?: readonly number[] | undefined;
  /** Oldest first. */
  readonly positions: readonly Position[];
  /** This and the rest are absent when the member is watched from outside. */
  readonly electionSeconds?: number | undefined;
  /** The age of the oldest call that waits for the leader, or of a leader's oldest uncommitted entry. */
  readonly oldestCallSeconds?: number | undefined;
  /** Absent until the first test of its links has ended. */
  readonly links?: readonly LinkView[] | undefined;
  readonly strangers?: Strangers | undefined;
  /** What it has refused in the last few seconds, because it could not serve it in time. */
  readonly overloaded?: readonly OverloadKind[] | undefined;
}

/** The result of a member's requests to one peer. */
export interface LinkView {
  readonly id: string;
  /**
   * What became of large requests. `lost`: none arrived, although small ones were prompt. `unknown`: the peer is too far
   * away for the time of the test, refuses connections, or is a learner.
   */
  readonly large: "quick" | "slow" | "lost" | "unknown";
  /** The time of a typical large request, or for how long it was awaited. */
  readonly largeSeconds: number;
  /** The time that small requests have lost in delays as long as a retransmission. */
  readonly delayedSeconds?: number | undefined;
  /** Only the handshake has been tested so far. */
  readonly isPending?: boolean | undefined;
  /** A new TLS connection was accepted by both ends. Releases before 2.0 do not test that. */
  readonly hasShakenHands?: boolean | undefined;
  readonly isCertificateRefused?: boolean | undefined;
  /** Why it was refused. Releases before 2.0 do not say. */
  readonly certificateFault?:
    | {
        /** Whose certificate the other end does not accept. */
        readonly owner: "self" | "peer";
        /** `closed`: the peer closed the connection without an alert. `incompatible`: its alert names no certificate. */
        readonly reason: "untrusted" | "expired" | "address" | "refused" | "closed" | "incompatible";
      }
    | undefined;
  /** By at least this much the peer's clock is ahead, or behind if it is negative. */
  readonly clockOffsetSeconds?: number | undefined;
}

export type CertificateFault = NonNullable<LinkView["certificateFault"]>;

/** Members of one cluster that keep calling the reporting member as their peer, and that it refuses. */
export interface Strangers {
  readonly memberIds: readonly string[];
  readonly requests: number;
  /** They were calling already when the member started. */
  readonly isSinceStart: boolean;
}

/** Serves a member's own `ProgressView` at its client port. With the query `?fresh`, the member begins anew. */
export const progressPath = "/debug/progress";

/** A busy process is late by less. */
export const pauseMsMin = 400;
const lateMsMin = 100;
/** Older observations are forgotten. */
export const progressWindowMs = 6000;
const positionsMax = 16;

interface Wait {
  readonly sinceMs: number;
  readonly completed: number;
}

/** All times are monotonic milliseconds. */
export class ProgressLog {
  readonly #beganMs: number;
  readonly #waits: Map<Work, Wait>;
  #ended: { readonly what: Work | "late"; readonly ms: number; readonly atMs: number }[] = [];
  #positions: readonly Position[] = [];
  #readAtMs = Number.NEGATIVE_INFINITY;
  #appliedAtMs = Number.NEGATIVE_INFINITY;
  #appliedIndex: number | undefined;

  /** The waits that go on in `earlier` go on here. */
  constructor(nowMs: number, earlier?: ProgressLog) {
    this.#beganMs = nowMs;
    this.#waits = new Map(earlier === undefined ? [] : earlier.#waits);
  }

  /** The wait begins again whenever `completed`, which counts what has been done of that work, changes. */
  waiting(work: Work, { sinceMs, completed = 0 }: { readonly sinceMs: number; readonly completed?: number }): void {
    if (this.#waits.get(work)?.completed === completed) return;
    this.idle(work, sinceMs);
    this.#waits.set(work, { sinceMs, completed });
  }

  idle(work: Work, nowMs: number): void {
    const wait = this.#waits.get(work);
    if (wait === undefined) return;
    this.#waits.delete(work);
    this.#note(work, nowMs - wait.sinceMs, nowMs);
  }

  readSucceeded(nowMs: number): void {
    this.idle("read", nowMs);
    this.#readAtMs = nowMs;
  }

  proposals(
    { pending, appliedIndex }: { readonly pending: number; readonly appliedIndex: number },
    nowMs: number,
  ): void {
    if (appliedIndex > (this.#appliedIndex ?? appliedIndex)) this.#appliedAtMs = nowMs;
    this.#appliedIndex = appliedIndex;
    if (pending > 0) this.waiting("proposal", { sinceMs: nowMs, completed: appliedIndex });
    else this.idle("proposal", nowMs);
  }

  /** A timer or a response came `lateMs` later than it could have. */
  late({ lateMs, nowMs }: { readonly lateMs: number; readonly nowMs: number }): void {
    if (lateMs >= lateMsMin) this.#note("late", lateMs, nowMs);
  }

  /** No entry may be half applied at that position. */
  reached(position: Position): void {
    this.#positions = [...this.#positions.slice(1 - positionsMax), position];
  }

  view(nowMs: number): Omit<ProgressView, "isLeader"> {
    const waitSeconds: Partial<Record<Work, number>> = {};
    for (const [work, { sinceMs }] of this.#waits) waitSeconds[work] = seconds(nowMs - sinceMs);
    const longestWaitSeconds = { ...waitSeconds };
    const watchedMs = Math.min(progressWindowMs, nowMs - this.#beganMs);
    const delays: number[] = [];
    for (const { what, ms, atMs } of this.#ended) {
      if (nowMs - atMs > progressWindowMs) continue;
      if (what === "late") delays.push(ms);
      else longestWaitSeconds[what] = Math.max(longestWaitSeconds[what] ?? 0, seconds(ms));
    }
    const pauses = delays.filter((ms) => ms >= pauseMsMin);
    const totalOf = (all: readonly number[]): number =>
      seconds(
        Math.min(
          watchedMs,
          all.reduce((sum, ms) => sum + ms, 0),
        ),
      );
    return {
      ...{ watchedSeconds: seconds(watchedMs), hasRead: nowMs - this.#readAtMs <= progressWindowMs },
      hasApplied: nowMs - this.#appliedAtMs <= progressWindowMs,
      ...{ waitSeconds, longestWaitSeconds, positions: this.#positions },
      ...{ pausedSeconds: totalOf(pauses), pauses: pauses.length, lateSeconds: totalOf(delays) },
    };
  }

  #note(what: Work | "late", ms: number, atMs: number): void {
    this.#ended = [...this.#ended.filter((each) => atMs - each.atMs <= progressWindowMs), { what, ms, atMs }];
  }
}

function seconds(ms: number): number {
  return Math.round(ms) / 1000;
}
