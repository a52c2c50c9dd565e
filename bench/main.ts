/** Our member beside another etcd, under the same loads in turn: `npm run bench`. README.md lists the rows and the options. */

import { spawn } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import type { LoopResult } from "../harness/generator/closed-loop.js";
import { type Server, Side } from "../harness/measurement/side.js";
import { Trio } from "../harness/measurement/trio.js";
import { Member, splitCommand } from "../harness/member.js";
import { measureApiServer } from "./api-server/measure.js";
import { measureCapacity } from "./capacity.js";
import { measureClusterWrites } from "./cluster-writes.js";
import { measureDiscovery } from "./discovery.js";
import { measureFailover } from "./failover.js";
import { type FairnessRow, fairnessLoads, measureFairness, missedTargets, renderFairness } from "./fairness.js";
import { isLarge, measureLarge } from "./large/measure.js";
import { mountSlowDisk } from "./large/slow-disk.js";
import { measureOrdinary } from "./ordinary.js";
import { measureQuiet } from "./quiet.js";
import { measureRealValues } from "./real-values.js";
import { measureReplica } from "./replica.js";
import { type Group, groups, type Row } from "./rows.js";
import { measureSdk, sdkRowNames } from "./sdk.js";
import { Security } from "./secured.js";
import {
  type Commands,
  columnsOf,
  entriesOf,
  inTurns,
  mapServers,
  type PerServer,
  printFigure,
  type ServerName,
} from "./servers.js";
import { type Figures, isCalm, isMet, type Line, median, renderTable } from "./table.js";
import { measureTls, tlsRowName } from "./tls.js";
import { measureTokens } from "./tokens.js";

interface Options {
  readonly servers: Commands;
  readonly only: readonly string[];
  readonly runs: number;
  readonly processes: number;
  readonly seconds: number;
  readonly keys: number;
  readonly directory: string;
  readonly ceiling: boolean;
}

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
// The default quota of 2 GB would end a run of the fast writer, not of the slow one.
const memberFlags = ["--quota-backend-bytes", String(8 * 2 ** 30)];

const { values } = parseArgs({
  options: {
    ours: { type: "string", default: `${process.execPath} ${join(root, "bin/etcd")}` },
    peer: { type: "string", default: join(root, "tests/interop/bin/etcd") },
    previous: { type: "string" },
    only: { type: "string", multiple: true, default: [] },
    runs: { type: "string", default: "5" },
    processes: { type: "string", default: "1" },
    seconds: { type: "string", default: "3" },
    keys: { type: "string", default: "1000000" },
    pods: { type: "string", default: "10000" },
    directory: { type: "string", default: join(root, "build", "bench-data") },
    "read-delay-ms": { type: "string" },
    json: { type: "boolean", default: false },
    check: { type: "boolean", default: false },
    "greedy-scale": { type: "string", default: "1" },
    "no-peer": { type: "boolean", default: false },
    size: { type: "string" },
    "warm-minutes": { type: "string", default: "5" },
    repeats: { type: "string", default: "1" },
    history: { type: "boolean", default: false },
    alone: { type: "boolean", default: false },
    "no-ceiling": { type: "boolean", default: false },
  },
});

mkdirSync(values.directory, { recursive: true });
const readDelayMs = Number(values["read-delay-ms"] ?? 0);
if (!(readDelayMs >= 0)) throw new Error("--read-delay-ms must be a number of milliseconds");

const options: Options = {
  servers: {
    ours: splitCommand(values.ours),
    peer: values.alone || values["no-peer"] ? undefined : splitCommand(values.peer),
    previous: values.alone || values.previous === undefined ? undefined : splitCommand(values.previous),
  },
  only: values.only,
  runs: Number(values.runs),
  processes: Number(values.processes),
  seconds: Number(values.seconds),
  keys: Number(values.keys),
  directory: readDelayMs > 0 ? mountSlowDisk(values.directory, readDelayMs) : values.directory,
  ceiling: !values["no-ceiling"],
};
// The release b0a6836 raises its priority and shortens its time slices unless it starts below the default priority.
// All servers and generators inherit this one.
if (options.servers.previous !== undefined && getPriority() < 1) setPriority(1);

const catchUpEntries = 100_000;
/** A follower is ready only when it has caught up. */
const catchUpMaxMs = 300_000;
/** By default the leader has only the last 5000 entries in memory, and sends its database to one further behind. */
const catchUps = [
  { name: "3 members: a follower 100 000 entries behind caught up, by a snapshot", flags: [] },
  {
    name: "3 members: a follower 100 000 entries behind caught up, from the log",
    flags: ["--snapshot-count", "1000000", "--snapshot-catchup-entries", "1000000"],
  },
];

