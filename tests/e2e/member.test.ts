/** One real member: what its operator meets besides requests. */

import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BufferedBackend, createNodeEnv, currentDatabase } from "@etcd-ts/server/internal";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Cluster, type ClusterMember, stateOf } from "../../harness/cluster/cluster.js";
import { freePorts } from "../../harness/ports.js";

const launcher = new URL("../../bin/etcd", import.meta.url).pathname;
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-ts-member-"));
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

async function urlFlags(): Promise<string[]> {
  const [client, peer] = await freePorts(2);
  const urls = { client: `http://127.0.0.1:${client}`, peer: `http://127.0.0.1:${peer}` };
  return [
    ...["--listen-client-urls", urls.client, "--advertise-client-urls", urls.client],
    ...["--listen-peer-urls", urls.peer, "--initial-advertise-peer-urls", urls.peer],
    ...["--initial-cluster", `default=${urls.peer}`],
  ];
}

const failToStart = async (...flags: string[]) =>
  failureOf(process.execPath, [launcher, ...(await urlFlags()), ...flags]);

/** A start that fails: its exit code, and what its last line says. */
function failureOf(program: string, words: string[]): { status: number | null; error: string; lines: number } {
  const { status, stderr } = spawnSync(program, words, {
    encoding: "utf8",
    cwd: directory,
    timeout: 60_000,
  });
  const fatal = stderr.split("\n").filter((line) => line.includes('"level":"fatal"'));
  const { error } = JSON.parse(fatal.at(-1) ?? "{}") as { error: string };
  return { status, error, lines: fatal.length };
}

async function withMember(use: (member: ClusterMember) => Promise<void>, flags: readonly string[] = []): Promise<void> {
  const cluster = await Cluster.start({ kinds: ["ours"], flags });
  try {
    await use(cluster.members[0]!);
  } finally {
    await cluster.close();
  }
}

/** The file that holds the live database. */
function databaseFile({ process: { dataDirectory } }: ClusterMember): string {
  const current = readFileSync(join(dataDirectory, "member/CURRENT"), "latin1").trim().replace(/ .*/, "");
  return join(dataDirectory, "member", current, "data.mdb");
}

test("in memory: it serves, defragments, and touches no disk", async () => {
  const flags = await urlFlags();
  const url = flags[1] as string;
  const child = spawn(process.execPath, [launcher, "--memory", ...flags], { cwd: directory, stdio: "ignore" });
  const exited = new Promise((resolve) => child.once("exit", (_code, signal) => resolve(signal)));
  try {
    const post = async (path: string, body: object): Promise<Record<string, unknown>> => {
      const response = await fetch(`${url}${path}`, { method: "POST", body: JSON.stringify(body) });
      expect(response.status).toBe(200);
      return (await response.json()) as Record<string, unknown>;
    };
    await expect.poll(async () => (await fetch(`${url}/health`)).ok).toBe(true);
    for (let i = 0; i < 60; i++) await post("/v3/kv/put", { key: btoa(`k${i % 10}`), value: btoa("v".repeat(10_000)) });
    await post("/v3/kv/compaction", { revision: 61, physical: true });
    const before = await post("/v3/maintenance/status", {});
    await post("/v3/maintenance/defragment", {});
    const after = await post("/v3/maintenance/status", {});
    expect(Number(after["dbSize"])).toBeLessThan(Number(before["dbSize"]) / 2);
    expect(await post("/v3/kv/range", { key: btoa("k"), range_end: btoa("l") })).toMatchObject({ count: "10" });
  } finally {
    child.kill("SIGTERM");
    expect(await exited).toBe("SIGTERM");
  }
  expect(readdirSync(directory)).toEqual([]);
});

test("defragmentation gives pages back while a writer and a reader go on, and nothing is lost", async () => {
  await withMember(async (member) => {
    const { process, client } = member;
    const put = (i: number) => client.kv.put(`k${i % 20}`, `${i}-${randomBytes(7500).toString("base64")}`);
    for (let first = 0; first < 400; first += 20)
      await Promise.all(Array.from({ length: 20 }, (_, i) => put(first + i)));
    const { header } = await client.kv.put("k", "");
    await client.kv.compact(header.revision, { physical: true });
    const before = { file: databaseFile(member), size: statSync(databaseFile(member)).size };
    let isDone = false;
    let acknowledged = 0;
    let reads = 0;
    const write = async (): Promise<void> => {
      while (!isDone) await client.kv.put("counter", `${++acknowledged}`);
    };
    const read = async (): Promise<void> => {
      for (; !isDone; reads++) expect(await client.kv.getText("k3")).toMatch(/^383-/);
    };
    const work = [write(), read()];
    // Two at once wait for the same one.
    await Promise.all([1, 2].map(() => client.maintenance.defragment()));
    const meanwhile = { writes: acknowledged, reads };
    isDone = true;
    await Promise.all(work);
    expect(Math.min(meanwhile.writes, meanwhile.reads)).toBeGreaterThan(0);
    expect(databaseFile(member)).not.toBe(before.file);
    expect(statSync(databaseFile(member)).size).toBeLessThan(before.size / 2);
    const state = await stateOf(member);
    await process.stop({ force: true });
    await process.boot();
    expect(await stateOf(member)).toEqual(state);
    expect(await client.kv.getText("counter")).toBe(`${acknowledged}`);
    const files = readdirSync(join(process.dataDirectory, "member"));
    expect(files.filter((name) => name.startsWith("lmdb-"))).toHaveLength(1);
  });
});

