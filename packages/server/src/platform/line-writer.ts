/**
 * Gathers lines and writes them together, a tenth of a second later at most: for lines that come with every request.
 * When the disk, or whoever reads the stream, does not keep up, lines are dropped and counted rather than requests held
 * up; a line says how many.
 */

import { openSync, write } from "node:fs";
import { escapeControls } from "@etcd-ts/cli/internal";
import { clearTimeout, setTimeout } from "@etcd-ts/grpc/internal";
import type { LineSink } from "../env.js";
import { writeAll } from "./line-file.js";

const delayMs = 100;
/** Characters that are written at once, and that wait at most. */
const batchLength = 64 * 1024;
const waitingLengthMax = 16 * 1024 * 1024;
/** A pipe that is full is tried again. */
const againMs = 5;
const ownerOnly = 0o600;
const stderrFd = 2;

export class LineWriter implements LineSink {
  readonly #fd: number;
  /** Called for each line that could not be kept. */
  onDropped: () => void = () => {};
  #lines = "";
  #droppedCount = 0;
  #isWriting = false;
  /** Called when nothing is being written any more. */
  #whenIdle: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** `output`: `stderr`, or the path of a file that is appended to; throws when it cannot be opened. */
  constructor(output: string) {
    this.#fd = output === "stderr" ? stderrFd : openSync(output, "a", ownerOnly);
  }

  write(line: string): void {
    if (this.#lines.length + line.length > waitingLengthMax) {
      this.#droppedCount++;
      this.onDropped();
      return;
    }
    if (this.#droppedCount > 0) {
      this.#lines += `{"dropped":${this.#droppedCount}}\n`;
      this.#droppedCount = 0;
    }
    this.#lines += line;
    if (this.#isWriting) return;
    if (this.#lines.length >= batchLength) this.#flush();
    else this.#timer ??= setTimeout(() => this.#flush(), delayMs).unref();
  }

  /** Resolves when all lines are written. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    if (this.#isWriting) {
      await new Promise<void>((resolve) => {
        this.#whenIdle = resolve;
      });
    }
    writeAll(this.#fd, Buffer.from(escapeControls(this.#lines)));
    this.#lines = "";
  }

  #flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const bytes = Buffer.from(escapeControls(this.#lines));
    this.#lines = "";
    this.#isWriting = true;
    this.#writeRest(bytes, 0);
  }

  #writeRest(bytes: Buffer, from: number): void {
    write(this.#fd, bytes, from, bytes.length - from, null, (error, count) => {
      if (error?.code === "EAGAIN") return void setTimeout(() => this.#writeRest(bytes, from), againMs);
      if (error !== null) {
        // The disk is full or gone: what is lost is counted with the next line.
        this.#droppedCount++;
        this.onDropped();
      } else if (from + count < bytes.length) return this.#writeRest(bytes, from + count);
      this.#isWriting = false;
      if (this.#lines !== "") this.#flush();
      else this.#whenIdle?.();
    });
  }
}
