/** A snapshot saved over the wire, looked at, damaged, and restored into new clusters. */

import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Cluster, type ClusterMember, stateOf, until } from "../../harness/cluster/cluster.js";
import { freePort } from "../../harness/ports.js";

const etcdutl = new URL("../../bin/etcdutl", import.meta.url).pathname;

let directory: string;
let file: string;
let state: { readonly hash: number; readonly revision: number };
const clusters: Cluster[] = [];

async function saveSnapshot({ client }: ClusterMember, path: string): Promise<void> {
  const blobs: Uint8Array[] = [];
  for await (const { blob } of client.maintenance.snapshot()) blobs.push(blob);
  writeFileSync(path, Buffer.concat(blobs));
}

function run(...words: string[]): string {
  return execFileSync(etcdutl, words, { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "etcd-utl-"));
  file = join(directory, "saved.db");
  const cluster = await Cluster.start({ kinds: ["ours"] });
  clusters.push(cluster);
  const member = cluster.members[0]!;
  const { kv, lease } = member.client;
  for (let i = 0; i < 50; i++) await kv.put(`k${i % 20}`, `${i}-${"x".repeat(100 * i)}`);
  await lease.grant(1000, { id: 77n });
  await kv.put("leased", "v", { lease: 77n });
  await saveSnapshot(member, file);
  state = await stateOf(member);
});

afterAll(async () => {
  for (const cluster of clusters) await cluster.close();
  rmSync(directory, { recursive: true });
});

async function restored(name: string, ...flags: string[]): Promise<ClusterMember> {
  const peerPort = await freePort();
  const dataDirectory = join(directory, name);
  const url = `http://127.0.0.1:${peerPort}`;
  run(
    ...["snapshot", "restore", file, "--name", name, "--data-dir", dataDirectory],
    ...["--initial-cluster", `${name}=${url}`, "--initial-advertise-peer-urls", url, ...flags],
  );
  const cluster = await Cluster.startRestored({ name, kind: "ours", dataDirectory, peerPort });
  clusters.push(cluster);
  return cluster.members[0]!;
}

test("status and hashkv tell what the member had", () => {
  const { hash, revision } = state;
  expect(JSON.parse(run("snapshot", "status", file, "-w", "json"))).toMatchObject({ revision, totalKey: 21 });
  expect(JSON.parse(run("hashkv", file, "-w", "json"))).toMatchObject({ hash, hashRevision: revision });
});

test("a restored member has the same history, its lease, and another cluster", async () => {
  const member = await restored("same", "--bump-revision=0");
  const { client, process } = member;
  expect(await stateOf(member)).toEqual(state);
  const { keys } = await client.lease.timeToLive(77n, { keys: true });
  expect(keys.map((key) => Buffer.from(key).toString())).toEqual(["leased"]);
  expect((await client.cluster.memberList()).members.map(({ name }) => name)).toEqual(["same"]);
  await client.kv.put("k1", "new");
  await process.stop({ force: true });
  await process.boot();
  expect(await client.kv.getText("k1")).toBe("new");
});

test("revisions can be made to jump, with the history before compacted", async () => {
  const member = await restored("bumped", "--bump-revision", "1000", "--mark-compacted");
  const { kv } = member.client;
  const { revision } = state;
  await until("finished compaction", 30_000, async () =>
    (await stateOf(member)).revision === revision + 1000 ? true : undefined,
  );
  expect(await kv.getText("k2")).toMatch(/^42-/);
  await expect(kv.get("k2", { revision })).rejects.toThrow(/compacted/);
  await kv.put("k2", "new");
  expect((await stateOf(member)).revision).toBe(revision + 1001);
});

test("the directory of a member that was killed gives a snapshot, and becomes Go's and ours again", async () => {
  const member = await restored("dead");
  const { client, process } = member;
  const { dataDirectory } = process;
  await client.kv.put("k1", "last");
  const before = await stateOf(member);
  await process.stop({ force: true });
  const saved = join(directory, "dead.db");
  run("snapshot", "save", saved, "--data-dir", dataDirectory);
  expect(JSON.parse(run("hashkv", saved, "-w", "json"))).toMatchObject({ hash: before.hash });
  run("convert", "--data-dir", dataDirectory);
  expect(readdirSync(dataDirectory)).toEqual(["member"]);
  // Go etcd ignores the record of the restore, which the backups need if etcd-ts runs here again.
  expect(readdirSync(join(dataDirectory, "member")).sort()).toEqual(["restored-from", "snap", "wal"]);
  const again = spawnSync(etcdutl, ["convert", "--data-dir", dataDirectory], { encoding: "utf8" });
  expect(again.stderr).toContain("Go etcd may start from it as it is");
  await process.boot();
  expect(await stateOf(member)).toEqual(before);
  const running = spawnSync(etcdutl, ["convert", "--data-dir", dataDirectory], { encoding: "utf8" });
  expect(running.stderr).toContain("is in use by another process");
});

test("a damaged file is refused, and nothing is left behind", () => {
  const damaged = `${file}.damaged`;
  const bytes = readFileSync(file);
  bytes[bytes.length / 2 - 16] = (bytes[bytes.length / 2 - 16] ?? 0) ^ 1;
  writeFileSync(damaged, bytes);
  const target = join(directory, "refused");
  const words = ["snapshot", "restore", damaged, "--data-dir", target];
  const result = spawnSync(etcdutl, words, { encoding: "utf8" });
  expect(result.status).toBe(1);
  expect(result.stderr).toContain("expected sha256 [");
  writeFileSync(damaged, bytes.subarray(0, bytes.length - 32));
  expect(spawnSync(etcdutl, words, { encoding: "utf8" }).stderr).toContain("snapshot missing hash");
});

test("dump tells what a member has written, without secrets", async () => {
  const { client, process } = await restored("dumped");
  const dataDirectory = join(directory, "dumped");
  await client.kv.put("k1", "dumped");
  await client.auth.userAdd("user", "password");
  const log = run("dump", "log", dataDirectory);
  expect(log).toMatch(/^ *\d+\t *\d+\tnorm\tput:<key:"k1" value:"dumped">/m);
  expect(log).toMatch(/auth_user_add:<name:"user" options:<> hashedPassword:"<value removed>">$/m);
  await process.stop();
  expect(run("dump", "db", dataDirectory)).toMatch(/^lease {11}1$/m);
  expect(run("dump", "db", dataDirectory, "--bucket=key")).toContain('value=[key "k1" | val "dumped" |');
  expect(run("dump", "db", file, "--bucket=lease")).toBe("lease ID=000000000000004d, TTL=1000s, remaining TTL=0s\n");
});
