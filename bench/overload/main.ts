/**
 * Goodput under sustained overload, beside Go etcd. It needs Go, OpenSSL, gcc, and the right to create control groups.
 *
 *     node build/bench/overload/main.js [--only NAME]... [--previous DIRECTORY/bin/etcd]
 *
 *   --only NAME      only this surge of loads.ts; may be repeated
 *   --previous FILE  an earlier release, measured as a third server
 *   --no-peer        leaves out Go etcd
 *   --runs N         alternating runs of each surge, whose medians are shown (3)
 *   --seconds N      length of a surge, whose second half counts (12)
 *   --cores F        the CPU time of each member (0.25). With less, the benchmark measures V8's compiler.
 *   --check          exits with 1 if a target is missed
 *
 * A run in which the load generator was short of CPU time is an error, because it has offered less than it should.
 */

import { createWriteStream, mkdirSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { repository } from "../../harness/repository.js";
import { buildGoProgram } from "../go-program.js";
import { allRecords, pods, sendRecords } from "../large/driver.js";
import { Security } from "../secured.js";
import { entriesOf, inTurns } from "../servers.js";
import { compileSlowSyncs } from "../slow-syncs.js";
import { median } from "../table.js";
import { type Surge, surges } from "./loads.js";
import { runSurge, type SurgeResult } from "./run.js";

const podCount = 1000;
const deadlineSeconds = 2;
const wastedMax = 0.1;

const { values } = parseArgs({
  options: {
    only: { type: "string", multiple: true },
    previous: { type: "string" },
    "no-peer": { type: "boolean", default: false },
    runs: { type: "string", default: "3" },
    seconds: { type: "string", default: "12" },
    cores: { type: "string", default: "0.25" },
    check: { type: "boolean", default: false },
  },
});
const cores = Number(values.cores);
const servers = {
  ours: [process.execPath, join(repository, "bin/etcd")],
  peer: values["no-peer"] ? undefined : [join(repository, "tests/interop/bin/etcd")],
  previous: values.previous === undefined ? undefined : [process.execPath, values.previous],
};
const selected = (values.only ?? surges.map(({ name }) => name)).map((name) => {
  const surge = surges.find((each) => each.name === name);
  if (surge === undefined) throw new Error(`there is no surge named ${name}`);
  return surge;
});

const directory = join(repository, "build", "bench-data");
const podsFile = join(directory, `pods-${process.pid}`);
mkdirSync(directory, { recursive: true });
await buildGoProgram("overloadload");
if (selected.some(({ slowDisk }) => slowDisk !== undefined)) compileSlowSyncs();
await sendRecords(allRecords(pods, podCount, 1), createWriteStream(podsFile));
const rows: Record<string, ReturnType<typeof summarize>> = {};
await Security.use(directory, async (security) => {
  const options = { security, podsFile, seconds: Number(values.seconds), cores };
  for (const surge of selected) {
    const results = await inTurns(servers, Number(values.runs), async (command, name) => {
      const result = await runSurge({ name, command, directory }, surge, options);
      console.error(`${name}, ${surge.name}: ${JSON.stringify(result, roundNumbers)}`);
      checkLoad(surge, result);
      return result;
    });
    for (const [server, runs] of entriesOf(results)) rows[`${surge.name}, ${server}`] = summarize(surge, runs);
  }
}).finally(() => rmSync(podsFile));
console.table(rows);
if (values.check && selected.some(({ name }) => !rows[`${name}, ours`]?.["met"])) process.exitCode = 1;

function roundNumbers(_key: string, value: unknown): unknown {
  return typeof value === "number" ? Number(value.toFixed(2)) : value;
}

function checkLoad(surge: Surge, { loadCores, loadLateMs }: SurgeResult): void {
  const spareCores = availableParallelism() - 3 * cores;
  if (loadCores < 0.8 * spareCores && loadLateMs < (1000 * deadlineSeconds) / 4) return;
  console.error(`${surge.name}: the load generator used ${loadCores.toFixed(2)} cores, and was ${loadLateMs} ms late`);
  process.exitCode = 1;
}

function meanCapacity({ capacity, capacityAfter }: SurgeResult, kind: string): number {
  return ((capacity[kind] ?? 0) + (capacityAfter[kind] ?? 0)) / 2;
}

/** Shares and times are medians, and failures are sums. */
function summarize({ kinds, target }: Surge, runs: readonly SurgeResult[]): Record<string, boolean | number | string> {
  const sum = (count: (run: SurgeResult) => number): number => runs.reduce((total, run) => total + count(run), 0);
  const shares = kinds.map((kind) => median(runs.map((run) => (run.goodput[kind] ?? 0) / meanCapacity(run, kind))));
  const rates = (name: "capacity" | "capacityAfter" | "goodput"): string =>
    kinds.map((kind) => Math.round(median(runs.map((run) => run[name][kind] ?? 0)))).join(" / ");
  const wasted = median(runs.map((run) => run.wasted));
  const recoverySeconds = median(runs.map((run) => run.recoverySeconds));
  const failures = sum(({ light }) => light.failedUpdates + light.failedGets + light.failedProbes);
  const lostLeases = sum(({ light }) => Number(light.lostLease));
  const elections = sum((run) => run.elections);
  const isCalm = failures + lostLeases + elections === 0 && recoverySeconds <= 2 * deadlineSeconds;
  return {
    "capacity before /s": rates("capacity"),
    "after /s": rates("capacityAfter"),
    "goodput /s": rates("goodput"),
    "goodput %": shares.map((share) => Math.round(100 * share)).join(" / "),
    "wasted writes %": Math.round(100 * wasted),
    "recovery s": Number(recoverySeconds.toFixed(1)),
    "light failures": failures,
    "slowest light call ms": Math.max(...runs.flatMap(({ light }) => Object.values(light.ms).flat())),
    "lost leases": lostLeases,
    elections,
    met: isCalm && wasted <= wastedMax && shares.every((share) => share >= target),
  };
}
