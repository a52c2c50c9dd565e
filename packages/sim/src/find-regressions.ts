/**
 * `npm run regressions -- [--seeds N] [--first SEED] [--overrides JSON] [--recorded | --record] [NAME…]` looks for the past
 * bugs, or for those that are named, and says how many seeds each took. `--recorded` starts from their recorded runs,
 * and runs the unit tests of those that have none. `--record` starts from the recorded runs too, and writes
 * the seeds that it finds into the sources.
 */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Overrides } from "./options.js";
import { type Bug, withSeed } from "./regression/bug.js";
import { bugs } from "./regression/bugs.js";
import { packagesDirectory } from "./regression/copy.js";
import { type Hunt, type HuntOptions, hunt } from "./regression/hunt.js";
import { regressionOverrides } from "./regression/recorded-runs.js";
import { hasUnitTest, testsFailingWith } from "./regression/unit-test.js";

type Search = Pick<HuntOptions, "firstSeed" | "having" | "overrides">;

export async function findRegressions(
  args: readonly string[],
  print: (line: string) => void,
): Promise<{ readonly passed: number; readonly failed: number }> {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      seeds: { type: "string", default: "2000" },
      first: { type: "string", default: "1" },
      overrides: { type: "string", default: "{}" },
      recorded: { type: "boolean", default: false },
      record: { type: "boolean", default: false },
    },
  });
  const chosen = positionals.length === 0 ? bugs : positionals.map(bugNamed);
  const overrides = JSON.parse(values.overrides) as Overrides;
  const seedsMax = Number(values.seeds);
  const hunts: Hunt[] = [];
  for (const bug of chosen) {
    const search = values.recorded || values.record ? recordedSearch(bug) : plainSearch(bug, Number(values.first));
    if (search === undefined) continue;
    const result = await hunt(bug, { ...search, seedsMax, overrides: { ...search.overrides, ...overrides } });
    if (values.record && result.found?.isClean === true) record(bug, result.found.seed);
    hunts.push(result);
    print(`${bug.name.padEnd(28)} ${String(result.seeds).padStart(5)} seeds  ${outcomeOf(result).slice(0, 160)}`);
  }
  const found = hunts.filter((one) => one.found?.isClean === true).map((one) => one.seeds);
  found.sort((a, b) => a - b);
  print(`median ${found[Math.floor(found.length / 2)] ?? "none"} seeds, ${found.length} of ${hunts.length} bugs found`);
  const sums = { passed: found.length, failed: hunts.length - found.length };
  for (const bug of values.recorded ? chosen : []) {
    if (bug.replay !== undefined || !hasUnitTest(bug)) continue;
    const failing = testsFailingWith(bug);
    sums[failing.length > 0 ? "passed" : "failed"]++;
    print(`${bug.name.padEnd(28)} ${String(failing.length).padStart(5)} tests  ${failing[0] ?? "NOT FOUND"}`);
  }
  return sums;
}

function recordedSearch({ replay }: Bug): Search | undefined {
  return replay && { firstSeed: replay.seed, overrides: { ...regressionOverrides, ...replay.overrides } };
}

/** A run with everything on is taken just as its seed draws it. Seeds without the bug's incidents or features are skipped. */
function plainSearch({ replay }: Bug, firstSeed: number): Search {
  const { everything, incidents = [], features = [] } = replay?.overrides ?? {};
  if (everything !== true) return { firstSeed, overrides: regressionOverrides };
  return { firstSeed, overrides: { everything }, having: { incidents, features } };
}

function record({ name }: Bug, seed: number): void {
  const directory = join(packagesDirectory, "sim", "src", "regression", "bugs");
  for (const file of readdirSync(directory)) {
    const source = withSeed(readFileSync(join(directory, file), "utf8"), name, seed);
    if (source !== undefined) writeFileSync(join(directory, file), source);
  }
}

function outcomeOf({ found }: Hunt): string {
  if (found === undefined) return "NOT FOUND";
  return `seed ${found.seed}${found.isClean ? "" : " FAILS WITHOUT IT AS WELL"}: ${found.reason}`;
}

function bugNamed(name: string): Bug {
  const bug = bugs.find((one) => one.name === name);
  if (bug === undefined) throw new Error(`no bug is named ${name}`);
  return bug;
}
