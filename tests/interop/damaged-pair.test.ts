/** In a cluster of two the quorum needs the damaged member's vote, and Go etcd cannot repair it. */

import { createHash } from "node:crypto";
import { renameSync } from "node:fs";
import { afterEach, expect, test } from "vitest";
import { until } from "../../harness/cluster/cluster.js";
import { flipBitIn } from "../../harness/data-files/damage.js";
import { Program, removeAll } from "../../harness/operate/program.js";
import { ourTool, runTool } from "../../harness/programs/tools.js";

afterEach(removeAll);

const etcdctl = (...words) => runTool([...ourTool("etcdctl"), ...words]);
const value = createHash("sha512").update("victim").digest("base64");

test("a member that finds damage at its start goes on voting, and doctor's steps replace it", async () => {
  const [ours, go] = [await Program.place("ours", "m0"), await Program.place("go", "m1")];
  const flags = { "initial-cluster": `m0=${ours.peerUrl},m1=${go.peerUrl}` };
  const run = ({ clientUrl }, ...words) => etcdctl(`--endpoints=${clientUrl}`, "--command-timeout=30s", ...words);
  expect(await Promise.all([ours, go].map((member) => member.start(flags).ready()))).toEqual([true, true]);
  expect(run(ours, "put", "victim", value).status).toBe(0);
  await ours.stop();
  flipBitIn(ours.dataDirectory, Buffer.from(value));

  expect(await ours.start(flags).says("this member cannot be repaired")).toBe(true);
  expect(await ours.ended(1000)).toBe("runs on");
  expect(ours.log).toContain("etcdctl doctor");
  await until("a write", 60_000, async () => run(go, "put", "during", "x").status === 0 || undefined);

  const { checks } = JSON.parse(run(go, "doctor", "--write-out=json").output);
  const { steps } = checks.find(({ message }) => message.startsWith("m0 is quarantined"));
  const [remove, add] = steps.flatMap(({ commands }) => commands).map((command) => command.split(" ").slice(1));
  expect(steps[0].text).toContain("remove it while it still runs");
  await until("the removal", 60_000, async () => etcdctl(...remove).status === 0 || undefined);
  await ours.stop();
  renameSync(ours.dataDirectory, `${ours.dataDirectory}.aside`);
  expect(etcdctl(...add).status).toBe(0);
  expect(await ours.start({ ...flags, "initial-cluster-state": "existing" }).ready()).toBe(true);
  expect(run(ours, "get", "", "--prefix").output).toBe(`during\nx\nvictim\n${value}\n`);
}, 240_000);
