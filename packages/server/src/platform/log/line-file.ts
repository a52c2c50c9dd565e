/**
 * A file, FIFO or device that lines are appended to. It is opened again when its path leads elsewhere. With a rotation it is
 * renamed when it is full. Every call may block.
 *
 * Source: gopkg.in/natefinch/lumberjack.v2, whose rules etcd's rotation has.
 */

import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  renameSync,
  type Stats,
  statSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { setTimeout } from "node:timers";
import type { LogRotation } from "../../config/log-settings.js";
import type { Sink } from "./direct-output.js";
import { errorCode } from "./output.js";
import { copyAccess, ownerOnly, rotatedName, succeeds, tidyRotatedFiles } from "./rotated-files.js";

const { O_APPEND, O_CREAT, O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants;

export class LineFile implements Sink {
  readonly #path: string;
  readonly #rotation: LogRotation | undefined;
  #fd: number | undefined;
  /** The file as it was last seen. A new file gets its mode and owner. */
  #stats: Stats | undefined;
  #tidying: Iterator<void> | undefined;
  #needsTidying = false;

  /** A new file is its owner's alone, because lines name keys and users. */
  constructor(path: string, rotation?: LogRotation) {
    this.#path = path;
    this.#rotation = rotation;
  }

  /** Returns the descriptor to write to, or undefined for a FIFO that has no reader yet. */
  open(): number | undefined {
    let found: Stats | undefined;
    try {
      found = statSync(this.#path, { throwIfNoEntry: false });
      const isSame = this.#fd !== undefined && found?.ino === this.#stats?.ino && found?.dev === this.#stats?.dev;
      if (isSame) this.#stats = found;
      else this.#reopen({ isNew: found === undefined });
    } catch (error) {
      if (errorCode(error) === "ENXIO" && found?.isFIFO()) return undefined;
      // A file that was only renamed is better than none.
      if (this.#fd !== undefined && fstatSync(this.#fd).nlink > 0) return this.#fd;
      // A removed file keeps its space while it is open.
      this.#closeDescriptor();
      throw error;
    }
    return this.#fd;
  }

  write(bytes: Uint8Array): number {
    let fd = this.open();
    const size = this.#stats?.isFile() ? this.#stats.size : 0;
    if (this.#rotation && size > 0 && size + bytes.length > this.#rotation.megabytesMax * 2 ** 20) {
      renameSync(this.#path, rotatedName(this.#path, this.#rotation));
      fd = this.open();
    }
    return fd === undefined ? 0 : writeSync(fd, bytes);
  }

  takeBack(byteCount: number): boolean {
    const fd = this.#fd;
    const size = this.#stats?.size ?? 0;
    return fd !== undefined && size >= byteCount && succeeds(() => ftruncateSync(fd, size - byteCount));
  }

  close(): void {
    this.#needsTidying = false;
    succeeds(() => this.#tidying?.return?.());
    this.#closeDescriptor();
  }

  #closeDescriptor(): void {
    const fd = this.#fd;
    this.#fd = undefined;
    if (fd !== undefined) succeeds(() => closeSync(fd));
  }

  #reopen({ isNew }: { readonly isNew: boolean }): void {
    if (this.#rotation) mkdirSync(dirname(this.#path), { recursive: true, mode: 0o755 });
    // A FIFO that its reader is about to make again must not be replaced by a file.
    const creation = this.#stats?.isFile() === false ? 0 : O_CREAT;
    const fd = openSync(this.#path, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | creation, ownerOnly);
    this.#closeDescriptor();
    this.#fd = fd;
    if (isNew && this.#stats) copyAccess(this.#stats, fd);
    this.#stats = fstatSync(fd);
    this.#needsTidying = true;
    if (this.#tidying === undefined) this.#tidy();
  }

  /** Takes one step at a time, so that lines are written meanwhile. What fails is tried again after the next rotation. */
  #tidy(): void {
    if (this.#tidying === undefined) {
      if (!this.#needsTidying || this.#rotation === undefined) return;
      this.#needsTidying = false;
      this.#tidying = tidyRotatedFiles(this.#path, this.#rotation);
    }
    setTimeout(() => {
      succeeds(() => {
        if (this.#tidying?.next().done) this.#tidying = undefined;
      });
      this.#tidy();
    }, 0).unref();
  }
}
