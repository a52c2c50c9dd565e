/** Data that move: to Go etcd and back, out of dead members, and into members that have lost theirs. */

import { execFileSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { foreignPrograms, repository } from "../repository.js";
import { etcdctl } from "./listening.js";
import { type Kind, Program } from "./program.js";
import type { Row } from "./row.js";

const ours = join(repository, "bin/etcdutl");
const theirs = join(foreignPrograms, "etcdutl");

function run(program: string, ...words: readonly string[]): string {
  return execFileSync(program, words, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] }).trim();
}

/** Puts keys, a lease and a user; the last put comes right before the end. */
async function fill(program: Program, count: number): Promise<void> {
  const endpoint = `--endpoints=${program.clientUrl}`;
  const lease = /lease (\w+)/.exec(await etcdctl(endpoint, "lease", "grant", "1000"))?.[1] ?? "";
  await etcdctl(endpoint, "put", "leased", "v", `--lease=${lease}`);
  await etcdctl(endpoint, "user", "add", "someone:secret");
  for (let i = 0; i < count; i++) {
    const body = JSON.stringify({ key: btoa(`k${i % 100}`), value: btoa(`${i}`) });
    await fetch(`${program.clientUrl}/v3/kv/put`, { method: "POST", body });
  }
}

/** Everything that must be the same afterwards. */
async function contents(program: Program): Promise<string> {
  const endpoint = `--endpoints=${program.clientUrl}`;
  const keys = await etcdctl(endpoint, "get", "--prefix", "", "--write-out=json");
  const { kvs, count } = JSON.parse(keys) as { kvs: unknown; count: number };
  const users = await etcdctl(endpoint, "user", "list");
  const leases = (await etcdctl(endpoint, "lease", "list")).split("\n").length - 1;
  const members = (await etcdctl(endpoint, "member", "list")).split("\n").length;
  return JSON.stringify({ count, kvs, users, leases, members });
}

/** From one kind to the other and back, killed each time; `entries` decides whether the log has been cut. */
async function thereAndBack(kind: Kind, puts: number, flags: Readonly<Record<string, string>> = {}): Promise<string> {
  const program = await Program.place(kind);
  await program.start(flags).ready();
  await fill(program, puts);
  let before = await contents(program);
  const seen: string[] = [];
  for (const next of [kind === "go" ? "ours" : "go", kind] as const) {
    await program.stop("SIGKILL");
    if (next === "go") run(ours, "convert", "--data-dir", program.dataDirectory);
    const isReady = await program.start(flags, { as: next }).ready();
    seen.push(`${next}: ${isReady && (await contents(program)) === before ? "the same" : `other ${program.reason}`}`);
    await etcdctl(`--endpoints=${program.clientUrl}`, "put", "k0", next);
    before = await contents(program);
  }
  await program.remove();
  return seen.join(", ");
}

/** What Go's member says when it is started with our directory. */
async function refusal(): Promise<string> {
  const program = await Program.place("ours");
  await program.start().ready();
  await fill(program, 3);
  await program.stop();
  const end = await program.start({}, { as: "go" }).ended(5000);
  const isReported = program.log.includes("RUN_etcdutl_convert_BEFORE_GO_ETCD");
  await program.stop("SIGKILL");
  await program.start().ready();
  const got = await etcdctl(`--endpoints=${program.clientUrl}`, "get", "k1", "--print-value-only");
  await program.remove();
  return `${end === "runs on" ? end : "ends"}, ${isReported ? "names etcdutl convert" : "says nothing"}; ours still has ${got}`;
}

