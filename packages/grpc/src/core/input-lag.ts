/**
 * How long a connection's input has waited to be read. A deadline begins at the client, so a server that is behind with
 * reading would otherwise take calls for new whose clients have gone.
 *
 * The acknowledgement of a PING queues behind the input that was sent before it. PINGs are sent only while reading is behind.
 */

export class InputLag {
  /** Of the PING that is not acknowledged yet. */
  #sentAtMs: number | undefined;
  /** When input was last left unread. */
  #behindAtMs = 0;
  /** The lag that the last PING has shown. It holds for as long as it has lasted. */
  #measured = { ms: 0, untilMs: 0 };

  /** Input is left unread for lack of time. Returns true if a PING is to be sent now. */
  fellBehind(nowMs: number): boolean {
    this.#behindAtMs = nowMs;
    if (this.#sentAtMs !== undefined) return false;
    this.#sentAtMs = nowMs;
    return true;
  }

  acknowledged(nowMs: number): void {
    const ms = this.#pendingMs;
    this.#measured = { ms, untilMs: nowMs + ms };
    this.#sentAtMs = undefined;
  }

  /** The lag of what is read now. */
  msAt(nowMs: number): number {
    return Math.max(this.#pendingMs, nowMs < this.#measured.untilMs ? this.#measured.ms : 0);
  }

  /** It grows only while reading is behind, because an acknowledgement is also late if its client is slow to read. */
  get #pendingMs(): number {
    return this.#sentAtMs === undefined ? 0 : this.#behindAtMs - this.#sentAtMs;
  }
}
