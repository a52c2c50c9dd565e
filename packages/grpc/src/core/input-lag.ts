/**
 * How long a connection's input has waited to be read. A deadline begins at the client, so a server that is behind with
 * reading would otherwise take calls for new whose clients have gone.
 *
 * The acknowledgement of a PING queues behind the input that was sent before it. So whatever is read before it is older than
 * the PING. PINGs are sent only while reading is behind.
 */

const intervalMs = 100;
/** With so many unacknowledged, the lag is measured less precisely. */
const pendingMax = 64;

export class InputLag {
  /** When each unacknowledged PING was sent, oldest first. */
  readonly #sentAtMs: number[] = [];
  /** When input was last left unread. */
  #behindAtMs = 0;
  /** When an expired call was last handed on. */
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  /**
   * The lag of what is read now is at least this. It grows only while reading is behind, because an acknowledgement is also
   * late if its client is slow to read.
   */
  get ms(): number {
    return this.#sentAtMs.length === 0 ? 0 : this.#behindAtMs - (this.#sentAtMs[0] as number);
  }

  /** Input is left unread for lack of time. Returns true if a PING is to be sent now. */
  fellBehind(nowMs: number): boolean {
    this.#behindAtMs = nowMs;
    const lastMs = this.#sentAtMs.at(-1) ?? Number.NEGATIVE_INFINITY;
    if (this.#sentAtMs.length === pendingMax || nowMs - lastMs < intervalMs) return false;
    this.#sentAtMs.push(nowMs);
    return true;
  }

  /** Whether a call has expired unread, and need not reach its handler. One in each interval does, so that the overload is noticed. */
  skips(timeoutMs: number, nowMs: number): boolean {
    if (this.ms === 0 || this.ms < timeoutMs) return false;
    if (nowMs - this.#sampledAtMs < intervalMs) return true;
    this.#sampledAtMs = nowMs;
    return false;
  }

  acknowledged(): void {
    this.#sentAtMs.shift();
  }
}
