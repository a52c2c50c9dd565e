/** What Node reports to the member's process goes to the log as JSON. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";
import { repository } from "../../harness/repository.js";

afterEach(removeAll);

/** Runs a statement inside a member that is ready, and waits for the member's end. */
async function endAfter(statement: string) {
  const { flags, directory } = await Program.place("ours");
  const preload = join(directory, "preload.cjs");
  writeFileSync(preload, `process.once("message", () => { ${statement} });`);
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(process.execPath, ["--require", preload, join(repository, "bin/etcd"), ...words], {
    stdio: ["ignore", "ignore", "pipe", "ipc"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let log = "";
  child.stderr!.setEncoding("utf8").on("data", (text) => {
    log += text;
  });
  await expect.poll(() => log).toContain("ready to serve client requests");
  child.send("now");
  const [code, signal] = await once(child, "close");
  return {
    end: code ?? signal,
    lines: log
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
  };
}

test.each([
  ['new Error("a bug")', "a bug"],
  ['"a text"', "a text"],
  ["null", "null"],
])("an uncaught %s is logged, and ends the member", async (thrown, error) => {
  const { end, lines } = await endAfter(`throw ${thrown};`);
  expect(lines).toContainEqual(expect.objectContaining({ level: "fatal", msg: "an exception was not caught", error }));
  expect(end).toBe(1);
});

test("a warning is logged, and SIGINT stops the member cleanly", async () => {
  const { end, lines } = await endAfter('process.emitWarning("careful"); process.kill(process.pid, "SIGINT");');
  expect(lines).toContainEqual(expect.objectContaining({ level: "warn", error: "careful" }));
  expect(lines).toContainEqual(expect.objectContaining({ msg: "closed etcd server" }));
  expect(end).toBe("SIGINT");
});

test("a stop that fails is logged, and ends the member with an error", async () => {
  const fault = 'require("node:net").Server.prototype.close = () => { throw new Error("a bug"); };';
  const { end, lines } = await endAfter(`${fault} process.kill(process.pid, "SIGTERM");`);
  expect(lines.at(-1)).toMatchObject({ msg: "failed to stop cleanly", error: "Error: a bug" });
  expect(end).toBe(1);
});