const lines: Line[] = [];
const large = options.only.filter(isLarge);
if (large.length > 0) {
  const gigabytes = values.size === undefined ? undefined : Number(values.size);
  const size = { gigabytes, history: values.history, loadSeconds: options.seconds * 10 };
  lines.push(...(await measureLarge({ ...options, ...size, repeats: Number(values.repeats), only: large })));
}
await measureRealValues(options, isWanted, add);
const steady = { ...options, warmMinutes: Number(values["warm-minutes"]), scale: Number(values["greedy-scale"]) };
await measureOrdinary(steady, isWanted, add);
if (isWanted("secured-discovery", "secured")) add(await measureDiscovery(steady));
if (isWanted("secured-capacity", "secured")) add(await measureCapacity({ ...steady, flags: memberFlags }));
for (const group of groups) {
  const rows = group.rows.filter((row) => isWanted(row.name, group.name));
  if (rows.length > 0) await measureGroup(group, rows);
}
if (isWanted("new keys RSS boot", "million")) {
  add(await measureMillion());
}
for (const { name, flags } of catchUps) {
  if (isWanted(name, "clusters")) add([await measureCatchUp(name, flags)]);
}
for (const tokens of ["simple", "jwt"] as const) {
  if (!isWanted(`${tokens} token beside none`, "authentication")) continue;
  progress(`${tokens} token beside none`);
  add(await measureTokens(tokens, { ...options, ...options.servers, flags: memberFlags }));
}
if (isWanted("3 members: write gap after kill -9 of the leader", "plain-failover")) add(await measureFailover(options));
if (isWanted("secured-failover", "secured")) {
  add(await Security.use(options.directory, (security) => measureFailover(options, security)));
}
await measureClusterWrites({ ...options, flags: memberFlags }, isWanted, add);
await measureQuiet(options, isWanted, add);
if (isWanted("voters beside a replica", "replica")) {
  add(await measureReplica({ ...options, command: options.servers.ours, scale: Number(values["greedy-scale"]) }));
}
if (isWanted("a restarted API server", "api-server")) {
  add(await measureApiServer({ ...options, pods: Number(values.pods) }));
}
if (isWanted(tlsRowName, "tls")) add([await measureTls(options)]);
for (const name of sdkRowNames) {
  if (!isWanted(name, "sdk")) continue;
  progress(name);
  add(await measureSdk(name, { ...options, command: options.servers.ours, flags: memberFlags }));
}
const fairness: FairnessRow[] = [];
for (const load of fairnessLoads) {
  if (!isWanted(`fairness: ${load}`, "fairness")) continue;
  progress(`fairness: ${load}`);
  fairness.push(await measureFairness(load, { ...options, flags: memberFlags, scale: Number(values["greedy-scale"]) }));
}
if (values.json) console.log(JSON.stringify({ options, lines, fairness }, undefined, 2));
else {
  if (lines.length > 0 || fairness.length === 0) console.log(renderTable(lines));
  if (fairness.length > 0) console.log(renderFairness(fairness));
}
const isFair = fairness.every((row) => missedTargets(row).length === 0);
if (values.check && !(isFair && lines.every((line) => isMet(line) && isCalm(line)))) process.exitCode = 1;

function isWanted(name: string, group: string): boolean {
  const texts = [name, name.replaceAll("×", "x"), group];
  return (
    options.only.length === 0 ||
    options.only.some((only) => !isLarge(only) && texts.some((text) => text.includes(only)))
  );
}

/** Tells the ratios at once: the table comes at the end, and a long run may not reach it. */
function add(measured: readonly Line[]): void {
  lines.push(...measured);
  for (const { name, ratio, previous } of measured) {
    if (!Number.isNaN(ratio)) progress(`  ${name}: ${ratio.toFixed(2)}`);
    if (previous !== undefined && !Number.isNaN(previous.ratio))
      progress(`  ${name}, to the previous release: ${previous.ratio.toFixed(2)}`);
  }
}

async function measureGroup(group: Group, rows: readonly Row[]): Promise<void> {
  const measured = rows.map((row) => ({
    row,
    runs: mapServers(options.servers, (): Run[] => []),
    stallsMs: [] as number[],
  }));
  for (let i = 0; i < options.processes; i++) {
    await withSides(group, i, async (sides) => {
      for (const { row, runs, stallsMs } of measured) {
        await inTurns(sides, options.runs, async (side, name) => {
          const run = await measureRun(row, side);
          runs[name]?.push(run);
          printFigure(name, { name: row.name, unit: "/s", value: run.value });
        });
        stallsMs.push(...(await stallsOf(serverOf(sides.ours))));
      }
    });
  }
  const ceilings = options.ceiling ? await measureCeilings(group, rows) : undefined;
  for (const { row, runs, stallsMs } of measured) {
    const stallMs = stallsMs.length === 0 ? {} : { stallMs: Math.max(...stallsMs) };
    const summaries = mapServers(runs, summarize);
    const line = { ...lineOf(row, summaries, ceilings?.get(row)), ...stallMs };
    add(row.name === "put 256 B, 100 k keys, 10×10" ? [line, cpuLine(summaries)] : [line]);
  }
}

