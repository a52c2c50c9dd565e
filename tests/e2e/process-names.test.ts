/** What `pgrep`, `pidof` and `ps` read of our programs. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startEtcd } from "@etcd-ts/server";
import { expect, test } from "vitest";
import { repository } from "../../harness/repository.js";

function shown(pid: number | undefined): string[] {
  return ["comm", "cmdline"].map((file) => readFileSync(`/proc/${pid}/${file}`, "utf8").replace(/[\0\n]+$/, ""));
}

const urls = "--listen-client-urls=http://127.0.0.1:0 --advertise-client-urls=http://127.0.0.1:0";
const member = `--memory ${urls} --listen-peer-urls=http://127.0.0.1:0`;

test.each([
  [`etcd ${member}`, `etcd ${member}`],
  ["etcd-ts gateway start --listen-addr=127.0.0.1:0", "etcd gateway start --listen-addr=127.0.0.1:0"],
  ["etcd-ts ctl --user root get k", "etcdctl --user root get k"],
  ["etcdutl snapshot status -", "etcdutl snapshot status -"],
])("%s", async (typed, expected) => {
  const [launcher, ...words] = typed.split(" ");
  const child = spawn(process.execPath, [join(repository, "bin", launcher), ...words]);
  const exited = once(child, "exit");
  try {
    await expect.poll(() => shown(child.pid)).toEqual([expected.split(" ")[0], expected]);
  } finally {
    child.kill("SIGKILL");
    await exited;
  }
});

test("a program that embeds a member keeps its name", async () => {
  const before = shown(process.pid);
  await (await startEtcd({ memory: true })).close();
  expect(shown(process.pid)).toEqual(before);
  expect(before[0]).not.toBe("etcd");
});
