/** Damage that no member can repair: in a key's name, in a large database, and in every member. */

import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createNodeEnv } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test } from "vitest";
import { Cluster, until } from "../../harness/cluster/cluster.js";
import { databaseFile, flipBitIn } from "../../harness/data-files/damage.js";
import { unpackData } from "../../harness/data-files/kept-data.js";
import { etcdutl, flipBitsAt, ourTool, runTool, startFromSnapshot } from "../../harness/programs/tools.js";

function scratch(): string {
  const directory = mkdtempSync(`${tmpdir()}/etcd-salvage-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function start(size: number): Promise<Cluster> {
  const cluster = await Cluster.start({ kinds: Array.from({ length: size }, () => "ours") });
  onTestFinished(() => cluster.close());
  return cluster;
}

async function drain(stream: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of stream);
}

/** Enough rows for a checkpoint of the index. */
async function fill({ kv }, prefix: string, rows: number): Promise<void> {
  for (let at = 0; at < rows; at += 500) {
    await Promise.all(Array.from({ length: 500 }, (_, i) => kv.put(`${prefix}${at + i}`, randomBytes(100))));
  }
}

test("a row that has the name of another key is never served", async () => {
  const { client, process } = (await start(1)).members[0]!;
  await client.kv.put("name-a", randomBytes(70_000));
  await client.kv.put("name-c", "intact");
  await fill(client, "filler", 21_000);
  const { dataDirectory } = process;
  const directory = ["--data-dir", dataDirectory];
  await until("a checkpoint", 120_000, async () => existsSync(`${dataDirectory}/member/index/keys`) || undefined);
  await process.stop();
  flipBitsAt(dataDirectory, "name-a", 5, 0x02);
  const refusal = { status: 1, output: expect.stringContaining("revision 2.0") };
  expect(etcdutl("verify", "--accept-damage", ...directory)).toEqual(refusal);

  // As earlier releases accepted it.
  await createNodeEnv().verifyDatabase(dirname(databaseFile(dataDirectory)), { accepts: true });
  const file = `${scratch()}/snapshot.db`;
  for (const command of [["verify"], ["defrag"], ["snapshot", "save", file]]) {
    expect(etcdutl(...command, ...directory)).toEqual(refusal);
  }
  await process.boot();
  const dataLoss = { code: 15 };
  await expect(drain(client.maintenance.snapshot())).rejects.toMatchObject(dataLoss);
  await expect(client.kv.get("name", { prefix: true })).rejects.toMatchObject(dataLoss);
  await expect(client.maintenance.hashKv()).rejects.toMatchObject(dataLoss);
  await process.stop();

  const { output } = etcdutl("salvage", file, ...directory, "--wal-dir", scratch());
  expect(output).toContain('lost: key "name-a"');
  expect(output).not.toContain("uncertain: ");
  rmSync(`${dataDirectory}/member/index`, { recursive: true });
  await expect(process.boot()).rejects.toThrow();
  expect(readFileSync(process.logFile, "utf8")).toMatch(/revision 3.0 does not continue revision 2.0.*etcdutl salvage/);
});

test("the checkpoint of a large database tells exactly which keys a lost block had", async () => {
  const { client, process } = (await start(1)).members[0]!;
  for (const key of ["deleted", "replaced"]) await client.kv.put(key, "old");
  await fill(client, "early", 500);
  const value = randomBytes(100);
  await client.kv.txn({
    success: [
      { request: { kind: "requestDeleteRange", value: { key: Buffer.from("deleted") } } },
      { request: { kind: "requestPut", value: { key: Buffer.from("replaced"), value } } },
    ],
  });
  await fill(client, "late", 21_000);
  const { dataDirectory } = process;
  await until("a checkpoint", 120_000, async () => existsSync(`${dataDirectory}/member/index/keys`) || undefined);
  await process.stop();
  const path = databaseFile(dataDirectory);
  const bytes = readFileSync(path);
  const pageBytes = Number(runTool(["getconf", "PAGESIZE"]).output);
  for (let at = bytes.indexOf(value); at >= 0; at = bytes.indexOf(value)) {
    // Only the first page of a block begins with its number. The page before it may be one of LMDB's tree,
    // whose loss would rightly make other keys uncertain.
    let page = Math.floor(at / pageBytes);
    while (bytes.readBigUInt64LE(page * pageBytes) !== BigInt(page)) page--;
    bytes.fill(0, page * pageBytes, at + 100);
  }
  writeFileSync(path, bytes);

  const file = `${scratch()}/salvaged.db`;
  expect(etcdutl("salvage", `${file}.whole`, "--data-dir", dataDirectory).output).toMatch(
    /21501 keys.*Nothing is lost/s,
  );
  // Without the log, the rows cannot be made again.
  const { output } = etcdutl("salvage", file, "--data-dir", dataDirectory, "--wal-dir", scratch());
  expect(output).toContain('lost: key "replaced"');
  expect(output).not.toContain("uncertain: ");
  const restored = await startFromSnapshot(file);
  onTestFinished(() => restored.close());
  const { kv } = restored.members[0]!.client;
  expect([await kv.getText("deleted"), await kv.getText("replaced")]).toEqual([undefined, undefined]);
  const { count } = await kv.get("", { prefix: true, countOnly: true });
  expect(count + output.match(/^lost: key /gm)!.length).toBe(21_501);
});

test("when each of three members has a flipped bit, the command that doctor prints loses nothing", async () => {
  const cluster = await start(3);
  const values = cluster.members.map(() => randomBytes(3000));
  for (const [at, value] of values.entries()) await cluster.members[0]!.client.kv.put(`key${at}`, value);
  await cluster.caughtUp();
  const processes = cluster.members.map(({ process }) => process);
  await Promise.all(processes.map((process) => process.stop()));
  for (const [at, { dataDirectory }] of processes.entries()) flipBitIn(dataDirectory, values[at]!);
  const doctor = (endpoints: readonly string[]): string =>
    runTool([...ourTool("etcdctl"), "doctor", `--endpoints=${endpoints}`]).output;
  const commandIn = (output: string) => /etcdutl (salvage .*)/.exec(output)?.[1];

  expect(commandIn(doctor(processes.map(({ endpoint }) => endpoint)))).toBeUndefined();
  const boots = Promise.allSettled(processes.map((process) => process.boot()));
  const peerUrls = cluster.members.map(({ peerUrl }) => peerUrl);
  const waiting = await until("the diagnosis", 120_000, async () => {
    await new Promise((resolve) => setTimeout(resolve, 500));
    return /Every member that responds has damaged data[\s\S]*/.exec(doctor(peerUrls))?.[0];
  });
  await Promise.all(processes.map((process) => process.stop({ force: true })));
  await boots;

  const output = scratch();
  const variables = processes.map(({ dataDirectory }, at) => `DATA_DIR_${at + 1}=${dataDirectory}`);
  const salvage = runTool([
    "env",
    ...variables,
    "sh",
    "-c",
    `cd ${output} && "$@" ${commandIn(waiting)}`,
    "sh",
    ...ourTool("etcdutl"),
  ]);
  expect(salvage).toEqual({ status: 0, output: expect.stringContaining("Nothing is lost.") });
  const restored = await startFromSnapshot(`${output}/salvaged.db`);
  onTestFinished(() => restored.close());
  const { kvs } = await restored.members[0]!.client.kv.get("key", { prefix: true });
  expect(kvs.map(({ value }) => Buffer.from(value))).toEqual(values);
});

test("a leader that was stopped early agrees with the others, and does not decide when their logs are damaged", async () => {
  const cluster = await start(3);
  const first = await cluster.leader();
  const others = cluster.members.filter((member) => member !== first);
  const { kv, auth, lease } = others[0]!.client;
  for (const key of ["replaced", "deleted"]) await kv.put(key, "the old value");
  await cluster.caughtUp();
  await first.process.stop();
  await kv.put("replaced", "new", { lease: (await lease.grant(1000)).id });
  await kv.compact((await kv.delete("deleted")).header.revision);
  await auth.userAdd("root", "secret");
  await auth.roleAdd("root");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  await Promise.all(others.map(({ process }) => process.stop()));
  const flags = [first, ...others].map(({ process }) => `--data-dir=${process.dataDirectory}`);
  const salvage = () => etcdutl("salvage", `${scratch()}/salvaged.db`, ...flags).output;
  expect(salvage()).toMatch(/: 1 keys.*Authentication is on.*Nothing is lost/s);

  for (const { process } of others) {
    const path = `${process.dataDirectory}/member/wal/0000000000000000-0000000000000000.wal`;
    const bytes = readFileSync(path);
    bytes[bytes.indexOf("the old value")] ^= 1;
    writeFileSync(path, bytes);
  }
  expect(salvage()).toMatch(
    /^lost: possibly the latest writes.*: 1 keys.*Authentication is on.*1 lost and 0 uncertain/s,
  );
});

const keptData = join(import.meta.dirname, "../e2e/kept-data");

test.each(readdirSync(keptData))("a salvage of the intact directory of %s has what a snapshot has", (name) => {
  const directory = scratch();
  const dataDirectory = `${directory}/data`;
  unpackData(join(keptData, name), dataDirectory);
  expect(etcdutl("snapshot", "save", `${directory}/saved.db`, "--data-dir", dataDirectory).status).toBe(0);
  const { status, output } = etcdutl("salvage", `${directory}/salvaged.db`, "--data-dir", dataDirectory);
  expect([status, /^(lost|uncertain):.*/m.exec(output)?.[0]]).toEqual([0, undefined]);
  const rows = (file: string, bucket: string) =>
    etcdutl("dump", "db", `${directory}/${file}`, "--bucket", bucket).output;
  for (const bucket of ["authUsers", "lease"]) expect(rows("salvaged.db", bucket)).toBe(rows("saved.db", bucket));
  const { totalKey } = JSON.parse(etcdutl("snapshot", "status", `${directory}/saved.db`, "-w", "json").output);
  expect(output).toContain(`: ${totalKey} keys,`);
});
