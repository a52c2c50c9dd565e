/** An upgrade from a release without checksums meets a wrong value and a second fault. More cases: tests/long. */

import { execSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import type { Cluster, ClusterMember } from "../../harness/cluster/cluster.js";
import {
  bootAll,
  changeValue,
  eventually,
  formatOf,
  loseDatabase,
  makeFormatOne,
  rightValue,
  startWithValue,
  stopAll,
  untilMetric,
  valueAt,
  wrongValue,
} from "../../harness/data-files/data-states.js";
import { repository } from "../../harness/repository.js";

let cluster: Cluster;

afterEach(() => cluster.close());

test("a copy of unconfirmed data does not outvote the only good member, and the operator's steps end the dispute", async () => {
  cluster = await startWithValue(3);
  const all = cluster.members;
  const [m0, m1, m2] = all as [ClusterMember, ClusterMember, ClusterMember];
  await stopAll(all);
  for (const member of all) await makeFormatOne(member);
  await changeValue(m0);
  loseDatabase(m1);
  await bootAll([m0, m1]);
  await m1.client.kv.put("unconfirmed data", "are served");
  await m0.client.maintenance.defragment();
  await m2.process.boot();

  await untilMetric(m2, "etcd_ts_data_disputed 1");
  await eventually("the alarm", async () => (await m0.client.maintenance.alarmList()).alarms[0]?.memberId === 0n);
  expect(await Promise.all(all.map(valueAt))).toEqual([wrongValue, wrongValue, rightValue]);
  expect([m0, m2].map(formatOf)).toEqual([1, 1]);
  const words = [join(repository, "bin/etcdctl"), `--endpoints=${cluster.endpoints}`, "doctor"];
  const { stdout } = spawnSync(process.execPath, words, { encoding: "utf8" });
  expect(stdout).toMatch(/The members' data differ, as found by/);
  const [moveAside = ""] = /mv .*/.exec(stdout) ?? [];

  await stopAll([m0, m1]);
  for (const member of [m0, m1])
    execSync(moveAside, { env: { ...process.env, DATA_DIR: member.process.dataDirectory } });
  await bootAll([m0, m1]);
  await m2.client.maintenance.alarmDisarm(0n, "CORRUPT");
  for (const member of all) await untilMetric(member, "etcd_ts_data_confirmed 1");
  await untilMetric(m2, "etcd_ts_data_disputed 0");
  await eventually("the migration", () => formatOf(m2) === 2);
  expect(await Promise.all(all.map(valueAt))).toEqual([rightValue, rightValue, rightValue]);
  expect((await m0.client.kv.get("unconfirmed data")).count).toBe(1);
  await m0.client.kv.put("writes", "work again");
});
