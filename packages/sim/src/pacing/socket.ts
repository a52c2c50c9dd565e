/** The member's end of a TLS connection: the kernel's buffer, and as much of Node's `Socket` as a `SocketDriver` uses. */

import { Buffer } from "node:buffer";
import { costs } from "./costs.js";
import type { EventLoop } from "./event-loop.js";

/** libuv reads a socket up to 32 times in a row. TLS hands the bytes on record by record. */
const reading = { bytes: 65_536, times: 32, recordBytes: 16_384, highWaterBytes: 65_536 } as const;
/** The buffers of both kernels together. */
const kernelBytesMax = 4 << 20;
export const linkMs = 0.1;

export class ModelSocket {
  destroyed = false;
  /** What Node has read and not handed on. */
  readableLength = 0;
  readonly #loop: EventLoop;
  readonly #toClient: (bytes: Uint8Array) => void;
  readonly #listeners = new Map<string, (chunk?: Uint8Array) => void>();
  readonly #kernel: Uint8Array[] = [];
  #kernelBytes = 0;
  /** The client's writes that the kernel has no room for yet. */
  readonly #blocked: (() => void)[] = [];
  readonly #buffered: Uint8Array[] = [];
  #isPaused = false;
  #isPolled = false;

  constructor(loop: EventLoop, toClient: (bytes: Uint8Array) => void) {
    this.#loop = loop;
    this.#toClient = toClient;
  }

  /** `written` is called once the kernel has room for more. */
  arrive(bytes: Uint8Array, written: () => void): void {
    this.#kernel.push(bytes);
    this.#kernelBytes += bytes.length;
    if (this.#kernelBytes < kernelBytesMax) written();
    else this.#blocked.push(written);
    this.#poll();
  }

  closeByClient(): void {
    this.#loop.post(() => this.#listeners.get("close")?.());
  }

  on(event: string, listener: (chunk?: Uint8Array) => void): void {
    this.#listeners.set(event, listener);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.readableLength > 0) this.#loop.immediate(() => this.#flow());
    this.#poll();
  }

  unshift(chunk: Uint8Array): void {
    this.#buffered.unshift(chunk);
    this.readableLength += chunk.length;
  }

  read(count: number): void {
    if (count === 0) return;
    this.readableLength -= count;
    this.#listeners.get("data")?.(take(this.#buffered, count));
    this.#poll();
  }

  write(bytes: Uint8Array, written: () => void): void {
    const copy = Buffer.from(bytes);
    this.#loop.spend(costs.socketCall + bytes.length * costs.socketByte);
    this.#loop.emit(linkMs, () => this.#toClient(copy));
    this.#loop.immediate(written);
  }

  destroy(): void {
    this.destroyed = true;
  }

  end(): void {}

  cork(): void {}

  uncork(): void {}

  setNoDelay(): void {}

  get #mayRead(): boolean {
    return this.#kernelBytes > 0 && this.readableLength < reading.highWaterBytes && !this.destroyed;
  }

  #poll(): void {
    if (this.#isPolled || !this.#mayRead) return;
    this.#isPolled = true;
    this.#loop.post(() => {
      for (let times = 0; times < reading.times && this.#mayRead; times++) this.#readKernel();
      this.#isPolled = false;
      if (this.#kernelBytes < kernelBytesMax)
        for (const written of this.#blocked.splice(0)) this.#loop.emit(0, written);
      this.#poll();
    });
  }

  #readKernel(): void {
    const bytes = take(this.#kernel, Math.min(this.#kernelBytes, reading.bytes));
    this.#kernelBytes -= bytes.length;
    this.#loop.spend(costs.socketCall + bytes.length * costs.socketByte);
    for (let at = 0; at < bytes.length; at += reading.recordBytes)
      this.#buffered.push(bytes.subarray(at, at + reading.recordBytes));
    this.readableLength += bytes.length;
    this.#flow();
  }

  #flow(): void {
    while (!this.#isPaused && this.#buffered[0] !== undefined) this.read(this.#buffered[0].length);
  }
}

/** Removes the first `count` bytes of the chunks, and returns them as one. */
function take(chunks: Uint8Array[], count: number): Uint8Array {
  const parts: Uint8Array[] = [];
  for (let left = count; left > 0;) {
    const chunk = chunks.shift() as Uint8Array;
    if (chunk.length > left) chunks.unshift(chunk.subarray(left));
    parts.push(chunk.subarray(0, left));
    left -= Math.min(left, chunk.length);
  }
  return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
}
