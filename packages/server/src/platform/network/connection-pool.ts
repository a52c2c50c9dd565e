/**
 * The connections to one peer, each of which carries one request at a time.
 *
 * A TLS handshake costs as much as many requests. So a request that finds no idle connection takes the next one that
 * becomes free, and the pool grows only while that shortens the wait. See docs/internals/peer-protocol.md.
 *
 * Certificates are checked only when a connection is opened. While new ones are refused, the open ones cannot be replaced,
 * so all groups share them.
 */

import { Group, type Groups } from "./pool-group.js";
import { type Connection, type PoolClock, type PoolRequest, poolLimits } from "./pool-parts.js";

export class ConnectionPool<C extends Connection, Result> {
  readonly #clock: PoolClock;
  readonly #groups = new Map<string, Group<C, Result>>();
  readonly #common: Groups<C, Result> = {
    all: this.#groups,
    refusedAtMs: undefined,
    areSharing: () =>
      this.#common.refusedAtMs !== undefined && [...this.#groups.values()].some((group) => group.hasWorkingConnection),
    serve: () => this.#serve(),
  };

  constructor(clock: PoolClock) {
    this.#clock = clock;
  }

  /** Whether it has neither a request nor a connection. */
  get isEmpty(): boolean {
    return [...this.#groups.values()].every((group) => group.isEmpty);
  }

  request(request: PoolRequest<C, Result>): Promise<Result> {
    let group = this.#groups.get(request.group);
    if (group === undefined) {
      group = new Group(this.#clock, this.#common);
      this.#groups.set(request.group, group);
    }
    return group.request(request);
  }

  closeIdle(): void {
    for (const group of this.#groups.values()) group.closeIdle();
  }

  /** The group with the fewest handshakes goes first. */
  #serve(): void {
    const { refusedAtMs = 0, areSharing } = this.#common;
    const isSharing = areSharing();
    if (isSharing) for (const group of this.#groups.values()) group.takeIdleOfOthers();
    if (isSharing && this.#clock.now() - refusedAtMs < poolLimits.refusedMs) return;
    for (;;) {
      let handshakes = 0;
      let next: Group<C, Result> | undefined;
      for (const group of this.#groups.values()) {
        handshakes += group.handshakes;
        if (group.needsConnection && group.handshakes < (next?.handshakes ?? Number.POSITIVE_INFINITY)) next = group;
      }
      if (next === undefined || handshakes >= poolLimits.handshakes) return;
      if (isSharing) this.#common.refusedAtMs = this.#clock.now();
      next.connect();
      if (isSharing) return;
    }
  }
}
