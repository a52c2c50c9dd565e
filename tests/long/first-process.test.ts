/** The programs as a container's command. The kernel sends PID 1 only the signals that it handles. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const asFirst = ["unshare", "--map-root-user", "--pid", "--kill-child", process.execPath];
let member: Member;

/** `unshare` waits for its child, which is the first process of the new namespace. */
const childOf = (pid) => Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));

beforeAll(async () => {
  member = await Member.start({ name: "first", command: [...asFirst, join(repository, "bin/etcd")] });
});

afterAll(async () => {
  await member.stop({ force: true });
  await member.close();
});

const programs = [
  ["etcd console --listen-addr=ADDRESS", "the console is ready"],
  ["etcd gateway start --listen-addr=ADDRESS", "ready to proxy client requests"],
  ["etcd grpc-proxy start --listen-addr=ADDRESS", "started gRPC proxy"],
  ["etcd-ts console --listen-addr=ADDRESS", "the console is ready"],
  ["etcdctl lock ADDRESS", "/"],
];

test.each(programs.flatMap((row) => [[...row, "SIGHUP", 129] as const, [...row, "SIGQUIT", 131] as const]))(
  "%s prints %j, and ends for %s",
  async (line, ready, signal, exitCode) => {
    const [program, ...words] = line.replace("ADDRESS", `127.0.0.1:${await freePort()}`).split(" ");
    const command = [...asFirst, join(repository, "bin", program), ...words, `--endpoints=${member.endpoint}`];
    const child = spawn(command[0], command.slice(1));
    onTestFinished(() => void child.kill("SIGKILL"));
    const ended = once(child, "exit");
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
    await expect.poll(() => output, { timeout: 60_000 }).toContain(ready);
    process.kill(childOf(child.pid), signal);
    expect(await ended).toEqual([exitCode, null]);
  },
);

test("a member keeps serving after SIGHUP", async () => {
  process.kill(childOf(member.pid), "SIGHUP");
  for (const key of ["YQ==", "Yg=="]) {
    expect(await member.post("/v3/kv/put", JSON.stringify({ key }))).toMatchObject({ status: 200 });
  }
});
