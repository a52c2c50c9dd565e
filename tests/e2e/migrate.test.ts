/** `etcdutl migrate` logs the lines that etcd's own tests and people's scripts wait for. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

test("migrate reports in etcd's words and format", async () => {
  const command = [process.execPath, join(repository, "bin/etcd")];
  const member = await Member.start({ name: "m", command, flags: ["--log-level=info"] });
  onTestFinished(() => member.close());
  await expect
    .poll(() => readFileSync(member.logFile, "utf8"), { timeout: 60_000 })
    .toContain("updated storage version");
  // A defragmentation writes the version from the log to the database.
  const response = await fetch(`http://${member.endpoint}/v3/maintenance/defragment`, { method: "POST", body: "{}" });
  expect(response.status).toBe(200);
  await member.stop();
  const migrate = async (...flags: string[]) => {
    const args = [join(repository, "bin/etcdutl"), "migrate", `--data-dir=${member.dataDirectory}`, ...flags];
    return (await promisify(execFile)(process.execPath, args)).stderr;
  };
  expect(await migrate("--target-version=3.7")).toContain('\tstorage version up-to-date\t{"storage-version": "3.7"}\n');
  const forced = await migrate("--target-version=3.8", "--force");
  expect(forced).toContain('\tforcefully set storage version\t{"storage-version": "3.8"}\n');
});
