/** The procedures that move three control planes from Go etcd 3.6 to etcd-ts, and back. */

import assert from "node:assert/strict";
import { parse } from "yaml";
import { expectHealthy, replace } from "./administration.js";
import { type Cluster, type Configuration, page } from "./cluster.js";
import { goImage } from "./images.js";
import type { Machine } from "./machine.js";
import { waitFor } from "./wait.js";

export async function move(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "go" });
  const [first, second, third] = cluster.machines;
  await first.run(page.block("before-etcd-ts.db"));
  for (const machine of [first, second]) await toEtcdTs(cluster, machine);
  // While one member runs 3.6, the way back needs no downgrade.
  await toGo(cluster, second);
  for (const machine of [second, third]) await toEtcdTs(cluster, machine);
  const example = parse(page.block("kind: ClusterConfiguration")) as Configuration;
  await cluster.editConfiguration(({ etcd }) => Object.assign(etcd.local, example.etcd.local));
  await waitFor("cluster version 3.7", () =>
    first.run(`curl --silent http://127.0.0.1:2381/metrics | grep '^etcd_cluster_version.*"3.7"} 1'`),
  );
  await replace(cluster, third);
  assert.equal(third.imageOf("etcd"), cluster.image.name);
  await expectHealthy(first);
}

export async function moveBack(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const [first] = cluster.machines;
  await cluster.editConfiguration(({ etcd }) =>
    Object.assign(etcd.local, { imageRepository: undefined, imageTag: undefined }),
  );
  await cluster.step("the cluster goes down to version 3.6", cluster.members, async () => {
    await first.run(page.block("downgrade enable"));
    await waitFor("storage version 3.6 on all members", async () => {
      // The storage version follows the member's own.
      const lowered = (await first.run(page.block("endpoint status"))).match(/3\.7\.\d+ +[|│] +3\.6\.0/g);
      return lowered?.length === cluster.members.length;
    });
  });
  for (const machine of cluster.members) await toGo(cluster, machine);
  await waitFor("end of the downgrade", () =>
    first.withClient(async ({ maintenance }) => !(await maintenance.status()).downgradeInfo?.enabled),
  );
  await replace(cluster, first);
  assert.equal(first.imageOf("etcd"), goImage);
}

export async function toEtcdTs(cluster: Cluster, machine: Machine): Promise<void> {
  await cluster.step(`${machine.name} moves to etcd-ts`, cluster.others(machine), () =>
    machine.run(page.block("waiting for etcd-ts")),
  );
  assert.equal(machine.imageOf("etcd"), cluster.image.name);
}

export async function toGo(cluster: Cluster, machine: Machine): Promise<void> {
  await cluster.step(`${machine.name} moves back to Go etcd`, cluster.others(machine), () =>
    machine.run(page.block("etcdutl convert")),
  );
  assert.equal(machine.imageOf("etcd"), goImage);
}
