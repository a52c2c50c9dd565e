/** A supervisor may stop a member the moment that it logs that it is ready. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";
import { etcdutl } from "../../harness/programs/tools.js";
import { repository } from "../../harness/repository.js";

afterEach(removeAll);

test("a member that gets SIGTERM as it becomes ready stops cleanly", async () => {
  const { flags, dataDirectory } = await Program.place("ours");
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(process.execPath, [join(repository, "bin/etcd"), ...words]);
  onTestFinished(() => void child.kill("SIGKILL"));
  let log = "";
  // Polling the log would be too late.
  child.stderr.setEncoding("utf8").on("data", (text) => {
    log += text;
    if (!child.killed && log.includes("ready to serve client requests")) child.kill("SIGTERM");
  });
  await once(child, "close");
  expect(log).toContain("closed etcd server");
  expect(etcdutl("migrate", "--data-dir", dataDirectory, "--target-version", "3.6").status).toBe(0);
});
