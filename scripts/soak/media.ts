/**
 * `npm run soak -- media [--seeds N] [--first SEED] [--megabytes N] [--go]`: damages the database file of one member of
 * three, stopped or running, and reads all keys, all history and a snapshot from it. A process that exits is started
 * again, as a service manager would; nothing else is done. A seed fails when any member gives a response that differs
 * from the intact one, or when the cluster is not whole within 60 s. `--go` adds Go etcd's results for the same seeds.
 */

import { createHash } from "node:crypto";
import { closeSync, copyFileSync, openSync, readFileSync, rmSync, truncateSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { parseArgs } from "node:util";
import { EtcdClient } from "@etcd-ts/client";
import { ImageReader } from "@etcd-ts/server/internal";
import { Cluster, type ClusterMember, type Kind } from "../../harness/cluster/cluster.js";
import { databaseFile } from "../../harness/data-files/damage.js";
import type { Member } from "../../harness/member.js";
import { seededDraw } from "../../harness/random.js";
import type { SoakResult } from "../soak.js";

const pageBytes = 4096;
const wholeMsMax = 60_000;
/** Go etcd has no repair to wait for: a member that fails this often in a row stays down. */
const goAttemptsMax = 2;

type Draw = (bound: number) => number;
/** Damages the file at `path`, whose bytes are `file`. `older` is the file of an earlier time. */
type Fault = (path: string, file: Buffer, older: Buffer, draw: Draw) => void;

const faults: Readonly<Record<string, Fault>> = {
  "flipped bit": (path, file, _older, draw) => {
    const offset = usedOffset(file, draw);
    overwrite(path, offset, Uint8Array.of((file[offset] ?? 0) ^ (1 << draw(8))));
  },
  "zeroed page": (path, file, _older, draw) => overwrite(path, usedPage(file, draw), new Uint8Array(pageBytes)),
  "zeroed sector": (path, file, _older, draw) => overwrite(path, usedOffset(file, draw) & ~511, new Uint8Array(512)),
  "stale page": (path, _file, older, draw) => {
    const offset = usedPage(older, draw);
    overwrite(path, offset, older.subarray(offset, offset + pageBytes));
  },
  "misdirected page": (path, file, _older, draw) => {
    const from = usedPage(file, draw);
    overwrite(path, usedPage(file, draw), file.subarray(from, from + pageBytes));
  },
  truncation: (path, file, _older, draw) => truncateSync(path, usedPage(file, draw)),
  deletion: (path) => rmSync(path),
};

const outcomes = ["unaffected", "recovered by itself", "needs an operator", "served wrong data"] as const;
type Outcome = (typeof outcomes)[number];

interface Results {
  /** By the member's state and the outcome. */
  readonly counts: Map<string, number>;
  slowestMs: number;
  failed: number;
}

export async function run(args: string[]): Promise<SoakResult> {
  const options = {
    seeds: { type: "string", default: "1000" },
    first: { type: "string", default: "1" },
    megabytes: { type: "string", default: "0" },
    go: { type: "boolean", default: false },
  } as const;
  const { values } = parseArgs({ args, options });
  const seeds = Array.from({ length: Number(values.seeds) }, (_, i) => Number(values.first) + i);
  const ours = await runAll("ours", seeds, Number(values.megabytes));
  const columns = values.go ? [ours, await runAll("go", seeds, Number(values.megabytes))] : [ours];
  const row = (...cells: readonly unknown[]): void => console.log(`| ${cells.join(" | ")} |`);
  row("Damaged member", "Outcome", ...["etcd-ts", "Go etcd"].slice(0, columns.length));
  row("---", "---", ...columns.map(() => "---:"));
  for (const when of ["stopped", "running"]) {
    for (const outcome of outcomes) row(when, outcome, ...columns.map(({ counts }) => counts.get(when + outcome) ?? 0));
  }
  row("", "slowest recovery", ...columns.map(({ slowestMs }) => `${(slowestMs / 1000).toFixed(1)} s`));
  return { passed: seeds.length - ours.failed, failed: ours.failed };
}

async function runAll(kind: Kind, seeds: readonly number[], megabytes: number): Promise<Results> {
  const results: Results = { counts: new Map(), slowestMs: 0, failed: 0 };
  const cluster = await Cluster.start({ kinds: [kind, kind, kind] });
  try {
    const subject = await prepare(cluster, megabytes);
    for (const seed of seeds) {
      const when = seed % 2 === 0 ? "stopped" : "running";
      const { fault, outcome, ms } = await runSeed(subject, seed, when);
      results.counts.set(when + outcome, (results.counts.get(when + outcome) ?? 0) + 1);
      if (outcome === "recovered by itself") results.slowestMs = Math.max(results.slowestMs, ms);
      const hasFailed = outcome === "needs an operator" || outcome === "served wrong data";
      if (hasFailed) results.failed++;
      if (hasFailed && kind === "ours") {
        console.log(`seed ${seed}, ${fault} while ${when}: ${outcome}\n${subject.victim.process.logTail()}`);
      }
      // Go etcd keeps damage that no read has met.
      if (hasFailed || kind === "go") await putBack(subject);
    }
  } finally {
    await cluster.close();
  }
  return results;
}

interface Subject {
  readonly cluster: Cluster;
  readonly victim: ClusterMember;
  /** A copy of the intact database file. */
  readonly intact: string;
  readonly older: Buffer;
  readonly reads: readonly Read[];
  readonly expected: readonly string[];
  readonly readMsMax: number;
}

/** Resolves with a digest of the responses. */
type Read = (client: EtcdClient) => Promise<string>;

async function prepare(cluster: Cluster, megabytes: number): Promise<Subject> {
  const victim = cluster.members[0] as ClusterMember;
  const { kv, maintenance } = victim.client;
  const draw = drawFrom(0);
  const random = (length: number): Buffer =>
    createHash("shake128", { outputLength: length })
      .update(String(draw(2 ** 30)))
      .digest();
  const write = async (): Promise<number> => {
    let revision = 0;
    for (let i = 0; i < 200; i++) {
      const value = random(draw(20) === 0 ? 6000 : 20 + draw(400));
      const { header } = await (draw(10) === 0 ? kv.delete(`key${draw(150)}`) : kv.put(`key${draw(150)}`, value));
      revision = header.revision;
    }
    // Waits until all rows are in the file.
    await maintenance.hash();
    return revision;
  };
  for (let i = 0; i < megabytes; i++) {
    await Promise.all(Array.from({ length: 100 }, (_, j) => kv.put(`key/${i}/${j}`, random(10_000))));
  }
  await write();
  const older = readFileSync(fileOf(victim));
  await write();
  const { revision } = (await kv.put("key", "last")).header;
  await cluster.caughtUp();
  const reads = [readKeys, readHistory(revision), readSnapshot(revision)];
  await maintenance.hash();
  const expected: string[] = [];
  for (const read of reads) expected.push(await read(victim.client));
  await victim.process.stop();
  const intact = join(victim.process.directory, "intact");
  copyFileSync(fileOf(victim), intact);
  await victim.process.boot();
  return { cluster, victim, intact, older, reads, expected, readMsMax: 5000 + 300 * megabytes };
}

/** What an operator would do, so that the next seed begins with a whole cluster. */
async function putBack({ victim, intact }: Subject): Promise<void> {
  await victim.process.stop({ force: true });
  copyFileSync(intact, fileOf(victim));
  await victim.process.boot();
}

async function runSeed(
  subject: Subject,
  seed: number,
  when: string,
): Promise<{ readonly fault: string; readonly outcome: Outcome; readonly ms: number }> {
  const { cluster, victim, older } = subject;
  const draw = drawFrom(seed);
  const [fault, damage] = Object.entries(faults)[draw(Object.keys(faults).length)] as [string, Fault];
  if (draw(4) === 0) await cluster.moveLeader(victim);
  if (when === "stopped") await victim.process.stop({ force: draw(4) === 0 });
  const path = fileOf(victim);
  damage(path, readFileSync(path), older, draw);
  // A process does not notice that its open file has no name.
  if (fault === "deletion") await victim.process.stop();
  const beganMs = performance.now();
  const outcome = await recover(subject, path, draw(subject.reads.length), beganMs + wholeMsMax);
  return { fault, outcome, ms: performance.now() - beganMs };
}

/** Each kind of read comes `first` in some seeds, since the first finding quarantines the member. */
async function recover(subject: Subject, path: string, first: number, deadlineMs: number): Promise<Outcome> {
  const { cluster, victim, reads, expected, readMsMax } = subject;
  const { process, kind } = victim;
  for (let attempts = 0; performance.now() < deadlineMs && (kind === "ours" || attempts < goAttemptsMax); attempts++) {
    try {
      if (!process.isRunning) await process.boot();
      for (let i = 0; i < reads.length; i++) {
        const at = (first + i) % reads.length;
        if ((await withClient(process, readMsMax, reads[at] as Read)) !== expected[at]) return "served wrong data";
      }
      // The write also shows that no alarm is raised.
      await withClient(process, readMsMax, async ({ kv, maintenance }) => {
        await kv.put("written", "again");
        await maintenance.hash();
      });
      if ((await process.get("/readyz"))?.status !== 200) continue;
      for (const other of cluster.others(victim)) {
        if ((await withClient(other.process, readMsMax, readKeys)) !== expected[0]) return "served wrong data";
      }
      if (performance.now() > deadlineMs) break;
      return attempts === 0 && fileOf(victim) === path ? "unaffected" : "recovered by itself";
    } catch {
      await setTimeout(50);
    }
  }
  return "needs an operator";
}

function fileOf({ kind, process }: ClusterMember): string {
  return kind === "go" ? join(process.dataDirectory, "member/snap/db") : databaseFile(process.dataDirectory);
}

async function readKeys({ kv }: EtcdClient): Promise<string> {
  return digestOf((await kv.get("key", { prefix: true })).kvs);
}

function readHistory(lastRevision: number): Read {
  return async (client) => {
    const all: unknown[] = [];
    for await (const { events } of client.watch("key", { prefix: true, startRevision: 1, prevKv: true })) {
      all.push(...events);
      if ((events.at(-1)?.kv?.modRevision ?? 0) >= lastRevision) break;
    }
    return digestOf(all);
  };
}

/** Each revision up to `lastRevision` has one row, except the first. */
function readSnapshot(lastRevision: number): Read {
  return async ({ maintenance }) => {
    const blobs: Uint8Array[] = [];
    for await (const { blob } of maintenance.snapshot()) blobs.push(blob.slice());
    const image = Buffer.concat(blobs);
    try {
      // The whole image is in memory, so the reader never waits.
      const opened = ImageReader.open((offset, length) => image.subarray(offset, offset + length)).next();
      return opened.done === true ? digestOf([...opened.value.rows("key")].slice(0, lastRevision - 1)) : "unreadable";
    } catch {
      return "unreadable";
    }
  };
}

/** Rejects when the member's process ends, too: the client would wait for it to come back. */
async function withClient<Result>(
  member: Member,
  timeoutMs: number,
  use: (client: EtcdClient) => Promise<Result>,
): Promise<Result> {
  const client = new EtcdClient({ endpoints: [member.endpoint] });
  const deadline = performance.now() + timeoutMs;
  let timer: NodeJS.Timeout | undefined;
  const givenUp = new Promise<never>((_resolve, reject) => {
    timer = setInterval(() => {
      if (!member.isRunning || performance.now() > deadline) reject(new Error("no response"));
    }, 50);
  });
  try {
    return await Promise.race([use(client), givenUp]);
  } finally {
    clearInterval(timer);
    await client.close();
  }
}

function digestOf(value: unknown): string {
  const hash = createHash("sha256");
  const add = (each: unknown): void => {
    if (each instanceof Uint8Array) hash.update(`${each.length}:`).update(each);
    else if (typeof each === "object" && each !== null) Object.values(each).forEach(add);
    else hash.update(`${String(each)},`);
  };
  add(value);
  return hash.digest("hex");
}

function overwrite(path: string, offset: number, bytes: Uint8Array): void {
  const fd = openSync(path, "r+");
  writeSync(fd, bytes, 0, bytes.length, offset);
  closeSync(fd);
}

function drawFrom(seed: number): Draw {
  const draw = seededDraw(Math.imul(seed + 1, 0x9e37_79b1));
  return (bound) => Math.floor(draw() * bound);
}

/** The offset of a byte that is not zero. */
function usedOffset(file: Buffer, draw: Draw): number {
  for (;;) {
    const offset = draw(file.length);
    if (file[offset] !== 0) return offset;
  }
}

function usedPage(file: Buffer, draw: Draw): number {
  return usedOffset(file, draw) & ~(pageBytes - 1);
}
