/**
 * `npm run soak -- media [--seeds N] [--first SEED] [--go]`: damages the database file of one member, stopped or
 * running, and then reads all keys, all history and a snapshot. A seed fails when a response differs from that of the
 * intact member, or when the member hangs. `--go` does the same to Go etcd, for comparison.
 */

import { createHash } from "node:crypto";
import { closeSync, cpSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { parseArgs } from "node:util";
import { EtcdClient } from "@etcd-ts/client";
import { ImageReader } from "@etcd-ts/server/internal";
import { commands } from "../../harness/cluster/cluster.js";
import { Member } from "../../harness/member.js";
import { seededDraw } from "../../harness/random.js";
import type { SoakResult } from "../soak.js";

const pageBytes = 4096;
const timeoutMs = 20_000;
const dataLoss = 15;

type Draw = (bound: number) => number;
/** What is written over the file, and where. `older` is the file of an earlier time. */
type Fault = (file: Buffer, older: Buffer, draw: Draw) => readonly [offset: number, bytes: Uint8Array];

const faults: Readonly<Record<string, Fault>> = {
  "flipped bit": (file, _older, draw) => {
    const offset = usedOffset(file, draw);
    return [offset, Uint8Array.of((file[offset] ?? 0) ^ (1 << draw(8)))];
  },
  "zeroed page": (file, _older, draw) => [usedPage(file, draw), new Uint8Array(pageBytes)],
  "zeroed sector": (file, _older, draw) => [usedOffset(file, draw) & ~511, new Uint8Array(512)],
  "stale page": (_file, older, draw) => {
    const offset = usedPage(older, draw);
    return [offset, older.subarray(offset, offset + pageBytes)];
  },
  "misdirected page": (file, _older, draw) => {
    const from = usedPage(file, draw);
    return [usedPage(file, draw), file.subarray(from, from + pageBytes)];
  },
};

type Outcome = "unaffected" | "refused to start" | "DATA_LOSS" | "exited" | "other error" | "HUNG" | "WRONG DATA";

export async function run(args: string[]): Promise<SoakResult> {
  const options = {
    seeds: { type: "string", default: "1000" },
    first: { type: "string", default: "1" },
    go: { type: "boolean", default: false },
  } as const;
  const { values } = parseArgs({ args, options });
  const flags = ["--heartbeat-interval", "10", "--election-timeout", "100"];
  const member = await Member.start({ name: "media", command: commands[values.go ? "go" : "ours"], flags });
  const counts = new Map<string, number>();
  let failed = 0;
  try {
    const subject = await prepare(member, values.go);
    for (let seed = Number(values.first); seed < Number(values.first) + Number(values.seeds); seed++) {
      const when = seed % 2 === 0 ? "stopped" : "running";
      const { fault, outcome } = await runSeed(subject, seed, when);
      counts.set(`${when}: ${outcome}`, (counts.get(`${when}: ${outcome}`) ?? 0) + 1);
      if (outcome !== "HUNG" && outcome !== "WRONG DATA") continue;
      failed++;
      console.log(`seed ${seed}, ${fault} while ${when}: ${outcome}\n${member.logTail()}`);
    }
  } finally {
    await member.close();
  }
  for (const [name, count] of [...counts].sort()) console.log(`${name}: ${count}`);
  return { passed: Number(values.seeds) - failed, failed };
}

interface Subject {
  readonly member: Member;
  readonly file: string;
  /** A copy of the intact data directory. */
  readonly intact: string;
  readonly older: Buffer;
  readonly reads: readonly Read[];
  readonly expected: readonly string[];
}

/** Resolves with a digest of the responses. */
type Read = (client: EtcdClient) => Promise<string>;

async function prepare(member: Member, isGo: boolean): Promise<Subject> {
  const directory = join(member.dataDirectory, "member");
  const file = isGo
    ? join(directory, "snap/db")
    : join(directory, readFileSync(join(directory, "CURRENT"), "utf8").trim(), "data.mdb");
  const draw = drawFrom(0);
  const write = async ({ kv, maintenance }: EtcdClient): Promise<number> => {
    let revision = 0;
    for (let i = 0; i < 200; i++) {
      const value = Uint8Array.from({ length: draw(20) === 0 ? 6000 : 20 + draw(400) }, () => 1 + draw(255));
      const { header } = await (draw(10) === 0 ? kv.delete(`key${draw(150)}`) : kv.put(`key${draw(150)}`, value));
      revision = header.revision;
    }
    // Waits until all rows are in the file.
    await maintenance.hash();
    return revision;
  };
  await withClient(member, write);
  const older = readFileSync(file);
  const reads = [readKeys, readHistory(await withClient(member, write)), readSnapshot];
  const expected: string[] = [];
  for (const read of reads) expected.push(await withClient(member, read));
  await member.stop();
  const intact = join(member.directory, "intact");
  cpSync(member.dataDirectory, intact, { recursive: true });
  return { member, file, intact, older, reads, expected };
}

async function runSeed(subject: Subject, seed: number, when: string): Promise<{ fault: string; outcome: Outcome }> {
  const { member, file, intact, older } = subject;
  const draw = drawFrom(seed);
  const [fault, make] = Object.entries(faults)[draw(Object.keys(faults).length)] as [string, Fault];
  rmSync(member.dataDirectory, { recursive: true });
  cpSync(intact, member.dataDirectory, { recursive: true });
  try {
    if (when === "running") await member.boot();
    const [offset, bytes] = make(readFileSync(file), older, draw);
    const fd = openSync(file, "r+");
    writeSync(fd, bytes, 0, bytes.length, offset);
    closeSync(fd);
    const failure = when === "running" ? undefined : await member.boot().then(() => undefined, String);
    if (failure === undefined) return { fault, outcome: await readAll(subject, draw) };
    return { fault, outcome: member.isRunning ? "HUNG" : /with SIG/.test(failure) ? "exited" : "refused to start" };
  } finally {
    await member.stop({ force: true });
  }
}

/** Each kind of read comes first in some seeds, since the first finding quarantines the member. */
async function readAll({ member, reads, expected }: Subject, draw: Draw): Promise<Outcome> {
  const first = draw(reads.length);
  let outcome: Outcome = "unaffected";
  for (let i = 0; i < reads.length; i++) {
    const at = (first + i) % reads.length;
    try {
      if ((await withClient(member, reads[at] as Read)) !== expected[at]) return "WRONG DATA";
    } catch (error) {
      if ((error as { readonly code?: unknown }).code === dataLoss) outcome = "DATA_LOSS";
      else if ((await member.get("/version")) !== undefined) return error === timedOut ? "HUNG" : "other error";
      // Its connections may close before its exit is reported.
      else return Promise.race([member.ended().then(() => "exited" as const), setTimeout(5000, "HUNG" as const)]);
    }
  }
  return outcome;
}

async function readKeys({ kv }: EtcdClient): Promise<string> {
  return digestOf((await kv.get("", { prefix: true })).kvs);
}

function readHistory(lastRevision: number): Read {
  return async (client) => {
    const all: unknown[] = [];
    for await (const { events } of client.watch("", { prefix: true, startRevision: 1, prevKv: true })) {
      all.push(...events);
      if ((events.at(-1)?.kv?.modRevision ?? 0) >= lastRevision) break;
    }
    return digestOf(all);
  };
}

async function readSnapshot({ maintenance }: EtcdClient): Promise<string> {
  const blobs: Uint8Array[] = [];
  for await (const { blob } of maintenance.snapshot()) blobs.push(blob.slice());
  const image = Buffer.concat(blobs);
  try {
    // The whole image is in memory, so the reader never waits.
    const opened = ImageReader.open((offset, length) => image.subarray(offset, offset + length)).next();
    return opened.done === true ? digestOf([...opened.value.rows("key")]) : "unreadable";
  } catch {
    return "unreadable";
  }
}

const timedOut = new Error("no response");

/** Rejects when the member's process ends, too: the client would wait for it to come back. */
async function withClient<Result>(member: Member, use: (client: EtcdClient) => Promise<Result>): Promise<Result> {
  const client = new EtcdClient({ endpoints: [member.endpoint] });
  const deadline = performance.now() + timeoutMs;
  let timer: NodeJS.Timeout | undefined;
  const givenUp = new Promise<never>((_resolve, reject) => {
    timer = setInterval(() => {
      if (!member.isRunning || performance.now() > deadline) reject(timedOut);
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
  const text = JSON.stringify(value, (_name, each: unknown) => {
    if (each instanceof Uint8Array) return Buffer.from(each).toString("latin1");
    return typeof each === "bigint" ? String(each) : each;
  });
  return createHash("sha256").update(text).digest("hex");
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
