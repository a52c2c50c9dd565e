/** Tells the operator when a member that runs as root goes on writing to a disk that is full for everybody else. */

import { type DiskRoom, diskRoomAt } from "@etcd-ts/backup/disk-room";
import type { Env, Timer } from "../env.js";
import { freeBytesMin } from "../storage/backend/commit-room.js";

const checkIntervalMs = 10_000;

export class RootReserveMonitor {
  readonly #env: Pick<Env, "clock" | "logger">;
  readonly #directories: readonly string[];
  readonly #roomAt: (path: string) => DiskRoom | undefined;
  readonly #reported = new Set<string>();
  #timer: Timer | undefined;

  constructor(
    env: Pick<Env, "clock" | "logger">,
    directories: readonly string[],
    roomAt: (path: string) => DiskRoom | undefined = diskRoomAt,
  ) {
    this.#env = env;
    this.#directories = directories;
    this.#roomAt = roomAt;
  }

  start(): void {
    for (const directory of this.#directories) this.#check(directory);
    this.#timer = this.#env.clock.setTimer(checkIntervalMs, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #check(directory: string): void {
    const { freeBytes = 0, rootOnlyBytes = 0 } = this.#roomAt(directory) ?? {};
    if (rootOnlyBytes === 0 || freeBytes - rootOnlyBytes >= freeBytesMin) return void this.#reported.delete(directory);
    if (this.#reported.has(directory)) return;
    this.#reported.add(directory);
    this.#env.logger.log("warn", "the disk is full except for the space that is reserved for root", {
      path: directory,
      "free-disk-bytes": freeBytes,
      advice: "free some space on that disk, but delete nothing below member/",
    });
  }
}
