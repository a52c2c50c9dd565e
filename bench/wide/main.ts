/** The wide benchmark: each feature through each interface, beside Go etcd and its tools. bench/README.md describes it. */

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { repository } from "../../harness/repository.js";
import { buildGoProgram } from "../go-program.js";
import { entriesOf, inTurns, mapServers, type PerServer } from "../servers.js";
import { median } from "../table.js";
import { type Scale, scales, writeDatasets } from "./data.js";
import { etcdctlRows } from "./etcdctl-rows.js";
import { downtimeRows, etcdutlRows } from "./etcdutl-rows.js";
import { defragmentRows, grpcRows, proxyRows } from "./grpc-rows.js";
import { jsonRows } from "./json-rows.js";
import { Meter, type Usage } from "./meter.js";
import { figure, type Result, report } from "./report.js";
import { type Row, type Sample, type Trial, titleOf } from "./row.js";
import { sdkRows } from "./sdk-rows.js";
import { type Build, Site, storeMs } from "./site.js";

const { values: options } = parseArgs({
  options: {
    only: { type: "string", multiple: true, default: [] },
    runs: { type: "string", default: "1" },
    "warm-ups": { type: "string", default: "0" },
    ours: { type: "string", default: repository },
    previous: { type: "string" },
    peer: { type: "string", default: join(repository, "tests/interop/bin") },
    "no-peer": { type: "boolean", default: false },
    directory: { type: "string", default: join(repository, "build/bench-data") },
    list: { type: "boolean", default: false },
    check: { type: "boolean", default: false },
  },
});

const defaultRows = [grpcRows, jsonRows, sdkRows, proxyRows, etcdctlRows, etcdutlRows, defragmentRows].flat();
/** The executions of a row that do not count, at each scale. A tool starts anew each time, so it gets none. */
const warmUps: Readonly<Record<Scale, number>> = { 1: 3, 10: Number(options["warm-ups"]) };
/** A program's start is short, so each run has several. */
const startsPerRun = 3;

function selectedRows(): readonly Row[] {
  if (options.only.length === 0) return defaultRows;
  const matching = (text: string): readonly Row[] => {
    const candidates = text.startsWith("downtime") ? downtimeRows : defaultRows;
    const rows = candidates.filter((row) => titleOf(row).toLowerCase().includes(text.toLowerCase()));
    if (rows.length === 0) throw new Error(`no row contains "${text}"; --list prints their names`);
    return rows;
  };
  const wanted = new Set(options.only.flatMap(matching));
  return [...defaultRows, ...downtimeRows].filter((row) => wanted.has(row));
}

function buildOf(directory: string, interpreter: readonly string[], sdk?: string): Build {
  const command = (name: string): readonly string[] => [...interpreter, resolve(directory, name)];
  return { etcd: command("etcd"), etcdctl: command("etcdctl"), etcdutl: command("etcdutl"), ...(sdk && { sdk }) };
}

function checkoutOf(root: string): Build {
  return buildOf(join(root, "bin"), [process.execPath], resolve(root, "packages/client/dist/index.js"));
}

let trialCount = 0;

function trialOf(site: Site, scale: Scale, { counts }: { readonly counts: boolean }): Trial {
  const number = ++trialCount;
  const during: Trial["during"] = async (pid, work, { writes } = { writes: false }) => {
    const cpuMsWhenIdle = async (): Promise<number> => {
      if (!counts) return 0;
      if (writes) await sleep(storeMs);
      return site.meter.idleCpuMs(pid);
    };
    const [beforeMs, startMs] = [await cpuMsWhenIdle(), performance.now()];
    const result = await work();
    const wallMs = performance.now() - startMs;
    return { cpuMs: (await cpuMsWhenIdle()) - beforeMs, wallMs, result };
  };
  return { site, scale, prefix: `/${String(number).padStart(6, "0")}`, lease: number * 1e6, during };
}

function medianOf(samples: readonly Usage[]): Usage {
  const of = (field: keyof Usage): number => median(samples.map((sample) => sample[field] ?? Number.NaN));
  const peak = samples[0]?.peakBytes !== undefined && { peakBytes: of("peakBytes") };
  return { cpuMs: of("cpuMs"), wallMs: of("wallMs"), ...peak };
}

