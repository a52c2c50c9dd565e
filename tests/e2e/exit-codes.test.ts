/** A program that has not done its work does not exit with 0. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { repository } from "../../harness/repository.js";

test("a command that waits only for background work, as for the lookup of a name, runs to its end", async () => {
  const program = `
    import { nodeIo, runProgram } from "@etcd-ts/cli";
    const run = () => new Promise((resolve) => setTimeout(resolve, 100).unref()).then(() => console.log("done"));
    runProgram({ root: { name: "tool", short: "", run }, execute: run }, [], nodeIo());`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program]);
  expect(stdout).toBe("done\n");
});

test("a command whose error nobody reads any more fails all the same", async () => {
  // It complains only when its input has ended, and so after the pipe was closed.
  const args = [
    join(repository, "bin/etcdctl"),
    "--endpoints=unix:///nonexistent",
    "--command-timeout=1ms",
    "put",
    "k",
  ];
  const child = spawn(process.execPath, args);
  await once(child.stderr.destroy(), "close");
  child.stdin.end();
  expect(await once(child, "exit")).toEqual([141, null]);
});
