/** Every command that only reads works where nothing can be written. The tests need root, to mount and to change the user. */

import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Cluster, type ClusterMember } from "../../harness/cluster/cluster.js";
import { fingerprint, ourTool, runTool } from "../../harness/programs/tools.js";

const volume = mkdtempSync(`${tmpdir()}/etcd-volume-`);
const output = mkdtempSync(`${tmpdir()}/etcd-output-`);
let cluster: Cluster;
let member: ClusterMember;

function succeed(command: readonly string[]): string {
  const { status, output } = runTool(command);
  expect(status, `${command.join(" ")}: ${output}`).toBe(0);
  return output;
}

beforeAll(async () => {
  // Whatever is written stays in the log.
  cluster = await Cluster.start({ kinds: ["ours"], flags: ["--backend-batch-interval=1h"] });
  member = cluster.members[0]!;
  const { client, process } = member;
  await client.kv.put("first", "v");
  succeed([...ourTool("etcdctl"), "--endpoints", process.endpoint, "backup", `${volume}/backups`]);
  await client.kv.put("only in the log", "v");
  await process.stop({ force: true });
  for (const copy of ["data", "unlocked", "go"]) succeed(["cp", "-a", process.dataDirectory, `${volume}/${copy}`]);
  rmSync(`${volume}/unlocked/member/LOCK`);
  succeed([...ourTool("etcdutl"), "convert", "--data-dir", `${volume}/go`]);
  succeed([...ourTool("etcdutl"), "snapshot", "save", `${volume}/saved.db`, "--data-dir", `${volume}/go`]);
  succeed(["chmod", "-R", "a+rX", volume]);
  chmodSync(output, 0o777);
  await process.boot();
});

afterAll(async () => {
  await cluster.close();
  for (const directory of [volume, output]) rmSync(directory, { recursive: true });
});

const mounted = (path: string) => [
  "unshare",
  "-m",
  "sh",
  "-c",
  'mount --bind "$0" "$0" && mount -o remount,ro,bind "$0" && exec "$@"',
  path,
];

describe.runIf(process.geteuid?.() === 0).each([
  ["a read-only mount", mounted(volume)],
  ["a user without permission to write", ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]],
])("%s", (name, prefix) => {
  const utl = (...args: string[]) => succeed([...prefix, ...ourTool("etcdutl"), ...args]);
  const ctl = (...args: string[]) => succeed([...prefix, ...ourTool("etcdctl"), ...args]);
  const target = (...words: string[]) => `${output}/${[name, ...words].join(" ")}`;

  test("cannot write", () => {
    expect(runTool([...prefix, "touch", `${volume}/data/member/LOCK`]).status).toBe(1);
  });

  test.each(["data", "unlocked", "go"])("the directory %s is read, with the end of its log", (copy) => {
    const before = fingerprint(volume);
    const directory = `${volume}/${copy}`;
    const database = `${directory}/member/snap/db`;
    expect(utl("snapshot", "status", database, "-w", "json")).toContain('"totalKey":2');
    utl("snapshot", "save", target(copy, "saved"), "--data-dir", directory);
    expect(utl("hashkv", target(copy, "saved"))).toBe(utl("hashkv", database));
    utl("snapshot", "restore", database, "--skip-hash-check", "--data-dir", target(copy, "restored"));
    expect(utl("dump", "db", directory, "--bucket", "key")).toContain("only in the log");
    expect(utl("dump", "log", directory)).toContain("only in the log");
    if (copy !== "go") {
      expect(utl("verify", "--data-dir", directory)).toContain("rows match their checksums");
      expect(utl("salvage", target(copy, "salvaged"), "--data-dir", directory)).toContain(": 2 keys");
    }
    expect(fingerprint(volume)).toEqual(before);
  });

  test("snapshots and backups are read", () => {
    expect(ctl("snapshot", "status", `${volume}/data/member/snap/db`, "-w", "json")).toContain('"totalKey":2');
    ctl("snapshot", "restore", `${volume}/saved.db`, "--data-dir", target("from a snapshot"));
    ctl("backup", "list", `${volume}/backups`);
    ctl("backup", "verify", `${volume}/backups`);
    utl("snapshot", "restore", `${volume}/backups`, "--data-dir", target("from a backup"));
  });
});

test.runIf(process.geteuid?.() === 0)("a running member's directory is refused through a read-only mount too", () => {
  const { dataDirectory } = member.process;
  for (const command of [
    ["verify", "--data-dir", dataDirectory],
    ["salvage", `${output}/running`, "--data-dir", dataDirectory],
    ["snapshot", "save", `${output}/running`, "--data-dir", dataDirectory],
    ["snapshot", "status", `${dataDirectory}/member/snap/db`],
  ]) {
    const result = runTool([...mounted(dataDirectory), ...ourTool("etcdutl"), "--timeout=10ms", ...command]);
    expect(result).toEqual({ status: 1, output: expect.stringContaining("in use by another process") });
  }
});
