/**
 * How long watch responses take to be sent, in etcd's histograms. All that is sent in an event-loop iteration is timed
 * together, since reading the clock for each response would cost more than a small one does: each gets the mean of its
 * iteration.
 *  Source: etcd server/etcdserver/api/v3rpc/watch.go sendLoop.
 */

import type { MemberMetrics } from "./member-metrics.js";

export class WatchSendTimes {
  readonly #metrics: MemberMetrics;
  #responses = 0;
  #events = 0;
  #controls = 0;

  constructor(metrics: MemberMetrics) {
    this.#metrics = metrics;
  }

  /** A response was sent. `events` is 0 for a reply to a request or a progress notification. */
  sent(events: number): void {
    if (events === 0) this.#controls++;
    else {
      this.#responses++;
      this.#events += events;
    }
  }

  /** Sending what was reported since the last call took `ms` altogether. */
  took(ms: number): void {
    const sent = this.#responses + this.#controls;
    if (sent === 0) return;
    const seconds = ms / 1000 / sent;
    const { watchSendSeconds, watchSendPerEventSeconds, watchControlSeconds } = this.#metrics;
    if (this.#responses > 0) {
      watchSendSeconds.observe(seconds, this.#responses);
      watchSendPerEventSeconds.observe((seconds * this.#responses) / this.#events, this.#responses);
    }
    if (this.#controls > 0) watchControlSeconds.observe(seconds, this.#controls);
    this.#responses = 0;
    this.#events = 0;
    this.#controls = 0;
  }
}
