/**
 * The writer behind every log output and the audit log. It never throws and never blocks. Lines that an output refuses, or
 * that exceed the limit while it is behind, are dropped and counted, and a line says how many once it accepts lines again.
 */

import { escapeControls } from "@etcd-ts/cli";
import { clearTimeout, setTimeout } from "@etcd-ts/grpc";
import type { LineSink } from "../../env.js";
import { flushMsMax, unflushedWriters } from "./exit.js";
import { lineFeed, type Outcome, type Output } from "./output.js";

export interface LineWriterOptions {
  /** Lines are dropped from when so much waits until half of it is written. */
  readonly waitingBytesMax: number;
  /** How long lines are gathered before they are written together. With 0, each is written at once. */
  readonly delayMs: number;
  /** Returns the line that marks a gap. */
  gapLine(droppedCount: number): string;
  /** Called for the first of consecutive failures. It must not write to the same output. */
  readonly onFailure?: ((error: string) => void) | undefined;
}

const batchLength = 64 * 1024;
/** The objects of a waiting batch take about so much memory. */
const batchOverheadBytes = 512;
const pollMs = 5;
/** How often an output that has failed is tried when no further line comes. */
const retryMs = 1000;
const encoder = new TextEncoder();

export class LineWriter implements LineSink {
  onDropped: (count: number) => void = () => {};
  readonly #output: Output;
  readonly #options: LineWriterOptions;
  #gathered = "";
  /** The size of what was sent to the output and is not done. */
  #waitingBytes = 0;
  /** The dropped lines that no gap line accounts for yet. */
  #droppedCount = 0;
  #isFull = false;
  #isFailing = false;
  #isClosed = false;
  #gatherTimer: NodeJS.Timeout | undefined;
  #pollTimer: NodeJS.Timeout | undefined;
  #retryTimer: NodeJS.Timeout | undefined;

  constructor(output: Output, options: LineWriterOptions) {
    this.#output = output;
    this.#options = options;
  }

  write(line: string): void {
    if (this.#isFull) this.#drop(1);
    else this.writeBeyondLimit(line);
  }

  /** For the line that says why the member ends. */
  writeBeyondLimit(line: string): void {
    this.#gathered += line;
    if (this.#options.delayMs === 0 || this.#gathered.length >= batchLength) this.flush();
    else if (this.#gatherTimer === undefined) {
      this.#gatherTimer = setTimeout(() => this.flush(), this.#options.delayMs).unref();
      unflushedWriters.add(this);
    }
  }

  /** Writes what the output accepts now, and returns whether nothing waits any more. */
  flush(): boolean {
    clearTimeout(this.#gatherTimer);
    this.#gatherTimer = undefined;
    if (this.#gathered !== "") {
      this.#sendGap();
      this.#send(this.#gathered, (lost) => this.#drop(countLines(lost)));
      this.#gathered = "";
    }
    this.#poll();
    return this.#waitingBytes === 0;
  }

  /** Resolves when all lines are written or lost, after two seconds at most. */
  async close(): Promise<void> {
    this.#sendGap();
    const deadline = process.uptime() + flushMsMax / 1000;
    while (!this.flush() && process.uptime() < deadline) {
      await new Promise<void>((resolve) => setTimeout(resolve, pollMs));
    }
    this.#isClosed = true;
    unflushedWriters.delete(this);
    this.#output.close();
  }

  #poll(): void {
    this.#output.poll();
    if (this.#isClosed) return;
    if (!this.#isFull && !this.#isFailing) this.#sendGap();
    if (this.#waitingBytes > 0) {
      unflushedWriters.add(this);
      this.#pollTimer ??= setTimeout(() => {
        this.#pollTimer = undefined;
        this.#poll();
      }, pollMs).unref();
      return;
    }
    if (this.#gathered === "") unflushedWriters.delete(this);
    if (this.#droppedCount === 0) return;
    this.#retryTimer ??= setTimeout(() => {
      this.#retryTimer = undefined;
      this.#sendGap();
      this.#poll();
    }, retryMs).unref();
  }

  #sendGap(): void {
    const count = this.#droppedCount;
    if (count === 0) return;
    this.#droppedCount = 0;
    this.#send(this.#options.gapLine(count), () => {
      this.#droppedCount += count;
    });
  }

  #send(lines: string, onLost: (lost: Uint8Array) => void): void {
    const { waitingBytesMax, onFailure } = this.#options;
    const bytes = encoder.encode(escapeControls(lines));
    this.#waitingBytes += bytes.length + batchOverheadBytes;
    if (this.#waitingBytes >= waitingBytesMax) this.#isFull = true;
    const done = ({ writtenBytes, error }: Outcome): void => {
      this.#waitingBytes -= bytes.length + batchOverheadBytes;
      if (this.#waitingBytes <= waitingBytesMax / 2) this.#isFull = false;
      const wasFailing = this.#isFailing;
      this.#isFailing = writtenBytes < bytes.length;
      if (this.#isFailing) onLost(bytes.subarray(writtenBytes));
      if (error !== undefined && !wasFailing) onFailure?.(error);
    };
    this.#output.send({ bytes, done });
  }

  #drop(count: number): void {
    this.#droppedCount += count;
    this.onDropped(count);
  }
}

function countLines(bytes: Uint8Array): number {
  let count = 0;
  for (let at = bytes.indexOf(lineFeed); at >= 0; at = bytes.indexOf(lineFeed, at + 1)) count++;
  return count;
}
