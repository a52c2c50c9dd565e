/**
 * The rows `--only quiet`: latency and cost at low load, also beside busy processes. Both servers run at the priority
 * of the benchmark, and each row covers a whole run from a fresh start.
 */

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { basename } from "node:path";
import { runClosedLoop } from "../harness/generator/closed-loop.js";
import { benchmarkKeys } from "../harness/generator/key-space.js";
import { PutWork, Steps } from "../harness/generator/kv-work.js";
import { startBusy, stopBusy } from "../harness/measurement/busy.js";
import { Side } from "../harness/measurement/side.js";
import { Trio } from "../harness/measurement/trio.js";
import { Member, memberEnvironment } from "../harness/member.js";
import { type Commands, columnsOf, inTurns, mapServers, printFigure } from "./servers.js";
import { type Line, median } from "./table.js";

export interface QuietOptions {
  readonly servers: Commands;
  readonly runs: number;
  readonly seconds: number;
  readonly directory: string;
}

type Run = (start: { name: string; command: readonly string[]; directory: string }) => Promise<readonly number[]>;

/** Figures that one run gives together, with their targets: ours over the peer's. */
interface Measure {
  /** A short name that selects these rows and no others. */
  readonly key?: string;
  readonly rows: readonly Pick<Line, "name" | "unit" | "target">[];
  readonly busyProcesses: number;
  readonly run: Run;
}

const sequentialPutCount = 3000;
/** The slowest stretch of this many puts shows what a mean hides, such as V8's compiling. */
const stretchPuts = 250;
const restartPuts = 1000;
const paced = { connections: 10, streams: 1, everyMs: 200 };
/** Beside busy processes a start takes long. */
const readyTimeoutMs = 300_000;
/** An idle cluster is left alone for so long, for each second of a run, and then measured for as long again. */
const idleMs = 10_000;
/** V8 returns the memory of the start some 8 s after it. */
const idleMemoryMs = 12_000;
/** Between the last write and a power cut. */
const restMs = 1000;

const measures: readonly Measure[] = [
  {
    key: "start-cpu",
    rows: [
      { name: "start to ready, CPU", unit: "ms" },
      { name: "start to ready, CPU beyond that of an empty Node program", unit: "ms" },
      { name: "start to ready and the first /health, CPU", unit: "ms" },
    ],
    busyProcesses: 0,
    run: startCpu,
  },
  { key: "idle-memory", rows: [{ name: "one member, idle: RSS", unit: "MB" }], busyProcesses: 0, run: idleMemory },
  ...[0, 16, 40].map((busyProcesses) => ({
    rows: [{ name: "start to ready, empty directory", unit: "ms" } as const],
    busyProcesses,
    run: startToReady,
  })),
  ...[0, 16].map((busyProcesses) => ({
    ...(busyProcesses === 0 ? { key: "first-writes" } : {}),
    rows: [
      {
        name: `3 members: first ${sequentialPutCount} sequential puts, mean`,
        unit: "ms",
        ...(busyProcesses === 0 ? { target: 1 } : {}),
      } as const,
      { name: `3 members: sequential puts, mean of the slowest ${stretchPuts} in a row`, unit: "ms" } as const,
      { name: "3 members: sequential puts, CPU of a put", unit: "ms" } as const,
    ],
    busyProcesses,
    run: sequentialPuts,
  })),
  ...[0, 16, 40].flatMap((busyProcesses) =>
    [
      { load: "50 puts/s", afterSeconds: 0 },
      { load: "50 puts/s after a minute", afterSeconds: 60 },
    ].map(({ load, afterSeconds }) => ({
      rows: [
        { name: `3 members: ${load}, mean`, unit: "ms" } as const,
        { name: `3 members: ${load}, p99`, unit: "ms" } as const,
        { name: `3 members: ${load}, CPU of a put`, unit: "ms" } as const,
      ],
      busyProcesses,
      run: (options: Parameters<Run>[0]) => fiftyPuts(options, afterSeconds),
    })),
  ),
  {
    rows: [
      { name: "3 members killed and started again, until all serve", unit: "ms" },
      { name: "3 members killed and started again: CPU of each", unit: "ms" },
    ],
    busyProcesses: 0,
    run: restart,
  },
  {
    rows: [
      { name: "3 members, idle: CPU of each", unit: "%" },
      { name: "3 members, idle: RSS of each", unit: "MB" },
    ],
    busyProcesses: 0,
    run: idle,
  },
];

let secondsPerRun = 3;

/** Measures row by row, the servers in turn; of rows that are measured together, all or none. */
export async function measureQuiet(
  options: QuietOptions,
  isWanted: (name: string, group: string) => boolean,
  add: (lines: readonly Line[]) => void,
): Promise<void> {
  secondsPerRun = options.seconds;
  for (const measure of measures) {
    const state = besides(measure.busyProcesses);
    const group = `quiet ${measure.key ?? ""}`;
    if (measure.rows.some(({ name }) => isWanted(`${name} (${state})`, group))) add(await measureOne(measure, options));
  }
}

function besides(busyProcesses: number): string {
  return `beside ${busyProcesses} busy processes`;
}

async function measureOne({ rows, busyProcesses, run }: Measure, options: QuietOptions): Promise<readonly Line[]> {
  const state = `${besides(busyProcesses)}, load before ${(loadavg()[0] ?? 0).toFixed(1)}`;
  const busy = startBusy(busyProcesses);
  const figures = await inTurns(options.servers, options.runs, async (command, name) => {
    const values = await run({ name, command, directory: options.directory });
    for (const [column, row] of rows.entries()) printFigure(name, { ...row, value: values[column] ?? Number.NaN });
    return values;
  }).finally(() => stopBusy(busy));
  return rows.map((row, column) => {
    const medians = mapServers(figures, (runs) => ({ value: median(runs.map((each) => each[column] ?? Number.NaN)) }));
    return { ...row, ...columnsOf(medians), lessIsBetter: true, name: `${row.name} (${state})` };
  });
}

