/** The only voter has wrong data that no checksum finds, and its replicas have the right ones. */

import { readdirSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { commands } from "../../harness/cluster/cluster.js";
import {
  changeValue,
  loseDatabase,
  makeFormatOne,
  rightValue,
  startWithValue,
  stopAll,
  untilLogged,
  untilMetric,
  valueAt,
  wrongValue,
} from "../../harness/data-files/data-states.js";
import { ourTool, runTool } from "../../harness/programs/tools.js";

/** The voter is stopped, and the replicas run. */
async function withWrongVoter(replicaCount, flags) {
  const cluster = await startWithValue(1, ["--max-learners=2", ...flags]);
  onTestFinished(() => cluster.close());
  for (let i = 0; i < replicaCount; i++) await cluster.add("ours", { learner: true });
  await cluster.caughtUp();
  const [voter] = cluster.members;
  await voter.process.stop();
  await changeValue(voter);
  await makeFormatOne(voter);
  return cluster;
}

const doctor = ({ process }) => runTool([...ourTool("etcdctl"), "doctor", `--endpoints=${process.endpoint}`]).output;

test("the voter serves, the replicas keep their data, and doctor's steps give the voter the replicas' version", async () => {
  const { members } = await withWrongVoter(2, ["--compact-hash-check-time=1s"]);
  const [voter, ...replicas] = members;
  await voter.process.boot();
  await voter.client.kv.compact((await voter.client.kv.put("other", "1")).header.revision);
  await untilMetric(voter, "etcd_ts_data_disputed 1");
  await voter.client.kv.put("other", "2");
  await stopAll(replicas);
  await Promise.all(replicas.map(({ process }) => process.boot([...commands.ours, "--replica"])));
  for (const replica of replicas) await untilMetric(replica, "etcd_ts_data_disputed 1");
  expect(await Promise.all(members.map(valueAt))).toEqual([wrongValue, rightValue, rightValue]);
  expect(doctor(voter)).toContain("The members' data differ");

  await voter.process.stop();
  loseDatabase(voter);
  await voter.process.boot();
  for (const member of members) await untilMetric(member, "etcd_ts_data_confirmed 1");
  await voter.client.kv.put("other", "3");
  expect(await Promise.all(members.map(valueAt))).toEqual([rightValue, rightValue, rightValue]);
});

test("a replica keeps the version that the voter's snapshot replaces, and reports it until it is removed", async () => {
  const flags = ["--snapshot-count=5", "--snapshot-catchup-entries=1", "--max-wals=1"];
  const [voter, replica] = (await withWrongVoter(1, flags)).members;
  await replica.process.stop();
  await voter.process.boot();
  for (let i = 0; i < 4; i++) await Promise.all(Array.from({ length: 100 }, () => voter.client.kv.put("filler", "x")));
  await voter.process.stop();
  await voter.process.boot();
  await replica.process.boot();
  await untilLogged(replica, "kept the database that a snapshot has replaced");
  await untilLogged(replica, "no hash has a majority");
  expect(doctor(voter)).toContain("The members' data differ");
  const directory = `${replica.process.dataDirectory}/member`;
  const kept = readdirSync(directory).filter((name) => name.endsWith(".kept"));
  expect(kept).toHaveLength(1);
  await replica.process.stop();
  rmSync(`${directory}/${kept[0]}`, { recursive: true });
  await replica.process.boot();
  await untilMetric(replica, "etcd_ts_data_confirmed 1");
});
