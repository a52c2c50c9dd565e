/**
 * The scheduler of an event loop. Each kind of work is a lane that is charged for its time, and gets a share of each iteration.
 * Work whose lane has used its share waits for a later one. docs/internals/scheduling.md has the rules and their reasons.
 */

export type Share = "accepts" | "handshakes" | "reading" | "backlog" | "gets" | "apply" | "queues" | "sending";

/** Each lane gets `msMin` of an otherwise idle iteration, and never more than `percent` of the cap. */
export const shares: Readonly<Record<Share, { readonly msMin: number; readonly percent: number }>> = {
  accepts: { msMin: 20, percent: 20 },
  handshakes: { msMin: 4, percent: 20 },
  reading: { msMin: 10, percent: 10 },
  backlog: { msMin: 20, percent: 20 },
  gets: { msMin: 4, percent: 10 },
  apply: { msMin: 10, percent: 30 },
  queues: { msMin: 2, percent: 40 },
  sending: { msMin: 4, percent: 10 },
};
const names = Object.keys(shares) as Share[];
/** One garbage collection can take this long, so a lower cap would only cost throughput. */
const capMsMin = 20;
/** A thread that seldom runs may go lower, because each hop of a write would otherwise wait for several periods of its CPU limit. */
const shortCapMsMin = 5;
/** An election timeout lasts at least this many times the cap, unless the cap is at its minimum. */
const iterationsPerElectionMin = 10;
/** Less work than this does not have its iteration measured, since a callback for each request would slow a calm loop. */
const unmeasuredMsMax = 1;
const acceptMs = 0.15;

export interface BudgetClock {
  now(): number;
  /** Runs `callback` at the end of this iteration, or of the next one if called from there. */
  defer(callback: () => void): void;
}

interface Lane {
  readonly share: Share;
  readonly msMin: number;
  readonly percent: number;
  usedMs: number;
  readonly turns: (() => void)[];
}

export class TimeBudget {
  /** The share of its busy time in which the thread has lately had a core. The platform sets it, if it can tell. */
  runningShare = (): number => 1;
  readonly #clock: BudgetClock;
  /** A lookup by name is slow enough to count in a get, so each call makes only one. */
  readonly #lanes = Object.fromEntries(
    names.map((share): [Share, Lane] => [share, { share, ...shares[share], usedMs: 0, turns: [] }]),
  ) as Readonly<Record<Share, Lane>>;
  /** The cap of a thread that has a core whenever it wants one. */
  #fullCapMs = 100;
  #capMs = 100;
  #measuredFromMs: number | undefined;
  /** The length of the last iteration, without what the lanes took beyond their minimums. */
  #loadMs = 0;
  #hasAccepted = false;
  /** It is set while the shares are not renewed, because connections keep arriving. */
  #acceptingSinceMs: number | undefined;

  constructor(clock: BudgetClock) {
    this.#clock = clock;
  }

  configure({
    heartbeatMs,
    electionTimeoutMs,
  }: {
    readonly heartbeatMs: number;
    readonly electionTimeoutMs: number;
  }): void {
    this.#fullCapMs = Math.max(capMsMin, Math.min(heartbeatMs, electionTimeoutMs / iterationsPerElectionMin));
    this.#capMs = this.#fullCapMs;
  }

  /** Whether a connection was accepted in the last iteration. */
  get isAccepting(): boolean {
    return this.#acceptingSinceMs !== undefined;
  }

  get capMs(): number {
    return this.#capMs;
  }

  /** The lane's part of the cap. A lack of CPU time does not lower that of apply, because all writes and most reads wait for it. */
  maxMs(share: Share): number {
    return this.#maxMs(this.#lanes[share]);
  }

  /** How long a slice of apply or of the queues may take. It gets the minimum again, because several members may share the loop. */
  turnMs(share: Share): number {
    const lane = this.#lanes[share];
    return Math.max(this.isAccepting ? 0 : this.#minMs(lane), this.#leftMs(lane));
  }

  /** Whether work may run at once. Otherwise it has to `wait`. */
  admits(share: Share): boolean {
    const lane = this.#lanes[share];
    return lane.turns.length === 0 && this.#leftMs(lane) > 0;
  }

  /** `turn` is called at the end of an iteration in which the lane has time left, after those that wait already. */
  wait(share: Share, turn: () => void): void {
    this.#lanes[share].turns.push(turn);
    this.measure();
  }

  charge(share: Share, ms: number): void {
    const lane = this.#lanes[share];
    lane.usedMs += ms;
    if (lane.usedMs >= Math.min(unmeasuredMsMax, this.#maxMs(lane))) this.measure();
  }

  /**
   * Since libuv 1.45, a port accepts one connection in each iteration, so a burst of them needs many short iterations. The shares
   * are therefore not renewed until the accepts have had theirs. Source: libuv src/unix/stream.c uv__server_io.
   */
  accepted(): void {
    this.#hasAccepted = true;
    this.#lanes.accepts.usedMs += acceptMs;
    this.measure();
  }

  /** Measures the rest of this iteration. Work that is deferred after this call finds its share renewed. */
  measure(): void {
    if (this.#measuredFromMs !== undefined) return;
    this.#measuredFromMs = this.#clock.now();
    this.#clock.defer(this.#endIteration);
  }

  #maxMs({ share, percent }: Lane): number {
    return ((share === "apply" ? this.#fullCapMs : this.#capMs) * percent) / 100;
  }

  #minMs(lane: Lane): number {
    return Math.min(lane.msMin, this.#maxMs(lane));
  }

  #leftMs(lane: Lane): number {
    return Math.min(Math.max(lane.msMin, this.#loadMs / 2), this.#maxMs(lane)) - lane.usedMs;
  }

  readonly #endIteration = (): void => {
    try {
      for (const share of names) this.#giveTurns(share);
    } finally {
      const nowMs = this.#clock.now();
      this.#acceptingSinceMs ??= nowMs;
      // Work outside the lanes, such as Raft's, may keep the iterations long.
      const hasTime = this.#leftMs(this.#lanes.accepts) > 0 && nowMs - this.#acceptingSinceMs < this.#fullCapMs;
      if (this.#hasAccepted && hasTime) this.#clock.defer(this.#endIteration);
      else this.#renew(nowMs);
      this.#hasAccepted = false;
    }
  };

  #giveTurns(share: Share): void {
    const lane = this.#lanes[share];
    while (lane.turns.length > 0 && this.#leftMs(lane) > 0) lane.turns.shift()?.();
  }

  #renew(nowMs: number): void {
    // The event loop does not idle while a callback is deferred, so all of this time was work.
    this.#loadMs = nowMs - (this.#measuredFromMs ?? 0);
    let isBusy = false;
    for (const share of names) {
      const lane = this.#lanes[share];
      const extraMs = lane.usedMs - this.#minMs(lane);
      isBusy ||= extraMs >= 0 || lane.turns.length > 0;
      this.#loadMs -= Math.max(0, extraMs);
      lane.usedMs = 0;
    }
    // Under a CPU limit, a share would otherwise last until the thread is throttled, and each would cost a whole period.
    this.#capMs = Math.max(shortCapMsMin, this.#fullCapMs * this.runningShare());
    this.#measuredFromMs = this.#acceptingSinceMs = undefined;
    if (isBusy) this.measure();
    // Sockets are written after this callback, so their turns belong to the new share.
    this.#giveTurns("sending");
  }
}
