/**
 * One life of a simulated process. When it is killed, nothing it has begun has an effect any more: its timers do not
 * fire, its pending operations never settle, what it still writes or sends goes nowhere.
 */

import type { Life, Scheduled, World } from "./world.js";

/** An event-loop iteration takes a little time. */
const loopIterationMs = 0.02;
/** After a pause a loop first runs the timers that are due; what disks and the network have done it learns next. */
const afterTimersMs = 0.01;

export interface IncarnationEvents {
  /** An exception that the process did not catch: it would end it. */
  crashed(error: Error): void;
  /** After every event-loop iteration in which deferred work ran. */
  iterationEnded?(): void;
}

export class Incarnation implements Life {
  readonly world: World;
  /** The time at which the last stalled disk operation ends. */
  diskStalledUntil = 0;
  readonly #events: IncarnationEvents;
  #alive = true;
  /** While paused, events wait; like SIGSTOP. */
  #pausedUntil = 0;
  #slow = { untilMs: 0, iterationMs: loopIterationMs };
  #deferred: (() => void)[] = [];
  #onDeath: (() => void)[] = [];
  readonly #timers: Life = { run: (callback) => this.#runLife(callback, this.#timers, 0) };

  constructor(world: World, events: IncarnationEvents) {
    this.world = world;
    this.#events = events;
  }

  get alive(): boolean {
    return this.#alive;
  }

  /** The world's time as this life sees it: what goes on in an iteration that was held up is later. */
  get now(): number {
    return Math.max(this.world.now, this.#pausedUntil);
  }

  get paused(): boolean {
    return this.#pausedUntil > this.world.now;
  }

  /** Whether a pause or a stalled disk operation goes on. Either can outlast the fault that began it. */
  get isHeldUp(): boolean {
    return this.paused || this.diskStalledUntil > this.world.now;
  }

  kill(): void {
    if (!this.#alive) return;
    this.#alive = false;
    for (const callback of this.#onDeath.splice(0)) callback();
  }

  /** Called when it is killed, by whoever else must know. */
  onDeath(callback: () => void): void {
    this.#onDeath.push(callback);
  }

  pause(durationMs: number): void {
    this.#pausedUntil = Math.max(this.#pausedUntil, this.world.now + durationMs);
  }

  /** Makes iterations take longer for a while. Work that is done in slices falls behind work that is done in batches. */
  slowDown({ durationMs, iterationMs }: { readonly durationMs: number; readonly iterationMs: number }): void {
    this.#slow = { untilMs: this.world.now + durationMs, iterationMs };
  }

  /** Runs `callback` later, in this life, and after a pause. */
  schedule(delayMs: number, callback: () => void): Scheduled {
    return this.world.schedule(delayMs, callback, this);
  }

  /** As `schedule`, but sooner than what else has waited for the end of a pause. */
  setTimer(delayMs: number, callback: () => void): Scheduled {
    return this.world.schedule(delayMs, callback, this.#timers);
  }

  /** Runs `callback` in the next event-loop iteration, with all that is deferred until then. */
  defer(callback: () => void): void {
    this.#deferred.push(callback);
    if (this.#deferred.length > 1) return;
    this.schedule(this.world.now < this.#slow.untilMs ? this.#slow.iterationMs : loopIterationMs, this.#runIteration);
  }

  /** A promise that settles after `delayMs` of this life with what `operation` returns or throws. */
  complete<T>(delayMs: number, operation: () => T): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.schedule(delayMs, () => {
        try {
          resolve(operation());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  readonly #runIteration = (): void => {
    const callbacks = this.#deferred;
    this.#deferred = [];
    for (const callback of callbacks) {
      if (!this.#alive) return;
      callback();
    }
    this.#events.iterationEnded?.();
  };

  /** Runs `callback` in this life as part of the event at hand, or after a pause. */
  run(callback: () => void): void {
    this.#runLife(callback, this, afterTimersMs);
  }

  #runLife(callback: () => void, life: Life, afterPauseMs: number): void {
    if (!this.#alive) return;
    const wait = this.#pausedUntil - this.world.now;
    if (wait > 0) {
      this.world.schedule(wait + afterPauseMs, callback, life);
      return;
    }
    try {
      callback();
    } catch (error) {
      this.#events.crashed(error instanceof Error ? error : new Error(String(error)));
    }
  }
}
