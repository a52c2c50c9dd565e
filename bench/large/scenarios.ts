/** What is done to one server. Ours and the peer go through the same steps with the same flags, one after the other. */

import { readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Trio } from "../../harness/measurement/trio.js";
import { Member, type MemberOptions } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { describeLongest, probeModule, readLoopLog, stallMs, wallMs } from "../../harness/stall/probed-loop.js";
import type { Line } from "../table.js";
import {
  compact,
  type Dataset,
  type Driven,
  fill,
  load,
  loadRecords,
  pods,
  randomValues,
  smallKeys,
  smallWrites,
} from "./driver.js";

/** One figure of one server. */
export interface Figure {
  readonly name: string;
  readonly unit: Line["unit"];
  readonly value: number;
  /** Ours divided by the peer's, at most. */
  readonly ratioMax?: number;
  /** Ours, at most. */
  readonly valueMax?: number;
}

export interface Run {
  readonly server: MemberOptions;
  /** Bytes of keys and values, history included. */
  readonly bytes: number;
  /** 2: half of the bytes are history. */
  readonly versions: number;
  readonly loadSeconds: number;
  /** How often each step of the row `cluster` is taken. */
  readonly repeats: number;
  wants(row: string): boolean;
  report(figure: Figure): void;
}

export type Report = (name: string, figure: Omit<Figure, "name">) => void;

/** The part of the mixed load that three members on one machine get. */
export const clusterShare = 0.25;

const missedWrites = 30_000;
/** Updates a second where four members share the machine, each of which stores them all. */
const sharedRate = 250;
/** Both servers have committed their databases by then. */
const settleMs = 2000;

export async function oneMember(data: Dataset, run: Run): Promise<void> {
  const count = countOf(run, data);
  const report = reporter(run, data.name);
  const member = await Member.start(run.server);
  const wal = join(member.dataDirectory, "member", "wal");
  const peak = { walBytes: 0, memoryBytes: 0 };
  const sampler = setInterval(() => {
    peak.walBytes = Math.max(peak.walBytes, diskBytes(wal));
    peak.memoryBytes = Math.max(peak.memoryBytes, anonymousBytes(member));
  }, 200);
  try {
    const filled = await fill(member.endpoint, data, count, run);
    await delay(settleMs);
    report("time to fill", { unit: "s", value: filled.ms / 1000 });
    report("failed transactions while filling", { unit: "", value: failures(filled), valueMax: 0 });
    if (run.wants("size")) {
      const value = (diskBytes(member.dataDirectory) - diskBytes(wal)) / 1e6;
      report("data directory without the WAL", { unit: "MB", value, ratioMax: 0.6 });
      report("largest WAL while filling", { unit: "MB", value: peak.walBytes / 1e6, valueMax: 1000 });
    }
    if (run.wants("load")) {
      const loaded = await load(member.endpoint, data, loadRecords(data, count, run.loadSeconds * 1000));
      report("update p99 under load", { unit: "ms", value: loaded.p99Ms });
      report("failed calls under load", { unit: "", value: failures(loaded), valueMax: 0 });
    }
    clearInterval(sampler);
    if (run.wants("memory")) {
      report("most memory without mapped files", { unit: "MB", value: peak.memoryBytes / 1e6, valueMax: 2000 });
    }
    if (run.wants("restart")) {
      await member.stop({ force: true });
      report("restart after kill -9", { unit: "ms", value: await member.boot(), ratioMax: 0.1 });
    }
    if (run.wants("compaction")) {
      report("physical compaction of all history", { unit: "ms", value: await compact(member.endpoint) });
      await load(member.endpoint, data, loadRecords(data, count, 3000));
      const value = await compact(member.endpoint);
      report("physical compaction of 3,000 revisions", { unit: "ms", value, ratioMax: 0.1 });
    }
  } finally {
    clearInterval(sampler);
    await member.close();
  }
}

