/** A replica of ours with Go etcd as its leader, and with Go's client. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { addReplica, useReplica } from "../../harness/cluster/replica.js";
import { SteadyLoad } from "../../harness/cluster/steady-load.js";
import { Member } from "../../harness/member.js";
import { foreignPrograms } from "../../harness/repository.js";

test("a replica serves every kind of call under a leader that is Go etcd", async () => {
  const cluster = await Cluster.start({ kinds: ["go"] });
  onTestFinished(() => cluster.close());
  const voter = cluster.members[0]!.client;
  const replica = await Member.start(await addReplica(voter));
  const own = new EtcdClient({ endpoints: [replica.endpoint] });
  onTestFinished(async () => {
    own.close();
    await replica.close();
  });
  await useReplica(replica, own, voter);
  expect((await replica.get("/metrics"))?.body).toContain("etcd_ts_is_replica 1");
});

const goEtcdctl = (endpoints, ...words) =>
  promisify(execFile)(join(foreignPrograms, "etcdctl"), [`--endpoints=${endpoints}`, ...words]).then(
    ({ stdout }) => stdout,
    ({ stderr }) => stderr,
  );

test("Go's client passes over a replica that is cut off, and the SDK with no other endpoint waits", async () => {
  await SteadyLoad.build();
  const cluster = await Cluster.start({ kinds: ["ours"], proxied: true, flags: ["--replica"] });
  onTestFinished(() => cluster.close());
  const voter = cluster.members[0]!;
  const replica = await cluster.add("ours", { learner: true });
  const { endpoint } = replica.process;
  await replica.client.kv.put("key", "before");

  for (const { link } of cluster.members) link!.hold({ direction: "in" }, { direction: "out" });
  await expect.poll(() => goEtcdctl(endpoint, "get", "key")).toContain("rpc not supported for learner");
  const patient = { timeoutMs: 240_000 };
  const waiting = Promise.all([replica.client.kv.put("key", "after", patient), replica.client.kv.get("key", patient)]);
  expect(await goEtcdctl(endpoint, "get", "key", "--consistency=s")).toContain("before");
  const load = new SteadyLoad(cluster.endpoints, ["-renew=false"]);
  onTestFinished(() => load.kill());
  await expect.poll(async () => (await voter.client.kv.get("key")).header.revision).toBeGreaterThan(200);
  expect(await load.stop()).toBe(true);

  for (const { link } of cluster.members) link!.hold();
  await waiting;
  expect((await voter.client.kv.get("key")).kvs[0]?.version).toBe(2);
  expect(await goEtcdctl(endpoint, "get", "key")).toContain("after");
});
