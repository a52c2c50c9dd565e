/**
 * Lets a busy process accept a burst of connections. Since libuv 1.45, a port accepts one connection in each event-loop
 * iteration, so 200 clients would wait for 200 long iterations. While connections keep arriving, HTTP/2 connections are
 * therefore read only in some iterations, which makes the others short. That helps only if reading them is much work, so a
 * pause is as long as the frames that were read before it justify.
 *
 * Source: libuv src/unix/stream.c uv__server_io.
 */

import { performance } from "node:perf_hooks";
import { setImmediate } from "./real-timers.js";

/** Reading resumes at either limit. The time matters when other work, such as that for peers, keeps iterations long. */
const pauseMax = { iterations: 16, ms: 250 } as const;
/** This many frames cost about as much as accepting a connection, and so earn one iteration of a pause. */
const framesPerIteration = 16;

export class AcceptPriority {
  /** The sockets add the frames that they read. It starts again in each iteration of a burst. */
  frames = 0;
  #hasAccepted = false;
  /** Iterations in a row in which a connection was accepted. It is undefined outside a burst. */
  #iterations: number | undefined;
  #pause: { readonly endIteration: number; readonly endMs: number } | undefined;
  readonly #resumes: (() => void)[] = [];

  /** Whether a connection should leave its input unread, and call `afterPause`. */
  get isPausing(): boolean {
    return this.#pause !== undefined;
  }

  /** Whether connections have been arriving in each iteration, so that they may have waited for long. */
  get isInBurst(): boolean {
    return (this.#iterations ?? 0) > 1;
  }

  afterPause(resume: () => void): void {
    this.#resumes.push(resume);
  }

  accepted(): void {
    this.#hasAccepted = true;
    if (this.#iterations !== undefined) return;
    this.#iterations = 0;
    this.frames = 0;
    setImmediate(this.#onIterationEnd);
  }

  readonly #onIterationEnd = (): void => {
    // An iteration without a new connection shows that none waits.
    if (!this.#hasAccepted) {
      this.#iterations = undefined;
      return this.#endPause();
    }
    this.#hasAccepted = false;
    const iterations = (this.#iterations ?? 0) + 1;
    this.#iterations = iterations;
    const nowMs = performance.now();
    const length = Math.min(pauseMax.iterations, Math.floor(this.frames / framesPerIteration));
    this.frames = 0;
    if (this.#pause === undefined) {
      // A single connection causes no pause.
      if (iterations > 1 && length > 0) this.#pause = { endIteration: iterations + length, endMs: nowMs + pauseMax.ms };
    } else if (iterations >= this.#pause.endIteration || nowMs >= this.#pause.endMs) this.#endPause();
    setImmediate(this.#onIterationEnd);
  };

  #endPause(): void {
    this.#pause = undefined;
    for (const resume of this.#resumes.splice(0)) resume();
  }
}

/** Shared by all sockets of this process, as its event loop is. */
export const acceptPriority: AcceptPriority = new AcceptPriority();
