/**
 * The recipe for a member that has reached its quota, as etcd's maintenance guide has it and thousands have pasted it.
 * Source: etcd.io/docs op-guide/maintenance, "Space quota".
 */

import { execFile } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { ourServer } from "../../harness/checks/comparison.js";
import { Member, splitCommand } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

const fill = `
while [ 1 ]; do dd if=/dev/urandom bs=1024 count=1024  | ETCDCTL_API=3 etcdctl put key  || break; done
`;

const recipe = `
# confirm quota space is exceeded
ETCDCTL_API=3 etcdctl --write-out=table endpoint status
# confirm alarm is raised
ETCDCTL_API=3 etcdctl alarm list
# get current revision
rev=$(ETCDCTL_API=3 etcdctl --endpoints=:2379 endpoint status --write-out="json" | egrep -o '"revision":[0-9]*' | egrep -o '[0-9].*')
# compact away all old revisions
ETCDCTL_API=3 etcdctl compact $rev
# defragment away excessive space
ETCDCTL_API=3 etcdctl defrag
# disarm alarm
ETCDCTL_API=3 etcdctl alarm disarm
# test puts are allowed again
ETCDCTL_API=3 etcdctl put newkey 123
`;

let member: Member;
let programs: string;

beforeAll(async () => {
  member = await Member.start({
    name: "full",
    command: splitCommand(ourServer),
    flags: [`--quota-backend-bytes=${16 * 1024 * 1024}`],
  });
  programs = mkdtempSync(join(tmpdir(), "etcd-ts-recipe-"));
  const port = member.endpoint.replace(/^.*:/, "");
  // Port 2379 may be somebody else's: where the recipe means it, etcdctl is given the member's.
  writeFileSync(
    join(programs, "etcdctl"),
    `#!/bin/sh
case "$*" in
  *--endpoints=:2379*) shift; set -- --endpoints=:${port} "$@" ;;
  *) set -- --endpoints=127.0.0.1:${port} "$@" ;;
esac
exec ${process.execPath} ${join(repository, "bin", "etcdctl")} "$@"
`,
  );
  chmodSync(join(programs, "etcdctl"), 0o755);
});

afterAll(async () => {
  await member?.close();
  rmSync(programs, { recursive: true, force: true });
});

async function shell(script: string): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const env = { ...process.env, PATH: `${programs}:${process.env["PATH"]}` };
  return await promisify(execFile)("sh", ["-c", script], { env });
}

it("takes writes again after the recipe", async () => {
  expect((await shell(fill)).stderr).toContain("Error: etcdserver: mvcc: database space exceeded");
  const lines = (await shell(recipe)).stdout.replace(/^[┌│├└].*\n/gm, "").split("\n");
  const alarm = expect.stringMatching(/^memberID:\d+ alarm:NOSPACE$/);
  const compacted = expect.stringMatching(/^compacted revision \d+$/);
  const defragmented = expect.stringMatching(/^Finished defragmenting etcd member\[127\.0\.0\.1:\d+\]\. took /);
  expect(lines).toEqual([alarm, compacted, defragmented, alarm, "OK", ""]);
});