/**
 * Starts and prepares all servers of a group, and closes them afterwards. On a virtual machine the server that came first
 * was up to a tenth slower, whichever it was, so each `round` begins with another one.
 */
async function withSides(group: Group, round: number, use: (sides: PerServer<Side>) => Promise<void>): Promise<void> {
  const backups = join(options.directory, `backups-${process.pid}`);
  const started = new Map<ServerName, Side>();
  const servers = entriesOf(options.servers);
  const first = round % servers.length;
  try {
    for (const [name, command] of [...servers.slice(first), ...servers.slice(0, first)]) {
      const backupFlags = group.backsUp && name === "ours" ? ["--backup-url", backups] : [];
      const flags = [...memberFlags, ...(group.flags?.(options.directory) ?? []), ...backupFlags];
      const server = { name, command, flags, directory: options.directory };
      started.set(name, new Side(await (group.members === 3 ? Trio.start(server) : Member.start(server))));
    }
    for (const side of started.values()) await group.prepare(side);
    await use(mapServers(options.servers, (_, name) => started.get(name) as Side));
  } finally {
    for (const side of started.values()) await serverOf(side).close();
    rmSync(backups, { recursive: true, force: true });
  }
}

/** What the generator does alone. */
async function measureCeilings(group: Group, rows: readonly Row[]): Promise<ReadonlyMap<Row, LoopResult>> {
  const ceilings = new Map<Row, LoopResult>();
  const { side, close } = await startNull();
  try {
    await group.prepare(side);
    for (const row of rows) if (row.isLatencyBound !== true) ceilings.set(row, await row.run(side, options.seconds));
  } finally {
    close();
  }
  return ceilings;
}

interface Run extends Figures {
  readonly cpuSecondsPer100k: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly rssBytes: number;
}

async function measureRun(row: Row, side: Side): Promise<Run> {
  const server = serverOf(side);
  const cpuSeconds = server.cpuSeconds();
  const own = process.cpuUsage();
  const result = await row.run(side, options.seconds);
  const { user, system } = process.cpuUsage(own);
  const run = runOf(result, { server, cpuSeconds: server.cpuSeconds() - cpuSeconds });
  return { ...run, generatorCpuUs: (user + system) / result.calls };
}

function runOf(result: LoopResult, cost: { server: Server; cpuSeconds: number }): Run {
  return {
    value: result.calls / result.seconds,
    cpuSecondsPer100k: (cost.cpuSeconds / result.calls) * 100_000,
    p50Ms: result.latency.quantileMs(0.5),
    p99Ms: result.latency.quantileMs(0.99),
    rssBytes: cost.server.rssBytes(),
  };
}

function summarize(runs: readonly Run[]): Run {
  return {
    value: median(runs.map((run) => run.value)),
    cpuSecondsPer100k: median(runs.map((run) => run.cpuSecondsPer100k)),
    p50Ms: median(runs.map((run) => run.p50Ms)),
    p99Ms: median(runs.map((run) => run.p99Ms)),
    rssBytes: median(runs.map((run) => run.rssBytes)),
    ...generatorCpu(runs),
  };
}

/** Known of the rows that are measured in turns. */
function generatorCpu(runs: readonly Run[]): Pick<Run, "generatorCpuUs"> {
  const known = runs.flatMap(({ generatorCpuUs }) => generatorCpuUs ?? []);
  return known.length === 0 ? {} : { generatorCpuUs: median(known) };
}

function lineOf(row: Row, runs: PerServer<Run>, ceiling: LoopResult | undefined): Line {
  const isLatency = row.compared === "p50";
  return {
    name: row.name,
    unit: "/s",
    ...columnsOf(runs, isLatency ? "p50Ms" : "value"),
    target: row.target,
    lessIsBetter: isLatency,
    ...(ceiling === undefined ? {} : { ceiling: ceiling.calls / ceiling.seconds }),
  };
}

function cpuLine(runs: PerServer<Run>): Line {
  const columns = columnsOf(mapServers(runs, (run) => ({ value: run.cpuSecondsPer100k })));
  return { name: "CPU seconds per 100 k puts", unit: "s", ...columns, target: 0.25, lessIsBetter: true };
}

/** A member is away while the others take 100 000 puts: from its start until it has applied them. */
async function measureCatchUp(name: string, flags: readonly string[]): Promise<Line> {
  progress(name);
  const runs = await inTurns(options.servers, options.runs, (command, server) => catchUpRun(command, server, flags));
  const columns = columnsOf(mapServers(runs, (values) => ({ value: median(values) })));
  return { name, unit: "ms", ...columns, target: 1, lessIsBetter: true };
}

