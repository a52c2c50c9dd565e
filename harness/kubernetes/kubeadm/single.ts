/** The procedure that moves a single control plane from Go etcd 3.6 to etcd-ts, and back after a crash. */

import assert from "node:assert/strict";
import { type Cluster, page } from "./cluster.js";
import { goImage } from "./images.js";
import { toEtcdTs } from "./move.js";
import { waitFor } from "./wait.js";

export async function moveSingle(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 1, etcd: "go" });
  const [machine] = cluster.machines;
  await machine.run(page.block("before-etcd-ts.db"));
  await toEtcdTs(cluster, machine);
  await waitFor("cluster version 3.7", () =>
    machine.run(`curl --silent http://127.0.0.1:2381/metrics | grep '^etcd_cluster_version.*"3.7"} 1'`),
  );
  await cluster.step("the killed member moves back to Go etcd, without an API server", [], async () => {
    // The kubelet must not see the manifest again before the conversion, or it would restart the member.
    await machine.run(`
      systemctl stop kubelet
      mv /etc/kubernetes/manifests/kube-apiserver.yaml /etc/kubernetes/
      kill -KILL $(pgrep --full '^kube-apiserver|pki/etcd/peer.key')`);
    await Promise.all([
      machine.run(page.block("etcdutl convert")),
      waitFor("change of the manifest", () => machine.imageOf("etcd") !== cluster.image.name).then(() =>
        machine.run("systemctl start kubelet"),
      ),
      waitFor("Go's image in the manifest", () => machine.imageOf("etcd") === goImage).then(() =>
        machine.run("mv /etc/kubernetes/kube-apiserver.yaml /etc/kubernetes/manifests/"),
      ),
    ]);
  });
  assert.equal(machine.imageOf("etcd"), goImage);
  await toEtcdTs(cluster, machine);
}
