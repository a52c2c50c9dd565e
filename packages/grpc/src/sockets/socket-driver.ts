/**
 * Moves bytes between a socket and a connection. The connection decides what to write, when to stop reading and when to
 * close.
 */

import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { OnError } from "../call.js";
import type { Http2Connection } from "../core/connection.js";
import { ChunkPool, type OutputChunk } from "../core/output.js";
import { type AcceptPriority, acceptPriority } from "./accept-priority.js";
import { type FlushBatch, flushBatch } from "./flush-batch.js";
import type { NodeTimers } from "./node-timers.js";
import { lightFramesMax, type ReadingLimit, readingLimit, type WaitingReader } from "./reading-limit.js";
import { setImmediate, setTimeout } from "./real-timers.js";

/** The pool of all sockets of this process: chunks are of Node's kind, so that writing them makes no copy. */
export const nodeChunkPool: ChunkPool = new ChunkPool((size) => Buffer.allocUnsafeSlow(size));

/** How long a peer may take to close its side after we have said that it is over. */
const goodbyeMs = 1000;
/**
 * Node reads up to 32 chunks of a socket in a row, which may hold thousands of requests. After a chunk that reaches all
 * three of these limits, reading pauses until the next event-loop iteration.
 */
const heavyChunk = { bytes: 32 * 1024, frames: 256, ms: 1 } as const;

/** A turn of the `readingLimit` takes as many bytes as this many frames took in the last one. */
const turn = { frames: 128, bytesMin: 4096, bytesMax: 65_536 } as const;
/** The count of recent frames halves in this time. */
const framesHalfLifeMs = 1000;

/** What all sockets of an event loop share. A simulation has one for each member. */
export interface SocketLoop {
  readonly accepts: AcceptPriority;
  readonly reading: ReadingLimit;
  readonly flushes: FlushBatch;
  after(delayMs: number, callback: () => void): void;
}

const nodeLoop: SocketLoop = {
  accepts: acceptPriority,
  reading: readingLimit,
  flushes: flushBatch,
  after: (delayMs, callback) => void (delayMs > 0 ? setTimeout(callback, delayMs).unref() : setImmediate(callback)),
};

export class SocketDriver implements WaitingReader {
  readonly #loop: SocketLoop;
  readonly #socket: Socket;
  readonly #timers: Pick<NodeTimers, "now">;
  readonly #connection: Http2Connection;
  #receiving = false;
  /** True while the connection is being notified of a completed write. */
  #hasRoom = false;
  #flushScheduled = false;
  #paused = false;
  /** Reading is suspended for the connection's `readDelayMs`, or after a heavy chunk. */
  #throttled = false;
  #ending = false;
  /** It waits for a turn of the `readingLimit`. */
  #isWaiting = false;
  #hasTurn = false;
  #turnBytes: number = turn.bytesMax / 4;
  /** The connection's recent frames, as of the last time that it had to wait for the `readingLimit`. */
  readonly #recent = { frames: 0, frameCount: 0, atMs: 0 };
  readonly #onError: OnError | undefined;

  /** `onError` receives exceptions, which end the connection. Without it they are rethrown. */
  constructor(
    socket: Socket,
    connection: Http2Connection,
    timers: Pick<NodeTimers, "now">,
    onError?: OnError,
    loop: SocketLoop = nodeLoop,
  ) {
    this.#loop = loop;
    this.#onError = onError;
    this.#socket = socket;
    this.#connection = connection;
    this.#timers = timers;
  }

