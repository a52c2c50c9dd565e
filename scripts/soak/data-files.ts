/**
 * Every file of a data directory, times every fault, for each origin of a member, alone and as one of three.
 *
 *   node build/scripts/soak.js data-files [ORIGIN...] [--size 1|3] [--verbose]
 *
 * Prints a table for each origin and size: `serves` is the right data, `refuses` a clear refusal that changed nothing.
 */

import { readOptions } from "../../harness/checks/options.js";
import { origins } from "../../harness/data-files/histories.js";
import { FaultTable, faults } from "../../harness/data-files/table.js";

const columnWidth = 14;
const pathWidth = 52;

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const named = origins.filter((origin) => args.includes(origin));
  const flags = args.filter((word) => !named.some((origin) => origin === word));
  const options = readOptions(flags, { size: 0, verbose: false });
  const sizes = options.size === 0 ? [1, 3] : [options.size];
  const result = { passed: 0, failed: 0 };
  for (const origin of named.length > 0 ? named : origins) {
    for (const size of sizes) {
      const table = await FaultTable.create(origin, size);
      const rows = new Map<string, string[]>();
      try {
        for (const cell of table.cells()) {
          const outcome = await table.run(cell);
          result[outcome.kind === "wrong" ? "failed" : "passed"]++;
          if (outcome.kind === "wrong") console.log(`WRONG ${cell.path}, ${cell.fault}: ${outcome.reason}`);
          if (outcome.kind === "refuses" && options.verbose) {
            console.log(`${cell.path}, ${cell.fault}: ${outcome.message}`);
          }
          const row = rows.get(cell.path) ?? faults.map(() => "-");
          rows.set(cell.path, row.with(faults.indexOf(cell.fault), outcome.kind));
        }
      } finally {
        table.remove();
      }
      console.log(`\n${line(`${origin}, ${size === 1 ? "alone" : `one of ${size}`}`, faults)}`);
      for (const [path, row] of rows) console.log(line(path, row));
    }
  }
  return result;
}

function line(head: string, cells: readonly string[]): string {
  return [head.padEnd(pathWidth), ...cells.map((cell) => cell.padEnd(columnWidth))].join("").trimEnd();
}
