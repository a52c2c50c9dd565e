/** The row `large:cluster`: what an operator does to three members, while clients of all three go on working. */

import { execFile } from "node:child_process";
import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import type { Trio } from "../../harness/measurement/trio.js";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";
import { type Dataset, longList, mixedLoad } from "./driver.js";
import { evictFile } from "./files.js";
import { addMember, clusterShare, countOf, failures, type Report, type Run, reporter, withTrio } from "./scenarios.js";

interface Context {
  readonly trio: Trio;
  readonly data: Dataset;
  readonly run: Run;
  readonly report: Report;
  /** When a member was killed, by the wall clock. */
  killedMs?: number;
}

/** Each step has a row of its own, and the row `cluster` has them all. */
const steps = [
  { row: "rolling", name: "restart in turn", step: restartInTurn },
  { row: "kill", name: "kill the leader", step: killLeader },
  { row: "replace", name: "replace a member", step: replaceMember },
  { row: "defragment", name: "defragment", step: defragment },
  { row: "snapshot", name: "take a backup", step: takeBackup },
  { row: "list-all", name: "list everything", step: listAll },
  { row: "list-cold", name: "list everything after a cold start", step: listCold },
];

export const clusterRows: readonly string[] = ["cluster", ...steps.map(({ row }) => row)];

/** The load runs for so long before and after each step. */
const marginMs = 2000;

export function clusterOperations(data: Dataset, run: Run): Promise<void> {
  return withTrio(run, data, countOf(run, data), async (trio) => {
    const wanted = steps.filter(({ row }) => run.wants("cluster") || run.wants(row));
    for (const { name, step } of wanted.flatMap((each) => Array.from({ length: run.repeats }, () => each))) {
      await trio.findLeader();
      for (const follower of trio.followers) await trio.caughtUp(follower);
      await underLoad(step, {
        trio,
        data,
        run,
        report: reporter(run, `3 members, ${run.bytes / 1e9} GB of ${data.name}, ${name}`),
      });
    }
  });
}

/** Each step has a load of its own, so that every failure belongs to one step. */
async function underLoad(step: (context: Context) => Promise<void>, context: Context): Promise<void> {
  const { trio, data, run, report } = context;
  let isStepping = true;
  const stepping = delay(marginMs)
    .then(() => step(context))
    .then(() => delay(marginMs))
    .finally(() => {
      isStepping = false;
    });
  // By default even a short step lasts until the load's first compaction.
  const goesOn = (seconds: number): boolean => isStepping || seconds < run.loadSeconds / 2;
  const endpoints = trio.members.map(({ endpoint }) => endpoint).join();
  const load = mixedLoad(endpoints, data, { count: countOf(run, data), share: clusterShare, goesOn });
  const [loaded] = await Promise.all([load, stepping]);
  // The client does not say which member had a call, so this includes calls that a follower had forwarded.
  const inFlight = loaded.failedBeganMs.filter((ms) => ms <= (context.killedMs ?? 0)).length;
  if (context.killedMs !== undefined) report("failed calls in flight at the kill", { unit: "", value: inFlight });
  report("failed calls", { unit: "", value: failures(loaded) - inFlight, valueMax: 0 });
  report("update p99", { unit: "ms", value: loaded.p99Ms });
  report("longest list", { unit: "s", value: Math.max(...loaded.listsMs) / 1000 });
  if (loaded.failed > inFlight) await keepLogs(trio);
}

/** The members' directories are removed at the end of the run. */
async function keepLogs({ members }: Trio): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "etcd-bench-logs-"));
  for (const { name, logFile } of members) await copyFile(logFile, join(directory, `${name}.log`));
  console.error(`  the members' logs are in ${directory}`);
}

async function restartInTurn({ trio, report }: Context): Promise<void> {
  const bootsMs: number[] = [];
  for (const member of [...trio.followers, trio.leader]) {
    await member.stop();
    bootsMs.push(await member.boot());
    await trio.findLeader();
    await trio.caughtUp(member);
  }
  report("longest start until ready", { unit: "s", value: Math.max(...bootsMs) / 1000 });
}

async function killLeader(context: Context): Promise<void> {
  const { trio, report } = context;
  const killed = await trio.findLeader();
  await killed.stop({ force: true });
  context.killedMs = Date.now();
  await trio.findLeader();
  report("start until ready", { unit: "s", value: (await killed.boot()) / 1000 });
}

/** The new member gets the old one's client port, so that the clients use it. */
async function replaceMember({ trio, run, report }: Context): Promise<void> {
  const [old] = trio.followers;
  if (old === undefined) throw new Error("three members have two followers");
  const id = await trio.idOf(old);
  await trio.drop(old);
  await etcdctl(trio.leader, "member", "remove", id.toString(16));
  const joining = await addMember(trio, run.server);
  const startedMs = performance.now();
  const member = await Member.start({ ...joining, clientPort: old.port });
  trio.adopt(member);
  report("new member, start until ready", { unit: "s", value: (performance.now() - startedMs) / 1000, ratioMax: 1.5 });
}

/** Of the leader, where all writes feel it. */
async function defragment({ trio, report }: Context): Promise<void> {
  report("the leader", { unit: "s", value: (await etcdctl(trio.leader, "defrag")) / 1000, ratioMax: 1 });
}

async function takeBackup({ trio, report }: Context): Promise<void> {
  const file = join(trio.leader.directory, "backup.db");
  report("snapshot save", {
    unit: "s",
    value: (await etcdctl(trio.leader, "snapshot", "save", file)) / 1000,
    ratioMax: 1,
  });
  // Removing gigabytes takes seconds, in which this process must go on feeding the load.
  await rm(file);
}

/** The load keeps 14 to 28 s of history, so the list of a large database cannot stay at one revision. */
async function listAll({ trio, data, run, report }: Context, member: Member = trio.leader): Promise<void> {
  const listed = await longList(member.endpoint, data, countOf(run, data));
  report("the list", { unit: "s", value: listed.ms / 1000 });
  report("continuations after a compaction", { unit: "", value: listed.continued });
  report("failed pages", { unit: "", value: failures(listed), valueMax: 0 });
}

async function listCold(context: Context): Promise<void> {
  const [member] = context.trio.followers;
  if (member === undefined) throw new Error("three members have two followers");
  await member.stop();
  await evictFile(member);
  context.report("start until ready", { unit: "s", value: (await member.boot()) / 1000 });
  await listAll(context, member);
}

/** Runs Go's etcdctl, whichever server is measured. Returns the milliseconds that it took. */
async function etcdctl({ endpoint }: Member, ...args: readonly string[]): Promise<number> {
  const startedMs = performance.now();
  const flags = ["--endpoints", endpoint, "--dial-timeout", "1m", "--command-timeout", "1h"];
  await promisify(execFile)(join(repository, "tests/interop/bin/etcdctl"), [...flags, ...args]);
  return performance.now() - startedMs;
}
