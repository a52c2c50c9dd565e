/** The procedure in which two of three control planes are lost, and `etcdctl recover` runs on the third. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { delay } from "../../cluster/cluster.js";
import { expectHealthy } from "./administration.js";
import { type Cluster, page } from "./cluster.js";
import type { Machine } from "./machine.js";
import { kubectlAt } from "./restore.js";
import { deploy, expectPods } from "./workload.js";
import type { Write } from "./writer.js";

/** Nobody recovers a cluster sooner. It is longer than the liveness probes of kubeadm's pods allow. */
const outageMs = 100_000;
const namespace = "survivors";

export async function recoverQuorum(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const [survivor, ...lost] = cluster.machines;
  await deploy([survivor], namespace);
  await expectPods([survivor], namespace, 1);
  const processes = (): Promise<string> => survivor.run(`pgrep --full ' ${namespace}/|pki/etcd/peer.key'`);
  const processesBefore = await processes();

  let undone: readonly Write[] = [];
  await cluster.step("two nodes are lost, and the third recovers", [], async () => {
    const earlier = [...cluster.writer.acknowledged];
    await cluster.writer.progress([survivor]);
    await lose(cluster, survivor, lost);
    assert.match(await survivor.run(page.block("in_image etcdctl recover")), /^The cluster is recovered\./m);
    const stored = await survivor.run("in_image etcdctl get --prefix --keys-only /registry/configmaps/default/");
    undone = cluster.writer.forget(
      (write) => write.machine !== survivor && !earlier.includes(write) && !stored.includes(write.name),
    );
    assert(undone.length > 0, "the survivor has lacked no write");
    await survivor.run(page.block("ready && kubectl delete node"));
  });
  assert.equal(await processes(), processesBefore, "the member or a pod has restarted");

  const printed = await survivor.run(page.block("--print-join-command"));
  cluster.useJoinCommand(printed);
  for (const machine of lost) {
    setLink(machine, "up");
    await cluster.join(machine);
  }
  await cluster.step("the API servers, the controllers and the kubelet agree with the store", [], async () => {
    for (const machine of cluster.members) await expectForgotten(machine, undone);
    await survivor.run(`kubectl --namespace=${namespace} scale deployments --all --replicas=2`);
    await expectPods([survivor], namespace, 2);
    await survivor.run(`kubectl delete namespace ${namespace} --wait=false`);
  });
  await expectHealthy(survivor);
}

/** The lost machines first take some writes without the survivor. Their links stay down. */
async function lose(cluster: Cluster, survivor: Machine, lost: readonly Machine[]): Promise<void> {
  setLink(survivor, "down");
  await cluster.writer.progress(lost);
  for (const machine of lost) setLink(machine, "down");
  setLink(survivor, "up");
  await Promise.all([cluster.wipe(lost), delay(outageMs)]);
}

async function expectForgotten(machine: Machine, undone: readonly Write[]): Promise<void> {
  const listed = await machine.run(`${kubectlAt(machine)} get configmaps --output=name`);
  for (const { name } of undone) assert(!listed.includes(name), `${machine.name} lists ${name}, which is lost`);
  const revision = Math.max(...undone.map((write) => write.revision));
  const watch = `/api/v1/configmaps?watch=true&timeoutSeconds=30&resourceVersion=${revision}`;
  assert.match(await machine.run(`${kubectlAt(machine)} get --raw '${watch}'`), /^{"type":"ERROR".*"code":410/);
}

/** The bridge's end of a machine's link has the machine's name. */
function setLink({ name }: Machine, state: "up" | "down"): void {
  execFileSync("ip", ["link", "set", name, state]);
}
