/** Reads of keys that were written in another order than they sort in, from the page cache and from the disk. */

import { Member } from "../../harness/member.js";
import { median } from "../table.js";
import { type Dataset, fill, hotGets, largeValues, list, mixedLoad, randomValues } from "./driver.js";
import { cacheFile, evictFile } from "./files.js";
import { clusterShare, countOf, failures, type Report, type Run, reporter, sumOf, withTrio } from "./scenarios.js";

const listedKeys = 200_000;

/** The rows list, cached and cold, which share one database. */
export function smallValueReads(run: Run): Promise<void> {
  const data = randomValues;
  return withMember(run, data, async (member, count) => {
    let cachedP99Ms: number | undefined;
    if (run.wants("list") || run.wants("cached")) await cacheFile(member);
    if (run.wants("list")) {
      const keys = Math.min(count, listedKeys);
      const report = reporter(run, `${titleOf(data, count)}, cached`);
      const listed = await list(member.endpoint, data, keys);
      report(`list of ${keys.toLocaleString("en-US")} keys`, { unit: "s", value: listed.ms / 1000, valueMax: 3 });
      report("failed pages of that list", { unit: "", value: failures(listed), valueMax: 0 });
    }
    if (run.wants("cached")) {
      const report = reporter(run, `${titleOf(data, count)}, cached, mixed load`);
      cachedP99Ms = await measureLoad([member], { run, data, share: 1, report });
    }
    if (run.wants("cold")) {
      const report = reporter(run, `${titleOf(data, count)}, cold, mixed load`);
      await restartCold([member], report);
      const p99Ms = await measureLoad([member], { run, data, share: 1, report });
      if (cachedP99Ms !== undefined)
        report("update p99 ÷ cached", { unit: "", value: p99Ms / cachedP99Ms, valueMax: 3 });
    }
  });
}

export function coldLargeValues(run: Run): Promise<void> {
  const data = largeValues;
  return withMember(run, data, async (member, count) => {
    const report = reporter(run, `${titleOf(data, count)}, cold, mixed load`);
    await restartCold([member], report);
    await measureLoad([member], { run, data, share: 1, report });
  });
}

/** Only a member with peers sends heartbeats, so only this row shows whether waiting for the disk delays them. */
export function coldCluster(run: Run): Promise<void> {
  const data = randomValues;
  const count = countOf(run, data);
  return withTrio(run, data, count, async (trio) => {
    const report = reporter(run, `3 members, ${titleOf(data, count)}, cold, a quarter of the mixed load`);
    for (const follower of trio.followers) await trio.caughtUp(follower);
    await restartCold(trio.members, report);
    const lateHeartbeats = (): Promise<number> => sumOf(trio.members, "etcd_server_heartbeat_send_failures_total");
    const before = { term: await trio.term(), lateHeartbeats: await lateHeartbeats() };
    await measureLoad(trio.members, { run, data, share: clusterShare, report });
    report("elections", { unit: "", value: (await trio.term()) - before.term, valueMax: 0 });
    report("late heartbeats", { unit: "", value: (await lateHeartbeats()) - before.lateHeartbeats, valueMax: 0 });
  });
}

async function withMember(
  run: Run,
  data: Dataset,
  use: (member: Member, count: number) => Promise<void>,
): Promise<void> {
  const count = countOf(run, data);
  const member = await Member.start(run.server);
  try {
    failures(await fill(member.endpoint, data, count, run));
    await use(member, count);
  } finally {
    await member.stop({ force: true });
    await member.close();
  }
}

/** Returns the p99 of the updates. */
async function measureLoad(
  members: readonly Member[],
  { run, data, share, report }: { run: Run; data: Dataset; share: number; report: Report },
): Promise<number> {
  const endpoints = members.map(({ endpoint }) => endpoint).join();
  const goesOn = (seconds: number): boolean => seconds < run.loadSeconds;
  const [loaded, hot] = await Promise.all([
    mixedLoad(endpoints, data, { count: countOf(run, data), share, goesOn }),
    hotGets(endpoints, data, run.loadSeconds),
  ]);
  report("update p99", { unit: "ms", value: loaded.p99Ms });
  report("get p99", { unit: "ms", value: loaded.getP99Ms });
  report("get p99 of hot keys", { unit: "ms", value: hot.getP99Ms });
  report("median list", { unit: "s", value: median(loaded.listsMs) / 1000, valueMax: 3 });
  report("longest list", { unit: "s", value: Math.max(...loaded.listsMs) / 1000 });
  report("failed updates", { unit: "", value: loaded.failedUpdates, valueMax: 0 });
  const others = failures(loaded) - loaded.failedUpdates + failures(hot);
  report("other failed calls", { unit: "", value: others, valueMax: 0 });
  return loaded.p99Ms;
}

/** Restarts the members with their database files, and nothing else, evicted from the page cache. */
async function restartCold(members: readonly Member[], report: Report): Promise<void> {
  await Promise.all(members.map((member) => member.stop()));
  for (const member of members) await evictFile(member);
  const bootsMs = await Promise.all(members.map((member) => member.boot()));
  report("restart before it", { unit: "ms", value: Math.max(...bootsMs) });
}

function titleOf(data: Dataset, count: number): string {
  return `${count.toLocaleString("en-US")} ${data.name}`;
}