/** A snapshot out of the directory of a member that was killed, looked at and restored by Go's etcdutl. */
async function deadSnapshot(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  await program.start().ready();
  await fill(program, 500);
  const before = await contents(program);
  await program.stop("SIGKILL");
  const file = join(program.directory, "saved.db");
  run(ours, "snapshot", "save", file, "--data-dir", program.dataDirectory);
  const status = JSON.parse(run(theirs, "snapshot", "status", file, "-w", "json")) as { totalKey: number };
  const seen = [`${status.totalKey} keys`];
  for (const [name, tool, as, flags] of [
    ["Go's etcdutl", theirs, "go", []],
    ["ours", ours, "ours", []],
    ["ours for Go", ours, "go", ["--for-go"]],
  ] as const) {
    rmSync(program.dataDirectory, { recursive: true });
    const { name: member = "", "initial-cluster": cluster = "" } = program.flags;
    const urls = ["--initial-cluster", cluster, "--initial-advertise-peer-urls", program.peerUrl];
    run(tool, "snapshot", "restore", file, "--data-dir", program.dataDirectory, "--name", member, ...urls, ...flags);
    await program.start({}, { as }).ready();
    seen.push(`${name}: ${(await contents(program)) === before ? "the same" : "other"}`);
    await program.stop();
  }
  await program.remove();
  return seen.join(", ");
}

/** One of three members loses its data and is started as one that joins. */
async function lostData(kind: Kind, flags: Readonly<Record<string, string>>): Promise<string> {
  const members = await Promise.all(["m1", "m2", "m3"].map((name) => Program.place(kind, name)));
  const [first, , lost] = members as [Program, Program, Program];
  const cluster = { "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",") };
  for (const member of members) member.start(cluster);
  for (const member of members) await member.ready();
  await etcdctl(`--endpoints=${first.clientUrl}`, "put", "a", "1");
  // The next leader knows nothing of what it had; one that stays would send it what it cannot use.
  const status = await fetch(`${lost.clientUrl}/v3/maintenance/status`, { method: "POST", body: "{}" });
  const { header, leader } = (await status.json()) as { header: { member_id: string }; leader: string };
  const endpoints = `--endpoints=${members.map(({ clientUrl }) => clientUrl).join(",")}`;
  if (leader !== header.member_id) await etcdctl(endpoints, "move-leader", BigInt(header.member_id).toString(16));
  await lost.stop("SIGKILL");
  rmSync(lost.dataDirectory, { recursive: true });
  lost.start({ ...cluster, "initial-cluster-state": "existing", ...flags });
  const isReady = await lost.ready();
  const isReported = lost.log.includes("remove it and add it again");
  const end = isReady ? "serves" : await lost.ended(100);
  const hasLog = existsSync(join(lost.dataDirectory, "member/wal"));
  for (const member of members) await member.remove();
  return `${end}${isReported ? ", advises to remove it and add it again" : ""}${isReady || !hasLog ? "" : ", a log is left"}`;
}

export const movingRows: readonly Row[] = [
  {
    name: "there and back: a short log",
    observe: (kind) => thereAndBack(kind, 200),
    expected: "go: the same, ours: the same",
    go: "ours: the same, go: the same",
    isSample: true,
  },
  {
    name: "there and back: a log that was cut",
    observe: (kind) => thereAndBack(kind, 1000, { "snapshot-count": "100", "snapshot-catchup-entries": "10" }),
    expected: "go: the same, ours: the same",
    go: "ours: the same, go: the same",
  },
  {
    name: "Go's member started with our data",
    observe: refusal,
    expected: "ends, names etcdutl convert; ours still has 1",
  },
  {
    name: "snapshot of a member that was killed",
    observe: deadSnapshot,
    expected: "101 keys, Go's etcdutl: the same, ours: the same, ours for Go: the same",
  },
  {
    name: "a voter without its data joins as existing",
    observe: (kind) => lostData(kind, {}),
    expected: "exit 1, advises to remove it and add it again",
    go: "serves",
  },
  {
    name: "the same with --unsafe-rejoin",
    observe: (kind) => lostData(kind, kind === "ours" ? { "unsafe-rejoin": "true" } : {}),
    expected: "serves",
  },
];
