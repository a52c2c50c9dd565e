/** Puts load on the cluster, and judges its performance. Source: etcdctl's `check`, by its output. */

import type { FlagSpec, FlagValues } from "@etcd-ts/cli";
import { ExitCode, ExitError, flag, type Io, ProgressBar, quote, stringFlag } from "@etcd-ts/cli";
import type { EtcdClient } from "@etcd-ts/client";
import type { Command, Connected, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { residentMemoryBytes } from "../metrics.js";
import { type LoadReport, putAll, putPaced } from "../put-load.js";
import { groups } from "./groups.js";

const models = ["s", "m", "l", "xl"] as const;
type Model = (typeof models)[number];
const modelNames: Readonly<Record<string, Model>> = {
  s: "s",
  small: "s",
  m: "m",
  medium: "m",
  l: "l",
  large: "l",
  xl: "xl",
  xLarge: "xl",
};

const perfSeconds = 60;
const perfLoads: Readonly<Record<Model, { readonly putsPerSecond: number; readonly clients: number }>> = {
  s: { putsPerSecond: 150, clients: 50 },
  m: { putsPerSecond: 1000, clients: 200 },
  l: { putsPerSecond: 8000, clients: 500 },
  xl: { putsPerSecond: 15_000, clients: 1000 },
};
const scaleLoads: Readonly<Record<Model, { readonly pairs: number; readonly clients: number }>> = {
  s: { pairs: 10_000, clients: 50 },
  m: { pairs: 100_000, clients: 200 },
  l: { pairs: 1_000_000, clients: 500 },
  xl: { pairs: 3_000_000, clients: 1000 },
};

/** What a cluster has to reach: share of the puts asked for, seconds of the slowest one, their standard deviation. */
const limits = { throughput: 0.9, slowestSeconds: 0.5, deviationSeconds: 0.1 } as const;

export const checkCommand: Command = {
  name: "check",
  short: "commands for checking properties of the etcd cluster. Use `etcdctl check --help` to see subcommands",
  long: "commands for checking properties of the etcd cluster",
  group: groups.utility,
  commands: [
    {
      name: "datascale",
      usage: "[options]",
      short: "Check the memory usage of holding data for different workloads on a given server endpoint.",
      long: "If no endpoint is provided, localhost will be used. If multiple endpoints are provided, first endpoint will be used.",
      flags: checkFlags(
        "The datascale check's workload model. Accepted workloads: s(small), m(medium), l(large), xl(xLarge)",
        "datascale",
      ),
      run: checkDataScale,
    },
    {
      name: "perf",
      usage: "[options]",
      short: "Check the performance of the etcd cluster",
      flags: checkFlags(
        "The performance check's workload model. Accepted workloads: s(small), m(medium), l(large), xl(xLarge). Different workload models use different configurations in terms of number of clients and expected throughput.",
        "perf",
        ["small", "medium", "large", "xLarge"],
      ),
      run: checkPerf,
    },
  ],
};

function checkFlags(load: string, name: string, values?: readonly string[]): readonly FlagSpec[] {
  const what = name === "perf" ? "performance" : name;
  return [
    stringFlag("load", load, "s", values === undefined ? {} : { values }),
    stringFlag("prefix", `The prefix for writing the ${what} check's keys.`, `/etcdctl-check-${name}/`),
    flag("auto-compact", "Compact storage with last revision after test is finished."),
    flag("auto-defrag", "Defragment storage after test is finished."),
  ];
}

function modelOf(flags: FlagValues): Model {
  const name = flags.string("load");
  const model = modelNames[name];
  if (model === undefined) throw new ExitError(ExitCode.badFeature, `unknown load option ${name}`);
  return model;
}

async function checkPerf(context: Context): Promise<void> {
  const { flags, io } = context;
  const { putsPerSecond, clients: count } = perfLoads[modelOf(flags)];
  const connected = await context.connect();
  const prefix = await emptyPrefix(connected, flags, (text) => `'${text}'`);
  const bar = new ProgressBar(io.terminal, { total: perfSeconds, unit: "count" });
  const report = await putPaced({
    clients: connected.clones(count),
    prefix,
    keyBytes: 256,
    valueBytes: 1024,
    perSecond: putsPerSecond,
    durationMs: perfSeconds * 1000,
    signal: io.interruption(),
    onSecond: (seconds) => bar.show(seconds),
  });
  bar.end();
  await cleanUp(context, connected, prefix);
  const isGood = [
    printErrors(report, io),
    judgeThroughput(report.perSecond, putsPerSecond, io),
    judge("Slowest request took", "Slowest request took too long:", report.slowestSeconds, limits.slowestSeconds, io),
    judge("Stddev is", "Stddev too high:", report.deviationSeconds, limits.deviationSeconds, io),
  ].every((passed) => passed);
  io.out(isGood ? "PASS\n" : "FAIL\n");
  if (!isGood) throw new ExitError(ExitCode.error, "");
}

/** The prefix of the flags. Refused when there are keys: they would be deleted afterwards. */
async function emptyPrefix(
  { client }: Connected,
  flags: FlagValues,
  quoted: (command: string) => string,
): Promise<string> {
  const prefix = flags.string("prefix");
  const { kvs } = await client.kv.get(prefix, { prefix: true, limit: 1 });
  if (kvs.length === 0) return prefix;
  const advice = `Delete with ${quoted(`etcdctl del --prefix ${prefix}`)} first`;
  throw new ExitError(ExitCode.invalidInput, `prefix ${quote(prefix)} has keys. ${advice}`);
}

function judgeThroughput(perSecond: number, wanted: number, io: Io): boolean {
  const isGood = perSecond / wanted > limits.throughput;
  const shown = `${Math.floor(perSecond) + 1} writes/s\n`;
  io.out(isGood ? `PASS: Throughput is ${shown}` : `FAIL: Throughput too low: ${shown}`);
  return isGood;
}

function judge(passed: string, failed: string, seconds: number, secondsMax: number, io: Io): boolean {
  const isGood = seconds <= secondsMax;
  io.out(`${isGood ? `PASS: ${passed}` : failed} ${seconds.toFixed(6)}s\n`);
  return isGood;
}

function printErrors({ errors }: LoadReport, io: Io): boolean {
  if (errors.size === 0) return true;
  io.out("FAIL: too many errors\n");
  for (const [message, count] of errors) io.out(`FAIL: ERROR(${message}) -> ${count}\n`);
  return false;
}

/** Deletes what was written. Its failure is told and ends nothing. */
async function cleanUp({ flags, io }: Context, connected: Connected, prefix: string): Promise<void> {
  const { client, endpoints, clientOf } = connected;
  try {
    const { header } = await client.kv.delete(prefix, { prefix: true, timeoutMs: maintenanceTimeoutMs });
    if (flags.bool("auto-compact")) await compact(client, header.revision, io);
  } catch (error) {
    io.out(`FAIL: Cleanup failed during key deletion: ERROR(${messageOf(error)})\n`);
  }
  if (!flags.bool("auto-defrag")) return;
  for (const endpoint of endpoints) {
    io.out(`Defragmenting ${quote(endpoint)}\n`);
    await clientOf(endpoint).maintenance.defragment({ timeoutMs: maintenanceTimeoutMs });
    io.out(`Defragmented ${quote(endpoint)}\n`);
  }
}

const maintenanceTimeoutMs = 30_000;

async function compact(client: EtcdClient, revision: number, io: Io): Promise<void> {
  io.out(`Compacting with revision ${revision}\n`);
  await client.kv.compact(revision, { physical: true, timeoutMs: maintenanceTimeoutMs });
  io.out(`Compacted with revision ${revision}\n`);
}

/** Compares the member's memory before and after. */
async function checkDataScale(context: Context): Promise<void> {
  const { flags, io } = context;
  const { pairs, clients: count } = scaleLoads[modelOf(flags)];
  const connected = await context.connect();
  const prefix = await emptyPrefix(connected, flags, (text) => text);
  const before = await memoryOf(connected, "before", io);
  const load = `${pairs} key-value pairs, 1024 bytes per key-value, ${count} concurrent clients`;
  io.out(`Start data scale check for work load [${load}].\n`);
  const bar = new ProgressBar(io.terminal, { total: pairs, unit: "count" });
  const clients = connected.clones(count);
  const report = await putAll({
    clients,
    prefix,
    keyBytes: 512,
    valueBytes: 512,
    count: pairs,
    onPut: (n) => bar.show(n),
  });
  bar.end();
  const after = await memoryOf(connected, "after", io);
  await cleanUp(context, connected, prefix);
  if (!printErrors(report, io)) throw new ExitError(ExitCode.error, "");
  io.out(`PASS: Approximate system memory used : ${((after - before) / 2 ** 20).toFixed(2)} MB.\n`);
}

async function memoryOf({ endpoints, tls }: Connected, when: "before" | "after", io: Io): Promise<number> {
  try {
    return await residentMemoryBytes(endpoints[0] ?? "", tls);
  } catch (error) {
    io.out(`${messageOf(error)}\n`);
    io.out(`FAIL: Could not read process_resident_memory_bytes ${when} the put operations.\n`);
    throw new ExitError(ExitCode.error, "");
  }
}
