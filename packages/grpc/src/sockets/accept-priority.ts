/**
 * Lets a busy process accept a burst of connections. Since libuv 1.45, a port accepts one connection in each event-loop
 * iteration, so 200 clients would wait for 200 long iterations. While connections keep arriving, each ordinary iteration is
 * therefore followed by short ones, in which HTTP/2 connections are not read. Together these last as long as its
 * requests took.
 *
 * Source: libuv src/unix/stream.c uv__server_io.
 */

import { performance } from "node:perf_hooks";
import { setImmediate } from "./real-timers.js";

/** The longest that the short iterations last together. */
const pauseMsMax = 100;

export class AcceptPriority {
  /** Whether a connection should leave its input unread, and call `afterPause`. */
  isPausing = false;
  #hasAccepted = false;
  #isWatching = false;
  /** When the last ordinary iteration of the current burst began. */
  #readingSinceMs: number | undefined;
  #pauseEndMs = Number.POSITIVE_INFINITY;
  #resumes: (() => void)[] = [];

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
    if (!this.#isWatching || nowMs >= this.#pauseEndMs) this.#endPause();
    if (!this.#isWatching) return;
    if (this.#readingSinceMs === undefined) this.#readingSinceMs = nowMs;
    else if (!this.isPausing) this.isPausing = true;
    else if (this.#pauseEndMs === Number.POSITIVE_INFINITY) {
      // The work that requests cause is deferred, so the first iteration of the pause still belongs to them.
      this.#pauseEndMs = nowMs + Math.min(nowMs - this.#readingSinceMs, pauseMsMax);
    }
    setImmediate(this.#onIterationEnd);
  };

  #endPause(): void {
    this.isPausing = false;
    this.#readingSinceMs = undefined;
    this.#pauseEndMs = Number.POSITIVE_INFINITY;
    for (const resume of this.#resumes.splice(0)) resume();
  }
}

/** Shared by all sockets of this process, as its event loop is. */
export const acceptPriority: AcceptPriority = new AcceptPriority();
