/**
 * How fast the console opens a folder of very many keys, and what a writer notices of it: the 99th percentile of his puts
 * while folders are opened one after the other, beside that of the same time without.
 *
 *   node build/scripts/soak.js console [--keys 1000000] [--rounds 5] [--openings 10]
 *
 * The browser shares the machine with the member, as it would not elsewhere: the writer waits for both. Needs Chromium.
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { connect, op } from "@etcd-ts/client";
import type { Page } from "playwright-core";
import { readOptions } from "../../harness/checks/options.js";
import { runClosedLoop } from "../../harness/generator/closed-loop.js";
import type { Histogram } from "../../harness/generator/histogram.js";
import { benchmarkKeys } from "../../harness/generator/key-space.js";
import { PutWork, Steps } from "../../harness/generator/kv-work.js";
import { Revisions } from "../../harness/generator/revisions.js";
import { Member } from "../../harness/member.js";
import { startChromium } from "../../harness/programs/chromium.js";
import { repository } from "../../harness/repository.js";

const openMsMax = 1000;
const slowdownMax = 2;
const putsPerTxn = 10_000;
/** A put each so many milliseconds: a writer who is no load by himself. */
const writeEveryMs = 2;

/** The same number of keys as a single list, and as a thousand folders. */
const folders = [
  { name: "flat", keyOf: (index: number): string => `/flat/${String(index).padStart(7, "0")}` },
  { name: "deep", keyOf: (index: number): string => `/deep/${index % 1000}/${index}` },
] as const;

export async function run(args: string[]): Promise<{ passed: number; failed: number }> {
  const { keys, rounds, openings } = readOptions(args, { keys: 1_000_000, rounds: 5, openings: 10 });
  const directory = join(repository, "build", "soak-data");
  mkdirSync(directory, { recursive: true });
  const member = await Member.start({
    name: "console",
    command: [process.execPath, join(repository, "bin/etcd")],
    flags: ["--quota-backend-bytes", String(8 * 2 ** 30), "--max-txn-ops", String(putsPerTxn)],
    directory,
  });
  const browser = await startChromium();
  const totals = { passed: 0, failed: 0 };
  try {
    for (const { keyOf } of folders) await fill(member, keys, keyOf);
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    for (const { name } of folders) {
      const isHeld = await measure({ member, page, folder: `/${name}/`, keys, rounds, openings });
      totals[isHeld ? "passed" : "failed"]++;
    }
    return totals;
  } finally {
    await browser.close();
    await member.close();
  }
}

async function fill(member: Member, count: number, keyOf: (index: number) => string): Promise<void> {
  const etcd = connect(member.endpoint);
  try {
    for (let first = 0; first < count; first += putsPerTxn) {
      const length = Math.min(putsPerTxn, count - first);
      await etcd.commit({ then: Array.from({ length }, (_, index) => op.put(keyOf(first + index), "x")) });
    }
  } finally {
    etcd.close();
  }
}

interface Measurement {
  readonly member: Member;
  readonly page: Page;
  readonly folder: string;
  readonly keys: number;
  readonly rounds: number;
  readonly openings: number;
}

/** Whether both held: the time to open and what the writer noticed. */
async function measure({ member, page, folder, keys, rounds, openings }: Measurement): Promise<boolean> {
  console.log(`${folder}, ${keys} keys: milliseconds until drawn; 99th percentile of a put, meanwhile and idle`);
  const opened: number[] = [];
  const slowdowns: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    const times: number[] = [];
    const startedAt = performance.now();
    const busy = await writeDuring(member, async () => {
      for (let opening = 0; opening < openings; opening++) times.push(await open(member, page, { folder, keys }));
    });
    const tookMs = performance.now() - startedAt;
    const idle = await writeDuring(member, () => new Promise((resolve) => setTimeout(resolve, tookMs)));
    const [busyMs, idleMs] = [busy.quantileMs(0.99), idle.quantileMs(0.99)];
    opened.push(...times);
    slowdowns.push(busyMs / idleMs);
    console.log(
      `  ${list(times)}; ${busyMs.toFixed(2)} and ${idleMs.toFixed(2)}, of ${busy.count} and ${idle.count} puts`,
    );
  }
  const longest = Math.max(...opened);
  const slowdown = middle(slowdowns);
  const isHeld = longest <= openMsMax && slowdown <= slowdownMax;
  console.log(
    `${isHeld ? "ok  " : "SLOW"} opens in ${middle(opened).toFixed(0)} ms, ${longest.toFixed(0)} at most; a writer's p99 is ${slowdown.toFixed(2)} times its idle value`,
  );
  return isHeld;
}

/** The time of each put while `work` is done. */
async function writeDuring(member: Member, work: () => Promise<unknown>): Promise<Histogram> {
  let isDone = false;
  const load = { keys: benchmarkKeys(1000), revisions: new Revisions(), steps: new Steps() };
  const put = new PutWork(load);
  const writing = runClosedLoop({
    host: member.host,
    port: member.port,
    connections: 1,
    streams: 1,
    everyMs: writeEveryMs,
    work: () => ({
      prepare: () => (isDone ? undefined : put.prepare()),
      check: (region, start, end) => put.check(region, start, end),
    }),
  });
  await work();
  isDone = true;
  return (await writing).latency;
}

/** Milliseconds from a click on the folder until its first keys and their number are on the screen. */
async function open(
  member: Member,
  page: Page,
  { folder, keys }: Pick<Measurement, "folder" | "keys">,
): Promise<number> {
  await page.goto("about:blank");
  await page.goto(`http://${member.endpoint}/console/`);
  await page.getByRole("treeitem", { name: folder }).waitFor();
  const count = keys.toLocaleString("en");
  return page.evaluate<number>(`new Promise((resolve) => {
    const rows = () => [...document.querySelectorAll("[role=treeitem]")];
    const before = rows().length;
    const startedAt = performance.now();
    rows().find((row) => row.textContent.startsWith(${JSON.stringify(folder)})).click();
    const look = () => {
      const isDrawn = rows().length > before && document.querySelector(".count")?.textContent.includes("${count}");
      requestAnimationFrame(isDrawn ? () => resolve(performance.now() - startedAt) : look);
    };
    look();
  })`);
}

function middle(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0;
}

function list(values: readonly number[]): string {
  return values.map((value) => value.toFixed(0)).join(" ");
}
