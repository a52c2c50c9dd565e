/**
 * Keeps the files that a member can do without from taking the space that its log and its live database need. Such a
 * file is a defragmented copy, a snapshot that is being received, or a replaced database that is still read. Its owner
 * holds a claim. When the free space falls below the claim's reserve, whoever has taken it, the owner removes the file.
 */

import { type Clock, type Disk, DiskError, type Env, type Timer } from "../env.js";

export class NoRoomError extends Error {
  override readonly name = "NoRoomError";
}

export function isLackOfSpace(error: unknown): boolean {
  return error instanceof NoRoomError || (error instanceof DiskError && ["ENOSPC", "EDQUOT"].includes(error.code));
}

export interface ClaimOptions {
  /** Default: a quarter of what is free at the beginning, from 8 to 80 MiB. */
  readonly reserveBytes?: number | undefined;
  /** Called once when the space is needed back, for an owner that may be waiting for something else. */
  readonly onRevoked?: (error: NoRoomError) => void;
}

export interface SpaceClaim {
  /** Throws `NoRoomError` once the space is needed back. To be called before each write. */
  check(): void;
  /** The file is removed, or has become one that the member needs. May be called again. */
  release(): void;
}

/** More than a small commit needs. */
export const reserveBytesMin: number = 8 << 20;
/** What the log writes ahead, and its next segment. */
export const reserveBytesMax: number = 80 << 20;
const checkIntervalMs = 100;

interface Held {
  readonly reserveBytes: number;
  revoke(): void;
  readonly released: Promise<void>;
}

export class DiskSpace {
  /** Deletes the segments of the WAL that are kept only for followers. */
  purgeLog: () => Promise<void> = async () => {};
  readonly #clock: Clock;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #claims = new Set<Held>();
  #timer: Timer | undefined;

  constructor({ clock, disk }: Pick<Env, "clock" | "disk">, directory: string) {
    this.#clock = clock;
    this.#disk = disk;
    this.#directory = directory;
  }

  claim(options: ClaimOptions = {}): SpaceClaim {
    const freeBytes = this.#freeBytes();
    const { reserveBytes = Math.min(Math.max(freeBytes / 4, reserveBytesMin), reserveBytesMax), onRevoked } = options;
    let error: NoRoomError | undefined;
    let resolve = (): void => {};
    const held: Held = {
      reserveBytes,
      revoke: () => {
        if (error !== undefined) return;
        const amounts = `${this.#freeBytes()} bytes are free, and the member keeps ${Math.floor(reserveBytes)} for its writes`;
        error = new NoRoomError(`no space left on the disk of ${this.#directory} for a second database: ${amounts}`);
        onRevoked?.(error);
      },
      released: new Promise((done) => {
        resolve = done;
      }),
    };
    this.#claims.add(held);
    if (Number.isFinite(freeBytes)) this.#timer ??= this.#nextCheck();
    return {
      check: () => {
        if (this.#freeBytes() < reserveBytes) held.revoke();
        if (error !== undefined) throw error;
      },
      release: () => {
        this.#claims.delete(held);
        resolve();
        if (this.#claims.size > 0) return;
        this.#timer?.cancel();
        this.#timer = undefined;
      },
    };
  }

  /** Revokes all claims and purges the log. Resolves when the files are gone. */
  async reclaim(): Promise<void> {
    const claims = [...this.#claims];
    for (const claim of claims) claim.revoke();
    await Promise.all([this.purgeLog(), ...claims.map(({ released }) => released)]);
  }

  #nextCheck(): Timer {
    return this.#clock.setTimer(checkIntervalMs, () => {
      this.#timer = this.#nextCheck();
      const freeBytes = this.#freeBytes();
      for (const claim of [...this.#claims]) if (freeBytes < claim.reserveBytes) claim.revoke();
    });
  }

  #freeBytes(): number {
    return this.#disk.freeBytes?.(this.#directory) ?? Number.POSITIVE_INFINITY;
  }
}
