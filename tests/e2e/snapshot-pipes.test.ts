/** Snapshots through standard input and output, named pipes and process substitution. */

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Member } from "../../harness/member.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";
import { shell } from "../../harness/programs/shell.js";
import { repository } from "../../harness/repository.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-ts-pipes-"));
let member: Member;
let status: string;

const run = (script: string) => shell(script, { ETCDCTL_ENDPOINTS: member.endpoint, TMPDIR: directory }, directory);
const leftovers = () => readdirSync(directory).filter((name) => /^-|^etcdutl-|\.part$|^failed/.test(name));

beforeAll(async () => {
  member = await Member.start({ name: "pipes", command: [process.execPath, join(repository, "bin/etcd")] });
  // More than a pipe holds.
  await etcdctl(member.endpoint, ["put", "k"], "v".repeat(1 << 20));
  await etcdctl(member.endpoint, ["snapshot", "save", join(directory, "db")]);
  status = (await run("etcdutl snapshot status db")).out;
  expect(status).toMatch(/^\w+, 2, 1, /);
});

afterAll(async () => {
  await member?.close();
  rmSync(directory, { recursive: true });
});

test.each([
  // The prompt for the password must not get into the snapshot.
  "echo | etcdctl --user=root snapshot save - | gzip | gunzip | etcdutl snapshot status -",
  "etcdctl snapshot save /dev/stdout > redirected && etcdctl snapshot status <(cat redirected)",
  "mkfifo fifo; etcdctl snapshot save fifo & etcdutl snapshot status fifo && wait $! && test -p fifo",
  `cat db | etcdutl snapshot restore /dev/stdin --data-dir=restored --bump-revision=0 >&2 &&
    etcdutl snapshot save - --data-dir=restored | etcdctl snapshot restore - --data-dir=again --bump-revision=0 >&2 &&
    etcdutl snapshot status again/member/snap/db`,
])("%s", async (script) => {
  const { exit, out, error } = await run(script);
  // The hash and the size also cover the list of members.
  expect([exit, out.split(", ").slice(1, 3)], error).toEqual([0, ["2", "1"]]);
  if (!script.includes("restore")) expect(out).toBe(status);
  expect(leftovers()).toEqual([]);
});

test.each([
  ["etcdctl snapshot save - | head -c 1 >/dev/null", 5, "write standard output: broken pipe"],
  ["head -c 65536 db | etcdutl snapshot restore - --data-dir=failed --skip-hash-check", 1, "is cut short"],
  ["head -c -5 db | etcdutl snapshot status -", 1, "is cut short"],
  ["true | etcdutl snapshot restore - --data-dir=failed", 1, "standard input is empty"],
  ["etcdutl snapshot restore <(gzip < db) --data-dir=failed", 1, "is not a snapshot"],
  ["tr v w < db | etcdutl snapshot restore - --data-dir=failed", 1, "expected sha256"],
  ["etcdutl salvage - --data-dir=failed", 128, "cannot write the snapshot to standard output"],
  // Opening this device makes a new terminal.
  ["etcdctl snapshot save - >/dev/ptmx", 128, "standard output is a terminal"],
  ["etcdutl snapshot status - </dev/ptmx", 128, "standard input is a terminal"],
])("%s fails and leaves nothing", async (script, exit, reason) => {
  expect(await run(script)).toEqual({ exit, out: "", error: expect.stringContaining(reason) });
  expect(leftovers()).toEqual([]);
});

test("a descriptor that the shell has not passed gets no snapshot", async () => {
  const { out } = await run("for fd in 3 4 5 7; do etcdctl snapshot save /dev/fd/$fd 2>&1; done");
  expect(out.match(/bad file descriptor/g)).toHaveLength(4);
});
