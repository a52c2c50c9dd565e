/** The procedures for `kubeadm upgrade`. */

import assert from "node:assert/strict";
import { kubernetesVersion } from "../../clients/kubernetes.js";
import { imageNames } from "../../packaging/image-names.js";
import { expectHealthy, reset } from "./administration.js";
import { type Cluster, page } from "./cluster.js";
import { archiveOf, componentImage, controlPlaneImages, pauseImage } from "./images.js";
import type { Machine } from "./machine.js";
import { whileStopped } from "./static-pod.js";
import { waitFor } from "./wait.js";

const laterRelease = imageNames("99.0.0").kubeadm;
const brokenRelease = imageNames("98.0.0").kubeadm;
/** The cluster has no CoreDNS, and a busy machine does not finish kubeadm's trial Job within its 15 seconds. */
const ignoredChecks = "--ignore-preflight-errors=CoreDNSUnsupportedPlugins,CoreDNSMigration,CreateJob";

export async function upgrade(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const [first] = cluster.machines;
  for (const machine of cluster.members) {
    await loadControlPlane(machine);
    await waitForNodes(machine);
    await cluster.step(`${machine.name} upgrades Kubernetes`, cluster.others(machine), () =>
      machine.run(machine === first ? applyCommand() : page.block("kubeadm upgrade node")),
    );
    assert.equal(machine.imageOf("kube-apiserver"), componentImage("kube-apiserver", kubernetesVersion));
    assert.equal(machine.imageOf("etcd"), cluster.image.name);
  }
  await configure(cluster, laterRelease);
  const leader = await cluster.leader();
  await leader.run(`ctr --namespace=k8s.io images tag --force ${cluster.image.name} ${laterRelease}`);
  await cluster.step(`${leader.name} upgrades etcd-ts`, cluster.others(leader), () =>
    leader.run(page.block("kubeadm upgrade node")),
  );
  assert.equal(leader.imageOf("etcd"), laterRelease);
  await expectHealthy(first);
}

/** kubeadm refuses to upgrade while a node is NotReady, as one is for some seconds after its API server was down for long. */
function waitForNodes(machine: Machine): Promise<string> {
  return waitFor("ready nodes", () => machine.run("kubectl wait nodes --all --for=condition=Ready --timeout=10s"));
}

/** The new image has no etcd, so kubeadm puts the earlier manifest back. */
export async function failUpgrade(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const [machine] = cluster.machines;
  await loadControlPlane(machine);
  await machine.run(`ctr --namespace=k8s.io images tag --force ${pauseImage} ${brokenRelease}`);
  await configure(cluster, brokenRelease);
  await waitForNodes(machine);
  // By default, kubeadm waits five minutes for the new pod.
  const timeouts = { upgradeManifests: "1m" };
  machine.write(
    "upgrade.json",
    JSON.stringify({ apiVersion: "kubeadm.k8s.io/v1beta4", kind: "UpgradeConfiguration", timeouts }),
  );
  await cluster.step(`an upgrade of ${machine.name} fails and rolls back`, cluster.others(machine), async () => {
    const { code, output } = await machine.attempt(`${applyCommand()} --config upgrade.json`);
    assert.notEqual(code, 0, output);
    assert.match(output, /rolled the state back/);
  });
  assert.equal(machine.imageOf("etcd"), cluster.image.name);
  await configure(cluster, cluster.image.name);
}

/** Plays the rollback of the data by kubeadm 1.37, which replaces the directory `member` under the running member. */
export async function restoreCopy(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const machine = cluster.others(await cluster.leader())[0] as Machine;
  await cluster.step(
    `${machine.name} refuses a copy of its live directory, and is reset`,
    cluster.others(machine),
    async () => {
      // kubeadm too tries again if a file disappears during the copy.
      await machine.run("until rm -rf copy && cp -r /var/lib/etcd copy; do sleep 1; done");
      await cluster.writer.progress(cluster.members);
      await machine.run("rm -rf /var/lib/etcd/member && cp -r copy/member /var/lib/etcd/");
      const starts = machine.logsOf("etcd").length;
      await whileStopped(machine, () => undefined);
      // The copy lacks entries that the member has acknowledged to this leader.
      await waitFor("refusal", () => machine.logsOf("etcd").slice(starts).join().includes("replace this member"));
      await reset(cluster, machine);
    },
  );
  await cluster.join(machine);
  await expectHealthy(machine);
}

function applyCommand(): string {
  return `${page.block("kubeadm upgrade apply").trim()} ${ignoredChecks}`;
}

function configure(cluster: Cluster, image: string): Promise<void> {
  return cluster.editConfiguration(({ etcd }) => Object.assign(etcd.local, { imageTag: image.split(":")[1] }));
}

async function loadControlPlane(machine: Machine): Promise<void> {
  for (const image of controlPlaneImages(kubernetesVersion)) await machine.load(archiveOf(image));
}