test("a quota of a few pages: once it is used up, compaction and defragmentation make room again", async () => {
  const flags = ["--quota-backend-bytes", String(13 * 4096), "--log-level", "info"];
  await withMember(async (member) => {
    const { kv, maintenance } = member.client;
    const full = /database space exceeded/;
    const fill = async (): Promise<never> => {
      for (;;) await kv.put("large", "v".repeat(4096));
    };
    await expect(fill()).rejects.toThrow(full);
    await expect(kv.put("small", "v")).rejects.toThrow(full);
    const { revision } = await stateOf(member);
    await kv.compact(revision, { physical: true });
    const log = (): string => readFileSync(member.process.logFile, "utf8");
    await expect.poll(log).toContain(`"msg":"finished scheduled compaction","compact-revision":${revision}`);
    await maintenance.defragment();
    await maintenance.alarmDisarm(member.id, "NOSPACE");
    await kv.put("small", "v");
  }, flags);
});

test("a data directory that another process uses is refused", async () => {
  await withMember(async ({ client, process: { dataDirectory } }) => {
    const failure = await failToStart("--data-dir", dataDirectory);
    const error = `data directory ${dataDirectory} is in use by another process`;
    expect(failure).toEqual({ status: 1, error, lines: 1 });
    await client.kv.put("still", "served");
  });
});

test("a data directory that others may read is warned of", async () => {
  await withMember(async ({ process }) => {
    await process.stop();
    chmodSync(process.dataDirectory, 0o755);
    await process.boot();
    const log = readFileSync(process.logFile, "utf8");
    expect(log).toContain("directory exists, but the permission of it is loose");
    expect(log).toContain('"found":"0755","recommended":"0700"');
  });
});

test("a data directory below a file is refused with its path", async () => {
  const file = join(directory, "file");
  writeFileSync(file, "");
  const below = await failToStart("--data-dir", join(file, "data"));
  expect(below).toMatchObject({ status: 1, lines: 1 });
  expect(below.error).toMatch(/file.*: ENOTDIR: not a directory$/);
});

test("a data directory that cannot be written is refused with its path", async ({ skip }) => {
  // The superuser may write everywhere, unless it gives up that capability.
  const unprivileged = process.getuid?.() === 0 ? ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-all"] : [];
  const [program, ...words] = [...unprivileged, process.execPath];
  skip(spawnSync(program, [...words, "--version"]).status !== 0, "root needs setpriv to lose its right to write");
  const closed = join(directory, "closed");
  mkdirSync(closed, { mode: 0o500 });
  const refused = failureOf(program, [...words, launcher, ...(await urlFlags()), "--data-dir", join(closed, "data")]);
  expect(refused).toMatchObject({ status: 1, lines: 1 });
  expect(refused.error).toMatch(/closed.*: EACCES: permission denied$/);
});

test.each([
  ["meta", "storageVersion", 'version "3.8.0" is not supported'],
  [
    "cluster",
    "clusterVersion",
    "invalid downgrade; server version is lower than determined cluster version (server 3.7.5, cluster 3.8.0)",
  ],
] as const)("data of a newer version is refused: %s/%s", async (bucket, key, error) => {
  await withMember(async ({ process, client }) => {
    await client.kv.put("a", "b");
    await process.stop();
    const env = createNodeEnv({ logLevel: "error" });
    const live = await currentDatabase(env.disk, join(process.dataDirectory, "member"));
    const database = await env.openDatabase(live ?? "");
    const onFailure = (failure: Error): never => {
      throw failure;
    };
    const backend = new BufferedBackend({ clock: env.clock, digest: env.digest, database, onFailure });
    backend.put(bucket, Buffer.from(key), Buffer.from("3.8.0"));
    backend.sealEntry(backend.durableIndex, 0);
    backend.requestCommit();
    await backend.close();
    expect(await failToStart("--data-dir", process.dataDirectory)).toEqual({ status: 1, error, lines: 1 });
  });
});