/** One key for each 200 bytes of the size: 50 million at 10 GB. Only a server that runs on Node reports its stalls. */
export async function manyKeys(run: Run): Promise<void> {
  const count = Math.ceil(run.bytes / 200);
  const report = reporter(run, `${count.toLocaleString("en-US")} keys of 45 bytes`);
  const loopFile = join(run.server.directory ?? tmpdir(), `loop-${process.pid}.json`);
  const reportStall = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const from = wallMs();
    await work();
    const log = await readLoopLog(loopFile, { from, to: wallMs() });
    const longest = log.ticks.at(-1);
    if (longest === undefined) return;
    console.error(`  longest stalls: ${describeLongest(log)}`);
    report(`longest event-loop stall ${name}`, { unit: "ms", value: stallMs(longest), valueMax: 50 });
  };
  const environment = { NODE_OPTIONS: `--import=${probeModule(loopFile)}` };
  const member = await Member.start({ ...run.server, environment });
  try {
    const emptyBytes = anonymousBytes(member);
    const perKey = (): number => (anonymousBytes(member) - emptyBytes) / count;
    await reportStall("while filling", async () => {
      const filled = await fill(member.endpoint, smallKeys, count);
      report("time to fill", { unit: "s", value: filled.ms / 1000 });
      report("failed transactions while filling", { unit: "", value: failures(filled), valueMax: 0 });
    });
    report("memory per key after writing", { unit: "B", value: perKey() });
    await delay(settleMs);
    await member.stop({ force: true });
    report("restart after kill -9", { unit: "ms", value: await member.boot() });
    report("memory per key after the restart", { unit: "B", value: perKey(), valueMax: 80 });
    await reportStall("under load and in a compaction", async () => {
      const loaded = await load(member.endpoint, smallKeys, loadRecords(smallKeys, count, run.loadSeconds * 1000));
      report("update p99 under load", { unit: "ms", value: loaded.p99Ms });
      report("failed calls under load", { unit: "", value: failures(loaded), valueMax: 0 });
      report("physical compaction of all history", { unit: "ms", value: await compact(member.endpoint) });
    });
  } finally {
    await member.close();
    rmSync(loopFile, { force: true });
  }
}

export async function threeMembers(run: Run): Promise<void> {
  const count = countOf(run, randomValues);
  await withTrio(run, randomValues, count, async (trio) => {
    const [follower] = trio.followers;
    if (follower === undefined) throw new Error("three members have two followers");
    await trio.caughtUp(follower);
    await follower.stop();
    failures(await fill(trio.leader.endpoint, smallWrites, missedWrites, { txnPuts: 1 }));
    const before = await sentBytes(trio.leader);
    const startedMs = performance.now();
    await follower.boot();
    await trio.caughtUp(follower);
    const name = "a follower missed 30,000 small writes";
    run.report({
      name: `${name}: start until caught up`,
      unit: "ms",
      value: performance.now() - startedMs,
      ratioMax: 0.2,
    });
    // Go counts a snapshot once the transfer has ended.
    await delay(settleMs);
    const value = ((await sentBytes(trio.leader)) - before) / (missedWrites * smallWrites.meanBytes);
    run.report({ name: `${name}: bytes sent per missed byte`, unit: "", value, valueMax: 2 });
  });
}

export async function newMember(run: Run): Promise<void> {
  const count = countOf(run, pods);
  await withTrio(run, pods, count, async (trio) => {
    const { endpoint } = trio.leader;
    // Enough entries for both servers to cut their logs, so that the new member gets a snapshot.
    failures(await fill(endpoint, smallWrites, 11_000, { txnPuts: 1 }));
    const records = loadRecords(pods, count, run.loadSeconds * sharedRate);
    const usual = await load(endpoint, pods, records, { rate: sharedRate });
    const joining = await addMember(trio, run.server);
    let isJoining = true;
    const startedMs = performance.now();
    const joined = Member.start(joining)
      .then((member) => ({ member, ms: performance.now() - startedMs }))
      .finally(() => {
        isJoining = false;
      });
    const loaded = load(endpoint, pods, records, { rate: sharedRate, goesOn: () => isJoining });
    const [{ member, ms }, during] = await Promise.all([joined, loaded]);
    await member.close();
    const name = "a new member under load, pods";
    run.report({ name: `${name}: start until ready`, unit: "ms", value: ms, ratioMax: 1 });
    run.report({ name: `${name}: update p99 before`, unit: "ms", value: usual.p99Ms });
    run.report({
      name: `${name}: update p99 meanwhile ÷ before`,
      unit: "",
      value: during.p99Ms / usual.p99Ms,
      valueMax: 2,
    });
    run.report({ name: `${name}: failed calls`, unit: "", value: failures(usual) + failures(during), valueMax: 0 });
  });
}

