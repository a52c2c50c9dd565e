/** `etcd gateway start` in front of three members. The other cases are in tests/e2e. */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { freePort } from "../../harness/ports.js";
import { ProgramBeside } from "../../harness/programs/program-beside.js";
import { repository } from "../../harness/repository.js";

test("the gateway does not make doctor take one member's metrics for another's", async () => {
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"] });
  onTestFinished(() => cluster.close());
  await cluster.caughtUp();
  const port = await freePort();
  const args = ["gateway", "start", `--listen-addr=127.0.0.1:${port}`, `--endpoints=${cluster.endpoints}`];
  const gateway = await ProgramBeside.start(args, "ready to proxy client requests");
  onTestFinished(() => gateway.close());
  const words = [join(repository, "bin/etcdctl"), `--endpoints=127.0.0.1:${port}`, "--command-timeout=1m", "doctor"];
  const doctor = (): string => spawnSync(process.execPath, words, { encoding: "utf8" }).stdout;
  await expect.poll(doctor).not.toMatch(/no connection|^$/);
  for (let i = 0; i < 3; i++) expect(doctor()).not.toMatch(/no connection|Two processes|not respond|^$/);
});
