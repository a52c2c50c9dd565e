/**
 * Prints the figures of the pacing model's loads.
 *
 *     node packages/sim/dist/pacing/main.js [--seed N] [PATTERN]
 */

import { parseArgs } from "node:util";
import { loads } from "./loads.js";

const { values, positionals } = parseArgs({
  options: { seed: { type: "string", default: "1" } },
  allowPositionals: true,
});
const pattern = new RegExp(positionals[0] ?? "");
for (const [name, load] of Object.entries(loads)) {
  if (!pattern.test(name)) continue;
  const figures = Object.entries(await load(Number(values.seed)));
  process.stdout.write(`${name}: ${figures.map(([figure, value]) => `${figure} ${Math.round(value)}`).join(", ")}\n`);
}
