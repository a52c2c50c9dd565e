/**
 * Chooses the member for a call, avoiding members that have stopped responding. A frozen or partitioned member keeps its
 * connection open, so the transport still offers it. So may a member whose data is corrupt. Such a member is avoided
 * until it serves a probe.
 *
 * With a single endpoint there is no choice, and nothing is tracked.
 */

import { Code } from "./errors.js";
import type { CancelSignal, ClientClock, Connection, Transport } from "./transport.js";

/** A member that leaves requests without any response for this long is avoided. */
export const silenceMsMax = 1_000;

/** Sends a request that only a working member can serve. Resolves with whether it was served; never rejects. */
export type Probe = (connection: Connection) => Promise<boolean>;

interface State {
  /** The time at which the first request since the last response was sent. */
  silentSince: number | undefined;
  /** The time at which the first probe since the last response was sent. */
  probedSince: number | undefined;
  /** Infinity while a probe is in flight. */
  nextProbeAt: number;
}

/**
 * Returns true for status codes that do not show that the member works. Any other error is a response from a working
 * one.
 */
export function isUnserved(code: number): boolean {
  return (
    code === Code.unavailable || code === Code.deadlineExceeded || code === Code.canceled || code === Code.dataLoss
  );
}

export class MemberHealth {
  readonly #transport: Transport;
  readonly #clock: ClientClock;
  readonly #probe: Probe;
  readonly #states: WeakMap<Connection, State> = new WeakMap();

  constructor(transport: Transport, clock: ClientClock, probe: Probe) {
    this.#transport = transport;
    this.#clock = clock;
    this.#probe = probe;
  }

  /** Whether there is more than one endpoint. */
  get hasChoice(): boolean {
    return this.#transport.endpoints.length > 1;
  }

  /** Works like `Transport.connect`. When all members are silent, they are used in rotation. */
  pick(timeoutMs: number | undefined, signal: CancelSignal | undefined): Connection | Promise<Connection> {
    const picked = this.#transport.connect(timeoutMs, signal);
    if (picked instanceof Promise || !this.#isAvoided(picked)) return picked;
    return this.#find((other) => !this.#isAvoided(other)) ?? picked;
  }

  /** A connected member other than these, preferably one that responds. */
  pickOther(used: readonly Connection[]): Connection | undefined {
    const isUnused = (other: Connection): boolean => !used.includes(other);
    return this.#find((other) => isUnused(other) && !this.#isAvoided(other)) ?? this.#find(isUnused);
  }

  sent(connection: Connection): void {
    if (this.hasChoice) this.#stateOf(connection).silentSince ??= this.#clock.now();
  }

  responded(connection: Connection): void {
    const state = this.#states.get(connection);
    if (state === undefined) return;
    state.silentSince = undefined;
    state.probedSince = undefined;
  }

  /** Whether the member has had requests and given no response for `durationMs`. */
  isSilent(connection: Connection, durationMs: number): boolean {
    const since = this.#states.get(connection)?.silentSince;
    return since !== undefined && this.#clock.now() - since >= durationMs;
  }

  /** A response is overdue, or was DATA_LOSS: the member is avoided from now on, and probed. */
  suspect(connection: Connection): void {
    if (!this.hasChoice) return;
    const state = this.#stateOf(connection);
    state.silentSince = Number.NEGATIVE_INFINITY;
    this.#startProbe(connection, state);
  }

  /** Whether a stream should move: its member has not served a probe in time, and another member responds. */
  shouldLeave(connection: Connection): boolean {
    if (!this.#isAvoided(connection)) return false;
    const since = this.#states.get(connection)?.probedSince;
    if (since === undefined || this.#clock.now() - since < silenceMsMax) return false;
    return this.#find((other) => !this.#isAvoided(other)) !== undefined;
  }

  /** It also probes the member, so that it is used again once it has recovered. */
  #isAvoided(connection: Connection): boolean {
    if (!this.isSilent(connection, silenceMsMax)) return false;
    this.#startProbe(connection, this.#stateOf(connection));
    return true;
  }

  #startProbe(connection: Connection, state: State): void {
    const now = this.#clock.now();
    if (now < state.nextProbeAt) return;
    state.nextProbeAt = Number.POSITIVE_INFINITY;
    state.probedSince ??= now;
    void this.#probe(connection).then((isServed) => {
      state.nextProbeAt = isServed ? 0 : this.#clock.now() + silenceMsMax;
      if (isServed) this.responded(connection);
    });
  }

  #find(accepts: (connection: Connection) => boolean): Connection | undefined {
    for (let left = this.#transport.endpoints.length; left > 0; left--) {
      const next = this.#transport.connect(0, undefined);
      if (next instanceof Promise) {
        // No member is connected. The wait ends by itself, and its result is not needed.
        next.catch(() => {});
        return undefined;
      }
      if (accepts(next)) return next;
    }
    return undefined;
  }

  #stateOf(connection: Connection): State {
    let state = this.#states.get(connection);
    if (state === undefined) {
      state = { silentSince: undefined, probedSince: undefined, nextProbeAt: 0 };
      this.#states.set(connection, state);
    }
    return state;
  }
}