async function startToReady(options: Parameters<Run>[0]): Promise<readonly number[]> {
  const startedMs = performance.now();
  const member = await Member.start({ ...options, readyTimeoutMs });
  try {
    return [performance.now() - startedMs];
  } finally {
    await member.close();
  }
}

/** Until the member logs that it is ready, and until it has responded. */
async function startCpu(options: Parameters<Run>[0]): Promise<readonly number[]> {
  let readyMs = Number.NaN;
  const onLog = (piece: Buffer, { pid }: Member): void => {
    if (piece.includes("ready to serve client requests")) readyMs = threadsCpuMs(pid);
  };
  const member = await Member.start({ ...options, flags: ["--log-level", "info"], onLog });
  const respondedMs = threadsCpuMs(member.pid);
  await member.close();
  return [readyMs, readyMs - emptyNodeCpuMs(options.command), respondedMs];
}

/** What `node -e 0` takes up to its last statement, or 0 if the command is not Node. */
function emptyNodeCpuMs([program = ""]: readonly string[]): number {
  if (!basename(program).startsWith("node")) return 0;
  const script = 'const { user, system } = process.cpuUsage(); require("fs").writeSync(1, String(user + system))';
  return Number(execFileSync(program, ["-e", script], { env: memberEnvironment, encoding: "utf8" })) / 1000;
}

async function idleMemory(options: Parameters<Run>[0]): Promise<readonly number[]> {
  const member = await Member.start(options);
  try {
    await delay(idleMemoryMs);
    return [member.rssBytes() / 2 ** 20];
  } finally {
    await member.close();
  }
}

/** Of the threads that live; finer than `Member.cpuSeconds`, which counts in hundredths. */
function threadsCpuMs(pid: number): number {
  const nsOf = (thread: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1"), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nsOf(thread), 0) / 1e6;
}

async function withTrio<T>(options: Parameters<Run>[0], use: (trio: Trio) => Promise<T>): Promise<T> {
  const trio = await Trio.start({ ...options, readyTimeoutMs });
  try {
    return await use(trio);
  } finally {
    await trio.close();
  }
}

function sequentialPuts(options: Parameters<Run>[0]): Promise<readonly number[]> {
  return withTrio(options, async (trio) => {
    const side = new Side(trio);
    const cpuSeconds = trio.cpuSeconds();
    const stretchesMs: number[] = [];
    for (let done = 0; done < sequentialPutCount; done += stretchPuts) {
      const steps = new Steps({ end: stretchPuts });
      const load = { keys: benchmarkKeys(stretchPuts), revisions: side.revisions, steps };
      const result = await runClosedLoop({ ...side.target, connections: 1, streams: 1, work: () => new PutWork(load) });
      stretchesMs.push((result.seconds * 1000) / result.calls);
    }
    const meanMs = stretchesMs.reduce((sum, ms) => sum + ms) / stretchesMs.length;
    return [meanMs, Math.max(...stretchesMs), ((trio.cpuSeconds() - cpuSeconds) * 1000) / sequentialPutCount];
  });
}

/** Measured once the members have had the same load for `afterSeconds`. */
function fiftyPuts(options: Parameters<Run>[0], afterSeconds: number): Promise<readonly number[]> {
  return withTrio(options, async (trio) => {
    const side = new Side(trio);
    const work = (): PutWork => new PutWork(side.load);
    if (afterSeconds > 0) await runClosedLoop({ ...side.target, ...paced, seconds: afterSeconds, work });
    const cpuSeconds = trio.cpuSeconds();
    const { calls, latency } = await runClosedLoop({ ...side.target, ...paced, seconds: secondsPerRun, work });
    const cpuMs = ((trio.cpuSeconds() - cpuSeconds) * 1000) / calls;
    return [latency.meanMs, latency.quantileMs(0.99), cpuMs];
  });
}

/** As after a power cut: nobody leads, and there is a log to read, of `restartPuts` writes on each stream. */
function restart(options: Parameters<Run>[0]): Promise<readonly number[]> {
  return withTrio(options, async (trio) => {
    const side = new Side(trio);
    const load = {
      keys: benchmarkKeys(restartPuts),
      revisions: side.revisions,
      steps: new Steps({ end: restartPuts }),
    };
    await runClosedLoop({ ...side.target, connections: 1, streams: 10, work: () => new PutWork(load) });
    // Ours commits its database each second while little is written.
    await delay(restMs);
    await Promise.all(trio.members.map((member) => member.stop({ force: true })));
    const startedMs = performance.now();
    await Promise.all(trio.members.map((member) => member.boot()));
    return [performance.now() - startedMs, (trio.cpuSeconds() * 1000) / trio.members.length];
  });
}

function idle(options: Parameters<Run>[0]): Promise<readonly number[]> {
  return withTrio(options, async (trio) => {
    await delay(idleMs * secondsPerRun);
    const cpuSeconds = trio.cpuSeconds();
    await delay(idleMs * secondsPerRun);
    const share = ((trio.cpuSeconds() - cpuSeconds) * 1000) / (idleMs * secondsPerRun) / trio.members.length;
    return [share * 100, trio.rssBytes() / trio.members.length / 2 ** 20];
  });
}

function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
