/**
 * Moves bytes between a socket and a connection. The connection decides what to write, when to stop reading and when to
 * close.
 */

import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { OnError } from "../call.js";
import type { Http2Connection } from "../core/connection.js";
import { ChunkPool, type OutputChunk } from "../core/output.js";
import type { TimeBudget } from "../core/time-budget.js";
import { type FlushBatch, flushBatch } from "./flush-batch.js";
import { loopBudget } from "./loop-budget.js";
import type { NodeTimers } from "./node-timers.js";
import { setTimeout } from "./real-timers.js";

/** The pool of all sockets of this process: chunks are of Node's kind, so that writing them makes no copy. */
export const nodeChunkPool: ChunkPool = new ChunkPool((size) => Buffer.allocUnsafeSlow(size));

/** How long a peer may take to close its side after we have said that it is over. */
const goodbyeMs = 1000;
/** A turn takes as many bytes as this many frames took in the last one. */
const turn = { frames: 128, bytesMin: 4096, bytesMax: 65_536 } as const;
/** A connection whose last turns had more frames and kilobytes than this has a backlog of its own. */
const lightLoadMax = 64;

/** What all sockets of an event loop share. A simulation has one for each member. */
export interface SocketLoop {
  readonly budget: TimeBudget;
  readonly flushes: FlushBatch;
  after(delayMs: number, callback: () => void): void;
}

const nodeLoop: SocketLoop = {
  budget: loopBudget,
  flushes: flushBatch,
  after: (ms, work) => void setTimeout(work, ms).unref(),
};

export class SocketDriver {
  readonly #loop: SocketLoop;
  readonly #socket: Socket;
  readonly #timers: Pick<NodeTimers, "now">;
  readonly #connection: Http2Connection;
  #receiving = false;
  /** True while the connection is being notified of a completed write. */
  #hasRoom = false;
  #flushScheduled = false;
  #paused = false;
  /** Reading is suspended for the connection's `readDelayMs`. */
  #throttled = false;
  #ending = false;
  /** It waits for a turn of its lane. */
  #isWaiting = false;
  #hasTurn = false;
  #turnBytes: number = turn.bytesMax;
  #load = 0;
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

  /** Connections without a backlog have a lane of their own, so neither kind can starve the other. */
  get #lane(): "backlog" | "reading" {
    return this.#load > lightLoadMax ? "backlog" : "reading";
  }

  #onChunk(chunk: Uint8Array): void {
    if (this.#ending) return;
    if (this.#hasTurn || this.#loop.budget.admits(this.#lane)) return this.#onData(chunk, this.#timers.now());
    this.#isWaiting = true;
    this.#control();
    this.#socket.unshift(chunk);
    this.#fellBehind();
    this.#loop.budget.wait(this.#lane, this.#takeTurn);
  }

  /** `read` joins the chunks that the socket holds, which over TLS may be hundreds of small records. */
  readonly #takeTurn = (): void => {
    if (this.#ending) return;
    const socket = this.#socket;
    this.#fellBehind();
    const framesBefore = this.#connection.frameCount;
    const bytes = Math.min(socket.readableLength, this.#turnBytes);
    this.#hasTurn = true;
    socket.read(bytes);
    this.#hasTurn = false;
    const frames = Math.max(1, this.#connection.frameCount - framesBefore);
    this.#turnBytes = Math.min(Math.max(Math.ceil((bytes * turn.frames) / frames), turn.bytesMin), turn.bytesMax);
    this.#load = this.#load / 2 + frames + bytes / 1024;
    if (this.#ending) return;
    this.#isWaiting = !this.#throttled && !this.#connection.congested && socket.readableLength > 0;
    if (this.#isWaiting) this.#loop.budget.wait(this.#lane, this.#takeTurn);
    else this.#control();
  };

  /** The lag of a light connection is not measured, so its calls are not refused for that. */
  #fellBehind(): void {
    if (this.#lane === "backlog") this.#connection.fellBehind(this.#timers.now());
  }

  #onData(chunk: Uint8Array, beganMs: number): void {
    this.#receiving = true;
    // A plain view: what handlers are shown must not be a Buffer, whose `slice` would share its bytes.
    const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    try {
      this.#connection.receive(bytes, beganMs);
    } catch (error) {
      this.#onBroken(error);
    }
    this.#receiving = false;
    if (this.#connection.readDelayMs > 0) this.#throttle(this.#connection.readDelayMs);
    this.flush();
    this.#loop.budget.charge(this.#lane, this.#timers.now() - beganMs);
  }

  #throttle(delayMs: number): void {
    this.#throttled = true;
    this.#loop.after(delayMs, () => {
      this.#throttled = false;
      if (!this.#ending) this.#control();
    });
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