  /** Takes over the socket. `received` was read from it before. */
  start(received: Uint8Array | undefined): void {
    const socket = this.#socket;
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#onChunk(chunk));
    socket.on("end", () => this.#onGone("the peer closed the connection"));
    socket.on("error", (error) => this.#onGone(error.message));
    socket.on("close", () => this.#onGone("the socket was closed"));
    if (received !== undefined) this.#onData(received, this.#timers.now());
    else this.flush();
  }

  /** The connection has output. Within `receive` it is flushed at its end, otherwise with the next `FlushBatch`. */
  wake(): void {
    if (this.#receiving || this.#flushScheduled) return;
    this.#flushScheduled = true;
    if (this.#hasRoom) this.#loop.flushes.refill(this);
    else this.#loop.flushes.add(this);
  }

  #onChunk(chunk: Uint8Array): void {
    if (this.#ending) return;
    const nowMs = this.#timers.now();
    if (this.#hasTurn || (!this.#loop.accepts.isPausing && this.#loop.reading.admits(chunk.length, nowMs)))
      return this.#onData(chunk, nowMs);
    this.#isWaiting = true;
    this.#control();
    this.#socket.unshift(chunk);
    this.#fellBehind(nowMs);
    if (this.#loop.accepts.isPausing) this.#loop.accepts.afterPause(() => this.#loop.reading.wait(this));
    else this.#loop.reading.wait(this);
  }

  /** `read` joins the chunks that the socket holds, which over TLS may be hundreds of small records. */
  takeTurn(): boolean {
    if (this.#ending) return false;
    const socket = this.#socket;
    this.#fellBehind(this.#timers.now());
    const framesBefore = this.#connection.frameCount;
    const bytes = Math.min(socket.readableLength, this.#turnBytes);
    this.#hasTurn = true;
    socket.read(bytes);
    this.#hasTurn = false;
    const frames = Math.max(1, this.#connection.frameCount - framesBefore);
    this.#turnBytes = Math.min(Math.max(Math.ceil((bytes * turn.frames) / frames), turn.bytesMin), turn.bytesMax);
    if (this.#ending) return false;
    const mayGoOn = this.#connection.readDelayMs === 0 && !this.#connection.congested;
    if (mayGoOn && socket.readableLength > 0) return true;
    this.#isWaiting = false;
    this.#control();
    return false;
  }

  /** The lag of a light connection is not measured, so its calls are not refused for that. */
  #fellBehind(nowMs: number): void {
    if (this.recentFrames(nowMs) > lightFramesMax) this.#connection.fellBehind(nowMs);
  }

  /** New frames count as if they had arrived evenly since the last call. */
  recentFrames(nowMs: number): number {
    const recent = this.#recent;
    const { frameCount } = this.#connection;
    const halfLives = (nowMs - recent.atMs) / framesHalfLifeMs;
    recent.frames = recent.frames / 2 ** halfLives + (frameCount - recent.frameCount) / Math.max(1, halfLives);
    recent.frameCount = frameCount;
    recent.atMs = nowMs;
    return recent.frames;
  }

  #onData(chunk: Uint8Array, beganMs: number): void {
    this.#receiving = true;
    // A plain view: what handlers are shown must not be a Buffer, whose `slice` would share its bytes.
    const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    const framesBefore = this.#connection.frameCount;
    try {
      this.#connection.receive(bytes, beganMs);
    } catch (error) {
      this.#onBroken(error);
    }
    this.#receiving = false;
    const frames = this.#connection.frameCount - framesBefore;
    if (this.#loop.accepts.isInBurst) this.#loop.accepts.readMs += this.#timers.now() - beganMs;
    if (this.#connection.readDelayMs > 0) this.#throttle(this.#connection.readDelayMs);
    else if (!this.#hasTurn && bytes.length >= heavyChunk.bytes && frames >= heavyChunk.frames) {
      if (this.#timers.now() - beganMs >= heavyChunk.ms) this.#throttle(0);
    }
    this.flush();
  }

  #throttle(delayMs: number): void {
    this.#throttled = true;
    this.#loop.after(delayMs, () => this.#resume());
  }

  #resume(): void {
    this.#throttled = false;
    if (!this.#ending) this.#control();
  }

  /** Writes what the connection has. */
  flush(): void {
    try {
      this.#write();
    } catch (error) {
      this.#onBroken(error);
    }
  }

  /** The connection's state may be inconsistent after an exception, so nothing more is sent. */
  #onBroken(error: unknown): void {
    this.#ending = true;
    this.#socket.destroy();
    if (this.#onError === undefined) throw error;
    this.#onError(error);
  }

  #write(): void {
    this.#flushScheduled = false;
    const socket = this.#socket;
    if (socket.destroyed) return;
    const chunks = this.#connection.flush();
    if (chunks.length > 1) this.#writeAll(chunks);
    else if (chunks.length === 1) this.#queue(chunks[0] as OutputChunk);
    if (this.#connection.over) this.#end();
    else this.#control();
  }

  #writeAll(chunks: readonly OutputChunk[]): void {
    this.#socket.cork();
    for (const chunk of chunks) this.#queue(chunk);
    this.#socket.uncork();
  }

  #queue({ bytes, lengthBytes }: OutputChunk): void {
    this.#socket.write(bytes.subarray(0, lengthBytes), () => this.#onWritten(bytes, lengthBytes));
  }

  /** Called for failed writes too: the socket holds the bytes no longer. */
  #onWritten(bytes: Uint8Array, lengthBytes: number): void {
    nodeChunkPool.release(bytes);
    this.#hasRoom = true;
    this.#connection.sent(lengthBytes);
    this.#hasRoom = false;
    if (!this.#connection.over) this.#control();
  }

  #control(): void {
    const shouldPause = this.#throttled || this.#isWaiting || this.#connection.congested;
    if (shouldPause === this.#paused) return;
    this.#paused = shouldPause;
    if (shouldPause) this.#socket.pause();
    else this.#socket.resume();
  }

  #end(): void {
    if (this.#ending) return;
    this.#ending = true;
    const socket = this.#socket;
    // The rest of what the peer sends is read and dropped: closing on unread bytes would reset the connection and could
    // destroy the GOAWAY in flight.
    socket.resume();
    socket.end();
    setTimeout(() => socket.destroy(), goodbyeMs).unref();
  }

  #onGone(why: string): void {
    this.#ending = true;
    try {
      this.#connection.lost(why);
    } catch (error) {
      this.#onBroken(error);
    }
    if (!this.#socket.destroyed) this.#socket.destroy();
  }
}
