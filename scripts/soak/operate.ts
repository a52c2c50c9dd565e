/**
 * What an operator relies on, row by row beside Go etcd: starting and stopping, addresses, the log, space, and the ways between
 * the two.
 *
 *   node build/scripts/soak.js operate [--sample] [--only "client port"] [--ours]
 *
 * `--sample`: our member alone, and of the rows those that take a second or two.
 */

import { readOptions } from "../../harness/checks/options.js";
import { backupRows } from "../../harness/operate/backing-up.js";
import { listeningRows } from "../../harness/operate/listening.js";
import { loggingRows } from "../../harness/operate/logging.js";
import { movingRows } from "../../harness/operate/moving.js";
import { pageRows } from "../../harness/operate/pages.js";
import { type Kind, removeAll } from "../../harness/operate/program.js";
import { replacingRows } from "../../harness/operate/replacing.js";
import type { Row } from "../../harness/operate/row.js";
import { spaceRows } from "../../harness/operate/space.js";
import { startingRows } from "../../harness/operate/starting.js";
import { tracingRows } from "../../harness/operate/tracing.js";
import { upgradeRows } from "../../harness/operate/upgrade.js";
import { versionRows } from "../../harness/operate/versions.js";

const rows: readonly Row[] = [
  ...startingRows,
  ...listeningRows,
  ...loggingRows,
  ...tracingRows,
  ...spaceRows,
  ...movingRows,
  ...versionRows,
  ...upgradeRows,
  ...replacingRows,
  ...backupRows,
  ...pageRows,
];

async function seen(row: Row, kind: Kind): Promise<string> {
  try {
    return await row.observe(kind);
  } catch (error) {
    return `failed: ${error instanceof Error ? `${error.message} ${String(error.cause ?? "")}` : String(error)}`;
  } finally {
    await removeAll();
  }
}

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { sample: isSample, ours, only } = readOptions(args, { sample: false, ours: false, only: "" });
  const kinds: readonly Kind[] = isSample || ours ? ["ours"] : ["ours", "go"];
  const counts = { passed: 0, failed: 0 };
  for (const row of rows) {
    if ((isSample && row.isSample !== true) || !row.name.includes(only)) continue;
    console.log(row.name);
    for (const kind of row.isOurs === true ? kinds.slice(0, 1) : kinds) {
      const expected = kind === "go" ? (row.go ?? row.expected) : row.expected;
      const found = await seen(row, kind);
      counts[found === expected ? "passed" : "failed"]++;
      const verdict = found === expected ? "" : `\n        expected: ${expected}`;
      console.log(`  ${kind.padEnd(4)}  ${found}${verdict}`);
    }
  }
  return counts;
}