async function catchUpRun(command: readonly string[], name: string, flags: readonly string[]): Promise<number> {
  const trio = await Trio.start({
    name,
    command,
    flags: [...memberFlags, ...flags],
    directory: options.directory,
    readyTimeoutMs: catchUpMaxMs,
  });
  try {
    const [follower] = trio.followers;
    if (follower === undefined) throw new Error("three members have two followers");
    await follower.stop();
    await new Side(trio).fill(catchUpEntries);
    const startedMs = performance.now();
    await follower.boot();
    await trio.caughtUp(follower);
    return performance.now() - startedMs;
  } finally {
    await trio.close();
  }
}

interface MillionRun {
  readonly put: Run;
  readonly bootMs: number;
  readonly bootCpuSeconds: number;
  /** Since the boot. */
  readonly stallsMs: readonly number[];
}

/**
 * Puts over new keys only, then the memory they take and the time to boot with them, to the first linearizable read.
 */
async function measureMillion(): Promise<Line[]> {
  progress(`${options.keys} new keys`);
  const runs = await inTurns(options.servers, options.runs, millionRun);
  const medians = (figure: (run: MillionRun) => number): ReturnType<typeof columnsOf> =>
    columnsOf(mapServers(runs, (each) => ({ value: median(each.map(figure)) })));
  const puts = columnsOf(mapServers(runs, (each) => summarize(each.map((run) => run.put))));
  const stalls = runs.ours.flatMap(({ stallsMs }) => stallsMs);
  const stallMs = stalls.length === 0 ? {} : { stallMs: Math.max(...stalls) };
  const keys = `${options.keys.toLocaleString("en-US").replaceAll(",", " ")} keys`;
  const boot = { target: 0.4, lessIsBetter: true };
  return [
    { name: `put 256 B, ${keys}, all new, 10×10`, unit: "/s", ...puts, target: 4, lessIsBetter: false },
    {
      name: `RSS with ${keys}`,
      unit: "MB",
      ...medians((run) => run.put.rssBytes / 2 ** 20),
      target: 1,
      lessIsBetter: true,
    },
    { name: `boot with ${keys}`, unit: "ms", ...medians((run) => run.bootMs), ...boot, ...stallMs },
    // On a busy machine this says more than the time.
    { name: `boot with ${keys}, CPU seconds`, unit: "s", ...medians((run) => run.bootCpuSeconds), ...boot },
  ];
}

async function millionRun(command: readonly string[], name: string): Promise<MillionRun> {
  const member = await Member.start({ name, command, flags: memberFlags, directory: options.directory });
  try {
    const side = new Side(member);
    const cpuSeconds = member.cpuSeconds();
    const result = await side.fill(options.keys);
    const put = runOf(result, { server: member, cpuSeconds: member.cpuSeconds() - cpuSeconds });
    await member.stop();
    const bootMs = await member.boot();
    const bootCpuSeconds = member.cpuSeconds();
    await sampleGets(side);
    return { put, bootMs, bootCpuSeconds, stallsMs: await stallsOf(member) };
  } finally {
    await member.close();
  }
}

/** What was written must be there after the boot. */
async function sampleGets(side: Side): Promise<void> {
  const reads = groups.flatMap((group) => group.rows).find((row) => row.name.startsWith("get, linearizable"));
  await reads?.run(side, Math.min(1, options.seconds));
}

function serverOf(side: Side): Server {
  if (side.server === undefined) {
    throw new Error("the null server is not a member");
  }
  return side.server;
}

/** The null server runs as a process of its own, as the members do. */
async function startNull(): Promise<{ side: Side; close: () => void }> {
  const program = fileURLToPath(new URL("../harness/generator/null-server.js", import.meta.url));
  const child = spawn(process.execPath, [program], { stdio: ["pipe", "pipe", "inherit"] });
  const port = await new Promise<number>((resolve, reject) => {
    child.once("error", reject);
    child.once("exit", () => reject(new Error("the null server ended")));
    child.stdout.once("data", (text: Buffer) => resolve(Number(text.toString())));
  });
  return { side: new Side({ host: "127.0.0.1", port }), close: () => child.kill() };
}

/** How late our server's event loop was, in milliseconds; nothing of a server that does not tell. */
async function stallsOf(server: Server): Promise<readonly number[]> {
  const metrics = (await server.get("/metrics"))?.body ?? "";
  const seconds = /^etcd_ts_event_loop_delay_seconds\{quantile="0\.999"\} (\S+)$/m.exec(metrics)?.[1];
  return seconds === undefined ? [] : [Number(seconds) * 1000];
}

function progress(text: string): void {
  process.stderr.write(`${text}\n`);
}