/** How many keys the run has. */
export function countOf({ bytes, versions }: Run, data: Dataset): number {
  return Math.ceil(bytes / versions / data.meanBytes);
}

export function reporter(run: Run, title: string): Report {
  return (name, figure) => run.report({ name: `${title}: ${name}`, ...figure });
}

export async function withTrio(
  run: Run,
  data: Dataset,
  count: number,
  use: (trio: Trio) => Promise<void>,
): Promise<void> {
  const trio = await Trio.start(run.server);
  try {
    failures(await fill(trio.leader.endpoint, data, count, run));
    await use(trio);
  } finally {
    await Promise.all(trio.members.map((member) => member.stop({ force: true })));
    await trio.close();
  }
}

/** Returns what the new member is started with. */
export async function addMember(trio: Trio, server: MemberOptions): Promise<MemberOptions> {
  const peerPort = await freePort();
  const joining = { name: `${server.name}-new-${peerPort}`, peerPort };
  const url = ({ peerPort }: { readonly peerPort: number }): string => `http://127.0.0.1:${peerPort}`;
  // A cluster takes a member only when all have been connected for five seconds.
  for (let attempt = 0; attempt < 30; attempt++, await delay(1000)) {
    const answer = await trio.leader.post("/v3/cluster/member/add", JSON.stringify({ peerURLs: [url(joining)] }));
    if (answer?.status !== 200) continue;
    const { members } = JSON.parse(answer.body) as { members: { name?: string; peerURLs: string[] }[] };
    const cluster = members.map(({ name, peerURLs }) => `${name ?? joining.name}=${peerURLs[0]}`).join();
    // Go refuses to join while a member that it asks has not applied the change.
    for (const follower of trio.followers) await trio.caughtUp(follower);
    const flags = [...(server.flags ?? []), "--initial-cluster", cluster, "--initial-cluster-state", "existing"];
    return { ...server, ...joining, flags };
  }
  throw new Error("the cluster did not take a new member");
}

export function failures({ failed, firstError }: Driven): number {
  if (failed > 0) console.error(`  ${failed} calls failed, the first with: ${firstError}`);
  return failed;
}

function sentBytes(member: Member): Promise<number> {
  return sumOf([member], "etcd_network_peer_sent_bytes_total");
}

/** The sum of all series of a metric. */
export async function sumOf(members: readonly Member[], metric: string): Promise<number> {
  let sum = 0;
  for (const member of members) {
    const response = await member.get("/metrics");
    if (response?.status !== 200) throw new Error(`${member.name} gave no metrics`);
    const series = response.body.matchAll(new RegExp(`^${metric}(?:\\{.*\\})? (\\S+)$`, "gm"));
    for (const [, value] of series) sum += Number(value);
  }
  return sum;
}

function anonymousBytes({ pid }: Member): number {
  const fields = readFileSync(`/proc/${pid}/status`, "latin1").matchAll(/^(?:RssAnon|RssShmem|VmSwap):\s+(\d+) kB$/gm);
  return [...fields].reduce((sum, [, kilobytes]) => sum + Number(kilobytes) * 1024, 0);
}

/** Allocated blocks; files may vanish meanwhile. */
function diskBytes(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.reduce(
    (sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0) * 512,
    0,
  );
}
