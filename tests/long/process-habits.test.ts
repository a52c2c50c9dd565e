/** What scripts and supervisors expect of the programs because Go's behave so. */

import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Member } from "../../harness/member.js";

const bin = new URL("../../bin", import.meta.url).pathname;
let member: Member;

beforeAll(async () => {
  const flags = [
    "--log-level=info",
    "--experimental-corrupt-check-time=720h",
    "--watch-progress-notify-interval=8760h",
  ];
  member = await Member.start({ name: "m", command: [process.execPath, join(bin, "etcd")], flags });
});
afterAll(() => member?.close());

const ctl = (...args: string[]) =>
  promisify(execFile)(process.execPath, [join(bin, "etcdctl"), `--endpoints=${member.endpoint}`, ...args]);

test("user signals are ignored, long durations do not overflow, and each log line names its caller", async () => {
  process.kill(member.pid, "SIGUSR1");
  process.kill(member.pid, "SIGUSR2");
  const { stdout, stderr } = await ctl("put", "a", "1", "--command-timeout=720h", "--dial-timeout=720h");
  expect([stdout, stderr]).toEqual(["OK\n", ""]);
  const log = readFileSync(member.logFile, "utf8");
  expect(log).not.toMatch(/Debugger|inspector|TimeoutOverflow/);
  const lines = log.split("\n").slice(0, -1);
  expect(lines.filter((line) => !/^\S+\/\S+:\d+$/.test(JSON.parse(line).caller))).toEqual([]);
  expect(JSON.parse(lines[0] ?? "")).toMatchObject({
    "v2-deprecation": "write-only",
    "corrupt-check-time": "720h0m0s",
  });
});

test("etcdctl restores a snapshot and reports its status", async () => {
  const [file, directory] = [join(member.directory, "a.db"), join(member.directory, "restored")];
  await ctl("snapshot", "save", file);
  expect(JSON.parse((await ctl("snapshot", "status", file, "-w", "json")).stdout)).toMatchObject({ totalKey: 1 });
  const { stderr } = await ctl("snapshot", "restore", file, "--data-dir", directory, "--skip-hash-check");
  expect(stderr).toMatch(/^\S+\tinfo\t\S+:\d+\trestored snapshot\t\{/m);
  expect(existsSync(join(directory, "member/wal"))).toBe(true);
  await expect(ctl("snapshot", "status", `${file}.missing`)).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining("no such file"),
  });
});
