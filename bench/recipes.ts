/**
 * The SDK's counter beside plain puts, and its queue at a small and a large backlog, against one member on disk.
 *
 *     node build/bench/recipes.js [--server "node bin/etcd"] [--only counter|queue] [--runs 5] [--backlog 100000] [--check]
 */

import { setMaxListeners } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connect, type Etcd, json } from "@etcd-ts/client";
import { countCalls } from "../harness/clients/count-calls.js";
import { Member } from "../harness/member.js";
import { repository } from "../harness/repository.js";
import { median } from "./table.js";

const { values: options } = parseArgs({
  options: {
    server: { type: "string", default: `${process.execPath} ${join(repository, "bin/etcd")}` },
    only: { type: "string" },
    runs: { type: "string", default: "5" },
    backlog: { type: "string", default: "100000" },
    check: { type: "boolean", default: false },
  },
});

const counterClients = 4;
const increments = 200;
const workerCount = 20;
/** The jobs that are timed, and the smaller backlog. */
const jobCount = 1000;
const jobsPerCommit = 100;

interface Measurement {
  readonly perSecond: number;
  readonly callsEach: number;
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}

async function measure(count: number, work: () => Promise<unknown>): Promise<Measurement> {
  using calls = countCalls();
  const startMs = performance.now();
  await work();
  const perSecond = (1000 * count) / (performance.now() - startMs);
  return { perSecond, callsEach: Object.values(calls.counts).reduce((sum, each) => sum + each, 0) / count };
}

/** Runs the rows in turn, after one round that does not count, and prints their medians. */
async function compare(rows: Readonly<Record<string, (run: number) => Promise<Measurement>>>): Promise<Measurement[]> {
  const runs = Object.keys(rows).map((): Measurement[] => []);
  for (const run of range(Number(options.runs) + 1)) {
    for (const [index, row] of Object.values(rows).entries()) runs[index]?.push(await row(run));
  }
  return Object.keys(rows).map((name, index) => {
    const of = (field: keyof Measurement): number =>
      median(runs[index]?.slice(1).map((each) => each[field]) ?? []) ?? 0;
    console.log(`${name}: ${of("perSecond").toFixed(0)}/s, ${of("callsEach").toFixed(2)} calls each`);
    return { perSecond: of("perSecond"), callsEach: of("callsEach") };
  });
}

function judge(what: string, figure: number, isMet: boolean): void {
  console.log(`${what}: ${figure.toFixed(2)}${isMet ? "" : ", which misses the target"}`);
  if (!isMet && options.check) process.exitCode = 1;
}

async function benchCounter(clients: readonly Etcd[]): Promise<void> {
  const inLoops = (write: (etcd: Etcd) => Promise<unknown>): Promise<Measurement> => {
    const loop = async (etcd: Etcd): Promise<void> => {
      for (const _ of range(increments / clients.length)) await write(etcd);
    };
    return measure(increments, () => Promise.all(clients.map(loop)));
  };
  // The compilers need thousands of calls, and a run has 200.
  for (const _ of range(10))
    await inLoops((etcd) =>
      etcd
        .counter("warm")
        .increment()
        .then(() => etcd.keyspace("").put("w", "1")),
    );
  const [puts, ...counters] = await compare({
    puts: (run) => inLoops((etcd) => etcd.keyspace("puts/").put(String(run), "1")),
    increments: (run) => inLoops((etcd) => etcd.counter(`plain/${run}`).increment()),
    "increments with a ttl": (run) => inLoops((etcd) => etcd.counter(`window/${run}`, { ttl: 600 }).increment()),
  });
  const ratio = (puts?.perSecond ?? 0) / Math.min(...counters.map(({ perSecond }) => perSecond));
  judge("time of the slower counter over that of puts (at most 1.33)", ratio, ratio <= 4 / 3);
}

/** Fills the queue up to `backlog`, and times the next `jobCount` jobs. The enqueue of a job is one further call. */
async function drain(clients: readonly Etcd[], backlog: number): Promise<Measurement> {
  const queues = clients.map((etcd) => etcd.queue(`backlog-${backlog}`, json<{ to: string }>()));
  const [etcd, queue] = [clients[0], queues[0]];
  if (etcd === undefined || queue === undefined) throw new Error("there is no client");
  for (let { ready } = await queue.counts(); ready < backlog; ready += jobsPerCommit) {
    await etcd.commit({ then: range(jobsPerCommit).map((n) => queue.op.enqueue({ to: `user-${n}@example.org` })) });
  }
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  let done = 0;
  const handler = (): void => {
    if (++done === jobCount) closing.abort();
  };
  return measure(jobCount, async () => {
    const workers = queues.map((each) => each.work(handler, { signal: closing.signal }));
    await new Promise((resolve) => closing.signal.addEventListener("abort", resolve));
    await Promise.all(workers.map((worker) => worker.close()));
  });
}

async function benchQueue(clients: readonly Etcd[]): Promise<void> {
  const [small, large] = await compare({
    [`jobs at a backlog of ${jobCount}`]: () => drain(clients, jobCount),
    [`jobs at a backlog of ${options.backlog}`]: () => drain(clients, Number(options.backlog)),
  });
  const [calls, ratio] = [(large?.callsEach ?? 0) + 1, (large?.perSecond ?? 0) / (small?.perSecond ?? 0)];
  judge("calls for each job, with its enqueue (at most 5)", calls, calls <= 5);
  judge("rate at the large backlog over that at the small one (at least 0.5)", ratio, ratio >= 0.5);
}

const parent = join(repository, "build/bench-data");
mkdirSync(parent, { recursive: true });
const directory = mkdtempSync(join(parent, "recipes-"));
const member = await Member.start({ command: options.server.split(" "), flags: [], directory, name: "recipes" });
const clients = range(workerCount).map(() => connect(member.endpoint, { timeoutMs: 0 }));
try {
  if (options.only !== "queue") await benchCounter(clients.slice(0, counterClients));
  if (options.only !== "counter") await benchQueue(clients);
} finally {
  for (const etcd of clients) etcd.close();
  await member.close();
  rmSync(directory, { recursive: true, force: true });
}
