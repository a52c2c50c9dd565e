/**
 * Finds members that respond but no longer apply writes, for example because their disk hangs. Such a member reports the
 * progress of a watch as usual, so only a linearizable read shows that it is behind.
 *
 * A member counts as stalled only if another member serves a read that was sent later. A cluster that is slow as a whole
 * therefore keeps its watches where they are. The member must also respond to a later call that needs no current state, because
 * on a slow link its response to the read may only be waiting behind the watch's events.
 */

import { type MemberHealth, silenceMsMax } from "./member-health.js";
import type { ClientClock, Connection } from "./transport.js";

/** After an election all members serve their reads at about the same time, so the other member must be this much faster. */
const marginMs = silenceMsMax / 4;

export interface ReadKind {
  readonly linearizable: boolean;
}

/** Resolves with whether the member has served the read. Never rejects. */
type Probe = (connection: Connection, kind: ReadKind) => Promise<boolean>;

/** One check of one member. */
interface Check {
  readonly startedAtMs: number;
  own: "unserved" | "pending" | "served";
  isCompared: boolean;
  otherServedAtMs: number;
}

export class StallCheck {
  readonly #health: MemberHealth;
  readonly #clock: ClientClock;
  readonly #checks: WeakMap<Connection, Check> = new WeakMap();

  constructor(health: MemberHealth, clock: ClientClock) {
    this.#health = health;
    this.#clock = clock;
  }

  /** Streams call this regularly. All streams of a connection share one check in each `intervalMs`. */
  isStalled(connection: Connection, probe: Probe, intervalMs: number): boolean {
    if (!this.#health.hasChoice) return false;
    const now = this.#clock.now();
    const check = this.#checkOf(connection, intervalMs);
    if (check.own === "served") return false;
    if (now - check.otherServedAtMs >= marginMs) return true;
    if (check.own === "unserved") {
      check.own = "pending";
      void probe(connection, { linearizable: true }).then((isServed) => {
        check.own = isServed ? "served" : "unserved";
      });
    }
    const isOverdue = !check.isCompared && now - check.startedAtMs >= silenceMsMax;
    const other = isOverdue ? this.#health.pickOther([connection]) : undefined;
    if (other === undefined) return false;
    check.isCompared = true;
    void Promise.all([probe(other, { linearizable: true }), probe(connection, { linearizable: false })]).then(
      (served) => {
        if (!served.includes(false)) check.otherServedAtMs = this.#clock.now();
      },
    );
    return false;
  }

  /** A member's first check is due after one interval, so that a short watch costs no read. */
  #checkOf(connection: Connection, intervalMs: number): Check {
    const now = this.#clock.now();
    const last = this.#checks.get(connection);
    if (last !== undefined && now - last.startedAtMs < intervalMs) return last;
    const own = last === undefined ? "served" : "unserved";
    const check: Check = { startedAtMs: now, own, isCompared: false, otherServedAtMs: Number.POSITIVE_INFINITY };
    this.#checks.set(connection, check);
    return check;
  }
}
