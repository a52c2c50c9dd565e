/** A replica of ours whose leader is Go etcd. */

import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { Cluster } from "../../harness/cluster/cluster.js";
import { addReplica, useReplica } from "../../harness/cluster/replica.js";
import { Member } from "../../harness/member.js";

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
