/**
 * What one `etcdctl get` costs: `node build/bench/etcdctl.js [--rounds N]`. Prints the CPU time, user and system, of
 * our etcdctl, of Go's, and of Node with nothing to do. Taken in turns, some calls at a time, because the system counts the
 * time of ended processes in hundredths of a second.
 */

import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ourServer } from "../harness/checks/comparison.js";
import { Member, splitCommand } from "../harness/member.js";
import { foreignPrograms, repository } from "../harness/repository.js";
import { median } from "./table.js";

const { values } = parseArgs({ options: { rounds: { type: "string", default: "15" } } });
const callsPerRound = 10;
const millisecondsPerTick = 10;

const member = await Member.start({ name: "asked", command: splitCommand(ourServer) });
const get = [`--endpoints=${member.endpoint}`, "get", "key"];
const programs: Readonly<Record<string, readonly string[]>> = {
  "node -e 0": [process.execPath, "-e", "0"],
  "etcdctl get": [process.execPath, join(repository, "bin", "etcdctl"), ...get],
  "Go's etcdctl get": [join(foreignPrograms, "etcdctl"), ...get],
};

/** Further certificates to trust take each Node 45 ms. */
const { NODE_EXTRA_CA_CERTS: _, ...environment } = process.env;

/** Milliseconds of CPU time of all children that have ended. */
function childrenMs(): number {
  // Source: proc_pid_stat(5); the program's name may hold blanks, the fields behind it do not.
  const fields = readFileSync("/proc/self/stat", "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  const [user, system] = [Number(fields[13]), Number(fields[14])];
  return (user + system) * millisecondsPerTick;
}

const costs = new Map(Object.keys(programs).map((name) => [name, [] as number[]]));
try {
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const [name, [program = "", ...args]] of Object.entries(programs)) {
      const before = childrenMs();
      for (let call = 0; call < callsPerRound; call++) {
        const { status } = spawnSync(program, args, { stdio: "ignore", env: environment });
        if (status !== 0) throw new Error(`${name} ended with ${status}`);
      }
      costs.get(name)?.push((childrenMs() - before) / callsPerRound);
    }
  }
} finally {
  await member.close();
}
for (const [name, figures] of costs) console.log(`${name.padEnd(20)} ${median(figures).toFixed(1)} ms of CPU time`);
const [idle = 0, ours = 0] = [...costs.values()].map(median);
console.log(`etcdctl get costs ${(ours - idle).toFixed(1)} ms more than Node alone`);
