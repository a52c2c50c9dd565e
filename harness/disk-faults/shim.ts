/** Compiles the preloaded shims (shim/*.c) and gives the environment a process needs to run under one. */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, realpathSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { repository } from "../repository.js";

export interface ShimOptions {
  /** Directory to watch; exists. */
  readonly directory: string;
  /** File the log is appended to. */
  readonly log: string;
  /** Number of the sync in each process that fails with EIO; 0 = none. */
  readonly failSync?: number;
  /** Syncs of files do nothing, though they succeed. */
  readonly noSync?: boolean;
  /** Number of the write in each process from which on the disk is full; 0 = never. */
  readonly fullAt?: number;
  /** Milliseconds every sync takes longer. */
  readonly holdMs?: number;
  /** The process is killed when it has logged as many operations; 0 = never. */
  readonly killAt?: number;
}

/** Variables to add to the environment of a process, for shim/power-loss.c. Needs gcc, the first time. */
export function shimEnvironment(options: ShimOptions): Record<string, string> {
  return {
    LD_PRELOAD: shimLibrary("power-loss"),
    SHIM_DIRECTORY: realpathSync(options.directory),
    SHIM_LOG: options.log,
    SHIM_FAIL_SYNC: `${options.failSync ?? 0}`,
    SHIM_NO_SYNC: options.noSync === true ? "1" : "0",
    SHIM_FULL_AT: `${options.fullAt ?? 0}`,
    SHIM_HOLD_MS: `${options.holdMs ?? 0}`,
    SHIM_KILL_AT: `${options.killAt ?? 0}`,
    UV_USE_IO_URING: "0",
  };
}

/** What is wrong with a disk: syncs that do not return, take longer, or writes that find no room. */
export type DiskFault = "hold" | `slow ${number}` | "full";

/** The disk of a process under shim/disk-faults.c. */
export class FaultyDisk {
  readonly #directory: string;
  readonly #control: string;

  /** Both exist, or their parents do; `control` lies outside of the directory. */
  constructor(directory: string, control: string) {
    this.#directory = realpathSync(directory);
    this.#control = control;
    this.fault = undefined;
  }

  /** Takes effect at once. */
  set fault(fault: DiskFault | undefined) {
    const next = `${this.#control}.next`;
    writeFileSync(next, fault ?? "");
    renameSync(next, this.#control);
  }

  /** The path of each sync that a process on this disk has made on its event loop. */
  loopSyncs(): string[] {
    return existsSync(this.#loopSyncs) ? readFileSync(this.#loopSyncs, "utf8").split("\n").slice(0, -1) : [];
  }

  get #loopSyncs(): string {
    return `${this.#control}.loop-syncs`;
  }

  /** Variables to add to the environment of the process. Needs gcc, the first time. */
  environment(): Record<string, string> {
    return {
      LD_PRELOAD: shimLibrary("disk-faults"),
      SHIM_DIRECTORY: this.#directory,
      SHIM_CONTROL: this.#control,
      SHIM_LOOP_SYNCS: this.#loopSyncs,
      UV_USE_IO_URING: "0",
    };
  }
}

/** The wall clock of a process under shim/clock-step.c. */
export class SteppedClock {
  readonly #control: string;

  constructor(control: string) {
    this.#control = control;
    writeFileSync(control, new Int32Array(1));
  }

  /** Takes effect at once. */
  set offsetSeconds(seconds: number) {
    writeFileSync(this.#control, Int32Array.of(seconds), { flag: "r+" });
  }

  /** Adds to the variables of another shim. Needs gcc, the first time. */
  environment(other: Readonly<Record<string, string>>): Record<string, string> {
    const libraries = `${other["LD_PRELOAD"] ?? ""} ${shimLibrary("clock-step")}`;
    return { ...other, LD_PRELOAD: libraries, SHIM_CLOCK: this.#control };
  }
}

const built = new Map<string, string>();

function shimLibrary(name: "power-loss" | "disk-faults" | "clock-step"): string {
  const known = built.get(name);
  if (known !== undefined) return known;
  const source = join(repository, `harness/disk-faults/shim/${name}.c`);
  const hash = createHash("sha256").update(readFileSync(source)).digest("hex").slice(0, 16);
  const library = join(tmpdir(), `etcd-ts-shim-${hash}.so`);
  if (!existsSync(library)) {
    const building = `${library}.${process.pid}`;
    execFileSync("gcc", [
      "-std=gnu2x",
      "-O2",
      "-Wall",
      "-Wextra",
      "-Werror",
      "-shared",
      "-fPIC",
      "-o",
      building,
      source,
      "-ldl",
    ]);
    renameSync(building, library);
  }
  built.set(name, library);
  return library;
}
