import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { instrument } from "../../scripts/unexecuted/instrument.js";

const text = `const pair = (a) => (b) => ({ a, b, unit: "µs" });
function unused() {}
const disk = { count: 0, remove(...paths) { this.count += paths.length; } };
disk.remove("a", "b");
disk.other?.remove().then();
require("node:fs").writeSync(1, JSON.stringify([pair(1)(2), disk.count]));
process.kill(process.pid, "SIGKILL");`;

test("probes change no result, and record what a process executed before it was killed", () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-probes-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const logPath = join(directory, "executed");
  const result = instrument({ path: "sample.ts", text }, { firstNumber: 10, logPath });
  const { stdout } = spawnSync(process.execPath, ["--eval", result.text], { encoding: "utf8" });
  expect(JSON.parse(stdout)).toEqual([{ a: 1, b: 2, unit: "µs" }, 2]);
  const executed = readFileSync(logPath, "utf8").split("\n");
  expect(result.probes.filter((_, i) => !executed.includes(`${10 + i}`))).toMatchObject([
    { kind: "function", line: 2, text: "function unused() {}" },
    { kind: "effect", line: 5 },
  ]);
});
