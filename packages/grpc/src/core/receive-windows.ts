/**
 * The flow-control windows for received data. They are replenished in steps of half a window. Source: RFC 9113 §5.2.
 */
import type { ControlFrames } from "./control-frames.js";
import type { ConnectionLimits } from "./limits.js";
import { SettingId } from "./protocol.js";
import type { Http2Stream } from "./stream.js";

/** What a stream may send before it is admitted, while the windows are narrow. Small requests fit into it. */
export const narrowWindowBytes = 2048;

export class ReceiveWindows {
  isNarrow = false;
  readonly #control: ControlFrames;
  readonly #streamBytes: number;
  /** What the peer may still send on all streams together. */
  #connectionBytes: number;
  #unreturnedBytes = 0;
  readonly #streamReturnBytes: number;
  readonly #connectionReturnBytes: number;

  constructor(limits: ConnectionLimits, control: ControlFrames) {
    this.#control = control;
    this.#streamBytes = limits.streamWindowBytes;
    this.#connectionBytes = limits.connectionWindowBytes;
    this.#streamReturnBytes = limits.streamWindowBytes >> 1;
    this.#connectionReturnBytes = limits.connectionWindowBytes >> 1;
  }

  /** Counts a frame against the connection's window. False: the peer was not allowed to send it. */
  take(bytes: number): boolean {
    this.#connectionBytes -= bytes;
    return this.#connectionBytes >= 0;
  }

  /** Gives bytes back for the connection alone: their stream is gone, or gets no more. */
  giveBack(bytes: number): void {
    this.#unreturnedBytes += bytes;
    if (this.#unreturnedBytes < this.#connectionReturnBytes) return;
    this.#control.windowUpdate(0, this.#unreturnedBytes);
    this.#connectionBytes += this.#unreturnedBytes;
    this.#unreturnedBytes = 0;
  }

  /** Gives bytes of a stream back that its sink is done with. */
  consume(stream: Http2Stream, bytes: number): void {
    this.giveBack(bytes);
    if (stream.remoteEnded || stream.closed) return;
    stream.unreturnedBytes += bytes;
    if (stream.isWindowWithheld) return;
    if (this.isNarrow && !stream.isWindowRestored) {
      stream.isWindowRestored = true;
      stream.unreturnedBytes += this.#streamBytes - narrowWindowBytes;
    } else if (stream.unreturnedBytes < this.#streamReturnBytes) return;
    this.#control.windowUpdate(stream.id, stream.unreturnedBytes);
    stream.receiveWindow += stream.unreturnedBytes;
    stream.unreturnedBytes = 0;
  }

  /**
   * Makes the peer wait with large requests until their beginning is consumed, so that a refused one is never sent. The setting
   * shrinks the windows of the `open` streams too, which get them back. Source: RFC 9113 §6.9.2.
   */
  narrow(open: readonly Http2Stream[]): void {
    this.isNarrow = true;
    this.#control.settings([[SettingId.initialWindowSize, narrowWindowBytes]]);
    for (const stream of open) this.consume(stream, 0);
  }

  widen(): void {
    this.isNarrow = false;
    this.#control.settings([[SettingId.initialWindowSize, this.#streamBytes]]);
  }
}
