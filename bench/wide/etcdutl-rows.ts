/** Commands of etcdutl on a snapshot that the member of its side has served, and the restore as users feel it. */

import assert from "node:assert/strict";
import { copyFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { Member, type MemberOptions } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { buildGoProgram } from "../go-program.js";
import { type Dataset, fill, list } from "../large/driver.js";
import { type DataName, datasets } from "./data.js";
import type { Usage } from "./meter.js";
import { forBoth, reading } from "./plans.js";
import type { Row, Trial } from "./row.js";

type Measure = Row["measure"];

const largeQuota = ["--quota-backend-bytes", String(8 * 2 ** 30)];

function etcdutl({ site }: Trial, ...words: readonly string[]): Promise<[Usage, Buffer]> {
  return site.meter.run([...site.build.etcdutl, ...words]);
}

function snapshotOf({ site, scale }: Trial, data: DataName): Promise<string> {
  return site.file(`${data}-${scale}.db`, async (path) =>
    site.call(await site.member(data, scale), { op: "snapshot", path }),
  );
}

/** Restores a snapshot, and lets `use` start a member with the result. */
async function restored<T>(
  trial: Trial,
  snapshot: string,
  use: (usage: Usage, options: MemberOptions & { readonly dataDirectory: string }) => Promise<T>,
): Promise<T> {
  const { name, build, directory } = trial.site;
  const [dataDirectory, peerPort] = [join(directory, "restored"), await freePort()];
  const peer = `http://127.0.0.1:${peerPort}`;
  const identity = [`--name=${name}`, `--initial-cluster=${name}=${peer}`, `--initial-advertise-peer-urls=${peer}`];
  try {
    const [usage] = await etcdutl(trial, "snapshot", "restore", snapshot, `--data-dir=${dataDirectory}`, ...identity);
    return await use(usage, { name, command: build.etcd, directory, dataDirectory, peerPort, flags: largeQuota });
  } finally {
    await rm(dataDirectory, { recursive: true, force: true });
  }
}

async function withMember<T>(options: MemberOptions, use: (member: Member) => Promise<T>): Promise<T> {
  const member = await Member.start(options);
  try {
    return await use(member);
  } finally {
    await member.stop({ force: true });
    await member.close();
  }
}

/** A lone member of Go's waits for an election timeout, which a check need not. */
function checkRecords(trial: Trial, data: DataName, options: MemberOptions): Promise<unknown> {
  const flags = ["--heartbeat-interval=10", "--election-timeout=100"];
  return withMember({ ...options, flags }, (member) => trial.site.call(member, reading(data, "range")(trial).call));
}

function restore(data: DataName): Measure {
  return async (trial) =>
    restored(trial, await snapshotOf(trial, data), async (usage, options) => {
      await checkRecords(trial, data, options);
      return usage;
    });
}

function defragment(data: DataName): Measure {
  return async (trial) =>
    restored(trial, await snapshotOf(trial, data), async (_, options) => {
      const [usage] = await etcdutl(trial, "defrag", `--data-dir=${options.dataDirectory}`);
      await checkRecords(trial, data, options);
      return usage;
    });
}

/** A command that prints JSON, whose `field` must be the same on every side. */
function inspect(data: DataName, words: readonly string[], field: string): Measure {
  return async (trial) => {
    // Go's hashkv writes to the file.
    const copy = join(trial.site.directory, "inspected.db");
    await copyFile(await snapshotOf(trial, data), copy);
    const [usage, output] = await etcdutl(trial, ...words, copy, "-w", "json");
    const result: unknown = JSON.parse(output.toString())[field];
    assert.equal(typeof result, "number");
    return { ...usage, result };
  };
}

const version: Measure = async (trial) => {
  const [usage, output] = await etcdutl(trial, "version");
  assert.match(output.toString(), /^etcdutl version: /);
  return usage;
};

/** From the snapshot file to the first read of the started member. The CPU time is that of both programs. */
function downtime(data: Dataset, smallCount: number): Measure {
  return async (trial) => {
    const { site } = trial;
    const count = smallCount * trial.scale;
    const snapshot = await site.file(`downtime-${count}.db`, async (path) => {
      await buildGoProgram("largeload");
      const options = { name: site.name, command: site.build.etcd, directory: site.directory, flags: largeQuota };
      await withMember(options, async (member) => {
        await fill(member.endpoint, data, count, { txnPuts: data.meanBytes > 1000 ? 10 : 100 });
        await site.call(member, { op: "snapshot", path });
      });
    });
    const { key, value } = data.record(count - 1, 0);
    const startMs = performance.now();
    return restored(trial, snapshot, (usage, options) =>
      withMember(options, async (member) => {
        const response = await member.post("/v3/kv/range", JSON.stringify({ key: key.toString("base64") }));
        const [wallMs, memberCpuMs] = [performance.now() - startMs, await site.meter.cpuMs(member.pid)];
        assert.equal(JSON.parse(response?.body ?? "").kvs[0].value, value.toString("base64"));
        await checkRestored(member, data, count);
        return { ...usage, wallMs, cpuMs: usage.cpuMs + memberCpuMs };
      }),
    );
  };
}

/** Go counts all remaining keys for each page of a list, so listing a million keys would take it many minutes. */
const listedKeysMax = 10_000;

async function checkRestored(member: Member, data: Dataset, count: number): Promise<void> {
  const all = { key: btoa("\0"), range_end: btoa("\0"), count_only: true };
  const response = await member.post("/v3/kv/range", JSON.stringify(all));
  assert.equal(JSON.parse(response?.body ?? "").count, String(count));
  assert.equal((await list(member.endpoint, data, Math.min(count, listedKeysMax))).failed, 0);
}

function row(name: string, measure: Measure): Row {
  return { group: "etcdutl", name, measure };
}

export const etcdutlRows: readonly Row[] = [
  { ...row("version", version), targets: { isStart: true } },
  ...forBoth((data, name) => row(`snapshot status, ${name}`, inspect(data, ["snapshot", "status"], "totalKey"))),
  ...forBoth((data, name) => row(`hashkv, ${name}`, inspect(data, ["hashkv"], "hash"))),
  ...forBoth((data, name) => row(`snapshot restore, ${name}`, restore(data))),
  ...forBoth((data, name) => row(`defrag, ${name}`, defragment(data))),
];

export const downtimeRows: readonly Row[] = [
  { name: "restore to first read, 1 GB of Pods", measure: downtime(datasets.pods, 6700) },
  { name: "restore to first read, a million JSON values", measure: downtime(datasets.values, 100_000) },
].map((each) => ({ ...each, group: "downtime", targets: { wall: 1 } }));
