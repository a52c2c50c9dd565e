/**
 * Damaged input for every decoder (harness/fuzz/targets.ts): nothing but documented refusals may come of it, within 50 ms
 * of CPU time and 50 MB each.
 *
 *   node build/scripts/soak.js fuzz [--target NAME] [--seconds 3600] [--first 0] [--count N]
 *   node build/scripts/soak.js fuzz --target NAME --case N      one input, and what becomes of it
 *
 * `--seconds` and `--count` are for each target.
 */

import { parseArgs } from "node:util";
import { Hunter } from "../../harness/fuzz/hunt.js";
import { inputOf } from "../../harness/fuzz/one-case.js";
import { SeededRandom } from "../../harness/fuzz/random-messages.js";
import { targets } from "../../harness/fuzz/targets.js";

const shownBytesMax = 2000;

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { values } = parseArgs({
    args,
    options: {
      target: { type: "string", multiple: true, default: Object.keys(targets) },
      seconds: { type: "string", default: "3600" },
      first: { type: "string", default: "0" },
      count: { type: "string", default: "Infinity" },
      case: { type: "string" },
    },
  });
  if (!values.target.every((name) => Object.hasOwn(targets, name)))
    throw new Error(`targets: ${Object.keys(targets).join(", ")}`);
  const only = values.case === undefined ? undefined : Number(values.case);
  const hunter = new Hunter();
  let failed = 0;
  for (const name of values.target) {
    if (only !== undefined) showInput(name, only);
    const { cases, faults } = await hunter.hunt(name, {
      first: only ?? Number(values.first),
      count: only === undefined ? Number(values.count) : 1,
      seconds: Number(values.seconds),
    });
    const hasPassed = cases > 0 && faults.length === 0;
    console.log(`${hasPassed ? "✓" : "✗"} ${name}: ${cases} cases, ${faults.length} faults`);
    for (const { number, what } of faults) {
      console.log(`    node build/scripts/soak.js fuzz --target ${name} --case ${number}\n      ${what}`);
    }
    if (!hasPassed) failed++;
  }
  await hunter.close();
  return { passed: values.target.length - failed, failed };
}

function showInput(name: string, number: number): void {
  const target = targets[name];
  if (target === undefined) return;
  const input = inputOf(target, new SeededRandom(number));
  console.log(`${input.length} bytes: ${Buffer.from(input.subarray(0, shownBytesMax)).toString("hex")}`);
  console.log(Buffer.from(input.subarray(0, shownBytesMax)).toString());
}
