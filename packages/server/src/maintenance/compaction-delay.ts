/**
 * Lets the compactions of a large database wait while the member is short of CPU time, as it is after a start or while it
 * serves the clients of a member that is down. They would take a good part of that time, and no client waits for them.
 *
 * Meanwhile the data may grow by a limited amount. That limit falls to nothing within some minutes, so a member that stays
 * overloaded catches up gradually.
 */

export interface DelayPorts {
  now(): number;
  /** The size of all rows. */
  dataBytes(): number;
  /** Whether the data can grow by so much without coming near a quota or filling the disk. */
  hasRoomFor(bytes: number): boolean;
}

/** The compactions of a smaller database cost too little to matter. */
const dataBytesMin = 1 << 30;
const growthShareMax = 1 / 16;
const delayMsMax = 300_000;
/** The member counts as overloaded for `forMs` after a timer has been `lateMs` late. */
const overload = { lateMs: 50, forMs: 1000 };

export class CompactionDelay {
  readonly #ports: DelayPorts;
  #overloadedUntilMs = Number.NEGATIVE_INFINITY;
  /** The state when the compactions under way began; undefined while there is none. */
  #began: { readonly atMs: number; readonly dataBytes: number } | undefined;
  #isAwaited = false;

  constructor(ports: DelayPorts) {
    this.#ports = ports;
  }

  /** To be called before each batch, with the time by which its timer was late. */
  shouldWait(lateMs: number): boolean {
    const nowMs = this.#ports.now();
    const dataBytes = this.#ports.dataBytes();
    this.#began ??= { atMs: nowMs, dataBytes };
    if (lateMs >= overload.lateMs) this.#overloadedUntilMs = nowMs + overload.forMs;
    if (nowMs >= this.#overloadedUntilMs || this.#isAwaited || dataBytes < dataBytesMin) return false;
    const growthMax = this.#began.dataBytes * growthShareMax * (1 - (nowMs - this.#began.atMs) / delayMsMax);
    return growthMax > 0 && dataBytes - this.#began.dataBytes < growthMax && this.#ports.hasRoomFor(2 * growthMax);
  }

  /** A client waits for the end of the compactions under way. */
  awaited(): void {
    this.#isAwaited = true;
  }

  compactionsEnded(): void {
    this.#began = undefined;
    this.#isAwaited = false;
  }
}
