/**
 * Lets a busy process accept a burst of connections. Since libuv 1.45, a port accepts one connection in each event-loop
 * iteration, so 200 clients would wait for 200 long iterations. While connections keep arriving, HTTP/2 connections are
 * therefore read only in some iterations, which makes the others short. A pause is as long as the reading before it,
 * so a flood of handshakes takes no more time than the calls do. Only accepts, which cost little, can make it longer.
 *
 * Source: libuv src/unix/stream.c uv__server_io.
 */

import type { BudgetClock, TimeBudget } from "../core/time-budget.js";
import { loopBudget, loopClock } from "./loop-budget.js";

/** Less reading than this hardly lengthens an iteration. */
const pauseMsMin = 1;
/** Accepts prolong a pause by no more than this. The time matters when other work, such as that for peers, keeps iterations long. */
const pauseMax = { iterations: 128, ms: 250 } as const;
/**
 * While accepts prolong a pause, reading, apply and the queues have their turn at most once in so many iterations. The accepts
 * also get as much time as the last turn took.
 */
const iterationsPerTurn = 8;

export class AcceptPriority {
  /** During a burst, the sockets add the time that they take to read. It starts again in each iteration. */
  readMs = 0;
  #hasAccepted = false;
  #hasBegunHandshake = false;
  /** Iterations in a row in which a connection was accepted. It is undefined outside a burst. */
  #iterations: number | undefined;
  #pause: { readonly iteration: number; readonly beganMs: number; readonly readMs: number } | undefined;
  #isProlonged = false;
  #iterationEndedMs = 0;
  #nextTurn = { iteration: 0, atMs: 0 };
  readonly #resumes: (() => void)[] = [];
  readonly #clock: BudgetClock;
  readonly #budget: TimeBudget;

  constructor(clock: BudgetClock = loopClock, budget: TimeBudget = loopBudget) {
    this.#clock = clock;
    this.#budget = budget;
  }

  /** Whether a connection should leave its input unread, and call `afterPause`. */
  get isPausing(): boolean {
    return this.#pause !== undefined;
  }

  /** Whether connections have been arriving in each iteration, so that they may have waited for long. */
  get isInBurst(): boolean {
    return (this.#iterations ?? 0) > 1;
  }

  /** It does not wait while only accepts prolong the pause, because `TimeBudget.isAccepting` then limits the turns. */
  afterPause(resume: () => void): void {
    if (this.#isProlonged) resume();
    else this.#resumes.push(resume);
  }

  accepted(): void {
    this.#hasAccepted = true;
    this.#watch();
  }

  /** A handshake that has waited needs short iterations too. */
  beganHandshake(): void {
    this.#hasBegunHandshake = true;
    this.#watch();
  }

  #watch(): void {
    if (this.#iterations !== undefined) return;
    this.#iterations = 0;
    this.#iterationEndedMs = this.#clock.now();
    this.readMs = 0;
    this.#clock.defer(this.#onIterationEnd);
  }

  readonly #onIterationEnd = (): void => {
    // An iteration without a new connection shows that none waits.
    const hasAccepted = this.#hasAccepted;
    if (!hasAccepted && !this.#hasBegunHandshake) {
      this.#iterations = undefined;
      return this.#endPause();
    }
    this.#hasAccepted = false;
    this.#hasBegunHandshake = false;
    const iteration = (this.#iterations ?? 0) + 1;
    this.#iterations = iteration;
    const nowMs = this.#clock.now();
    const pause = this.#pause;
    if (pause === undefined) {
      if (this.readMs >= pauseMsMin) this.#pause = { iteration, beganMs: nowMs, readMs: this.readMs };
    } else if (nowMs - pause.beganMs >= pause.readMs) {
      const isShort =
        iteration - pause.iteration < pauseMax.iterations && nowMs - pause.beganMs < pause.readMs + pauseMax.ms;
      this.#isProlonged = hasAccepted && isShort;
      if (this.#isProlonged) this.#resume();
      else this.#endPause();
    }
    if (!this.#budget.isAccepting) {
      const turnMs = Math.min(nowMs - this.#iterationEndedMs, pauseMax.ms);
      this.#nextTurn = { iteration: iteration + iterationsPerTurn - 1, atMs: nowMs + turnMs };
    }
    const isTurnDue = iteration >= this.#nextTurn.iteration && nowMs >= this.#nextTurn.atMs;
    this.#budget.isAccepting = this.isPausing && hasAccepted && !isTurnDue;
    this.#iterationEndedMs = nowMs;
    this.readMs = 0;
    this.#clock.defer(this.#onIterationEnd);
  };

  #endPause(): void {
    this.#pause = undefined;
    this.#isProlonged = false;
    this.#budget.isAccepting = false;
    this.#resume();
  }

  #resume(): void {
    for (const resume of this.#resumes.splice(0)) resume();
  }
}

/** Shared by all sockets of this process, as its event loop is. */
export const acceptPriority: AcceptPriority = new AcceptPriority();