async function measure(row: Row, sites: PerServer<Site>, scale: Scale, runs: number): Promise<PerServer<Usage>> {
  const execute =
    (counts: boolean) =>
    async (site: Site): Promise<Sample> => {
      try {
        const sample = await row.measure(trialOf(site, scale, { counts }));
        await site.reset();
        return sample;
      } catch (cause) {
        throw new Error(`${titleOf(row)} has failed on the side "${site.name}"`, { cause });
      }
    };
  const isTool = ["etcdctl", "etcdutl", "downtime"].includes(row.group);
  for (let i = 0; i < (isTool ? 0 : warmUps[scale]); i++) {
    await Promise.all(entriesOf(sites).map(([, site]) => execute(false)(site)));
  }
  const samples = await inTurns(sites, row.targets?.isStart ? runs * startsPerRun : runs, execute(true));
  const results = (of: readonly Sample[]): unknown[] => of.map(({ result }) => result ?? null);
  for (const [name, each] of entriesOf(samples)) {
    assert.deepEqual(results(each), results(samples.ours), `${titleOf(row)} has another result on the side "${name}"`);
  }
  return mapServers(samples, medianOf);
}

/** All small inputs come first, because the members keep their records and only get more. */
async function* measureAll(rows: readonly Row[], sites: PerServer<Site>, runs: number): AsyncGenerator<Result> {
  const small = new Map<Row, PerServer<Usage>>();
  for (const scale of scales) {
    for (const row of rows.filter(({ targets }) => scale === 10 || !targets?.isStart)) {
      const startMs = performance.now();
      const usage = await measure(row, sites, scale, runs);
      const figures = entriesOf(usage).map(([name, { cpuMs }]) => `${name} ${figure(cpuMs)} ms`);
      const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
      console.error(`${titleOf(row)}, ×${scale}: ${figures.join(", ")} (${seconds} s)`);
      if (scale === 1) small.set(row, usage);
      else yield { row, small: small.get(row), large: usage };
    }
  }
}

async function emptyNodeMs(meter: Meter): Promise<number> {
  const usages: Usage[] = [];
  while (usages.length < 2 * startsPerRun) usages.push((await meter.run([process.execPath, "/dev/null"]))[0]);
  return medianOf(usages).wallMs;
}

async function main(rows: readonly Row[], runs: number): Promise<void> {
  for (const name of ["meter", "wideload"]) await buildGoProgram(name);
  mkdirSync(options.directory, { recursive: true });
  const directory = mkdtempSync(resolve(options.directory, "wide-"));
  // Further certificates would add 45 ms to each start of Node.
  delete process.env["NODE_EXTRA_CA_CERTS"];
  const meter = new Meter(directory);
  const [startMs, datasetFiles] = [await emptyNodeMs(meter), await writeDatasets(directory)];
  const builds = {
    ours: checkoutOf(options.ours),
    peer: options["no-peer"] ? undefined : buildOf(options.peer, []),
    previous: options.previous === undefined ? undefined : checkoutOf(options.previous),
  };
  const sites = mapServers(builds, (build, name) => new Site(name, build, { directory, meter, datasetFiles }));
  const results: Result[] = [];
  // A run that fails or is interrupted also prints the rows that it has finished.
  process.once("exit", () => {
    const { text, isMet } = report(results, startMs);
    console.log(
      results.length === rows.length ? text : `${text}\nOnly ${results.length} of ${rows.length} rows were measured.`,
    );
    if (options.check && !isMet) process.exitCode = 1;
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  });
  for await (const result of measureAll(rows, sites, runs)) results.push(result);
  await Promise.all([...entriesOf(sites).map(([, site]) => site.close()), meter.close()]);
}

if (!/^[1-9]\d*$/.test(options.runs)) throw new Error("--runs needs a whole number of at least 1");
if (!/^\d+$/.test(options["warm-ups"])) throw new Error("--warm-ups needs a whole number");
if (options.list) console.log([...defaultRows, ...downtimeRows].map(titleOf).join("\n"));
else await main(selectedRows(), Number(options.runs));
