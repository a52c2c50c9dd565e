/**
 * Lets a busy process accept a burst of connections. Since libuv 1.45, a port accepts one connection in each event-loop
 * iteration, so 200 clients would wait for 200 long iterations. While connections keep arriving, each ordinary iteration is
 * therefore followed by short ones, in which HTTP/2 connections are not read. Together these last as long as it did.
 *
 * Source: libuv src/unix/stream.c uv__server_io.
 */

import { performance } from "node:perf_hooks";
import { setImmediate } from "./real-timers.js";

/** The longest that reading is put off at a time. */
const pauseMsMax = 100;

export class AcceptPriority {
  #hasAccepted = false;
  #isWatching = false;
  /** When the last iteration ended, if a connection was accepted in it. */
  #iterationEndMs: number | undefined;
  #pauseEndMs: number | undefined;
  #resumes: (() => void)[] = [];

  /** Whether a connection should leave its input unread, and call `afterPause`. */
  get isPausing(): boolean {
    return this.#pauseEndMs !== undefined;
  }

  afterPause(resume: () => void): void {
    this.#resumes.push(resume);
  }

  accepted(): void {
    this.#hasAccepted = true;
    if (this.#isWatching) return;
    this.#isWatching = true;
    setImmediate(this.#onIterationEnd);
  }

  readonly #onIterationEnd = (): void => {
    const nowMs = performance.now();
    // An iteration without a new connection shows that none waits.
    this.#isWatching = this.#hasAccepted;
    this.#hasAccepted = false;
    if (this.#pauseEndMs !== undefined) {
      if (!this.#isWatching || nowMs >= this.#pauseEndMs) this.#endPause();
    } else if (this.#isWatching && this.#iterationEndMs !== undefined) {
      this.#pauseEndMs = nowMs + Math.min(nowMs - this.#iterationEndMs, pauseMsMax);
    }
    this.#iterationEndMs = this.#isWatching ? nowMs : undefined;
    if (this.#isWatching) setImmediate(this.#onIterationEnd);
  };

  #endPause(): void {
    this.#pauseEndMs = undefined;
    for (const resume of this.#resumes.splice(0)) resume();
  }
}

/** Shared by all sockets of this process, as its event loop is. */
export const acceptPriority: AcceptPriority = new AcceptPriority();
