/** Looks for a seed that finds a bug. */

import { spawn } from "node:child_process";
import { join } from "node:path";
import type { Overrides } from "../options.js";
import type { Bug, Replacement } from "./bug.js";
import { copyWithBug, packagesDirectory } from "./copy.js";

const cleanMain = join(packagesDirectory, "sim", "dist", "main.js");

export interface Hunt {
  readonly bug: Bug;
  /** Undefined when no seed found it; `isClean` when that seed passes without the bug, or nobody wants to know. */
  readonly found: { readonly seed: number; readonly reason: string; readonly isClean: boolean } | undefined;
  /** Seeds run, the finding one included. */
  readonly seeds: number;
}

export interface HuntOptions {
  readonly firstSeed: number;
  readonly seedsMax: number;
  readonly overrides?: Overrides;
  /** Seeds that do not draw these options are left out. */
  readonly having?: Overrides;
  /** Does without the run without the bug, which takes longest: it does not end at a failure. */
  readonly skipsCleanRun?: boolean;
  /** These are applied together with the bug. */
  readonly replacements?: readonly Replacement[];
}

/** Runs seeds from `firstSeed` on until one fails or `seedsMax` have passed. */
export async function hunt(bug: Bug, options: HuntOptions): Promise<Hunt> {
  const { firstSeed, seedsMax, overrides = {}, having = {}, skipsCleanRun = false } = options;
  const copy = copyWithBug(bug, ...(options.replacements ?? []));
  const flags = ["--overrides", JSON.stringify(overrides), "--no-shrink", "--workers", "1"];
  try {
    const range = ["--seed", String(firstSeed), "--seeds", String(seedsMax), "--having", JSON.stringify(having)];
    const output = await run(copy.main, [...range, ...flags, "--until-failure"]);
    const sums = /^(\d+) passed, (\d+) failed$/m.exec(output);
    if (sums === null) {
      throw new Error(`bug ${bug.name}: the runs ended early, after ${output.trimEnd().split("\n").at(-1)}`);
    }
    const seeds = Number(sums[1]) + Number(sums[2]);
    const found = /^seed (\d+) FAILED.*\n {2}(.*)$/m.exec(output);
    if (found === null) return { bug, found: undefined, seeds };
    if (/\b(Type|Reference|Syntax)Error\b|^the worker ended/.test(found[2] ?? ""))
      throw new Error(`bug ${bug.name} does not run: ${found[2]}`);
    const seed = Number(found[1]);
    // A seed that fails anyway has found another bug.
    const isClean =
      skipsCleanRun ||
      /^1 passed, 0 failed$/m.test(await run(cleanMain, ["--seed", String(seed), "--seeds", "1", ...flags]));
    return { bug, found: { seed, reason: found[2] ?? "", isClean }, seeds };
  } finally {
    copy.remove();
  }
}

function run(main: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [main, ...args], { stdio: ["ignore", "pipe", "inherit"] });
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
    child.on("error", reject);
    child.on("close", () => resolve(output));
  });
}
