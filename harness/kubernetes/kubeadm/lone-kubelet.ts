/** The procedures that need only containerd and one kubelet, without an API server. */

import assert from "node:assert/strict";
import { parse, stringify } from "yaml";
import { imageNames } from "../../packaging/image-names.js";
import { guestKubelet } from "../node/runtime.js";
import { type Cluster, type Configuration, page } from "./cluster.js";
import { archiveOf, goImage, pauseImage } from "./images.js";
import type { Machine } from "./machine.js";
import { waitFor } from "./wait.js";

/** With these settings every disk is too full, so the kubelet deletes each image that it may. */
const shortOfSpace = {
  imageGCHighThresholdPercent: 1,
  imageGCLowThresholdPercent: 0,
  imageMinimumGCAge: "1ms",
  evictionHard: { "imagefs.available": "99.99%" },
};

export async function collectImages(cluster: Cluster): Promise<void> {
  const machine = await emptyMachine(cluster);
  const has = async (image: string): Promise<boolean> =>
    (await machine.run("ctr --namespace k8s.io images list --quiet")).split("\n").includes(image);
  const collectUntilDeleted = (image: string): Promise<void> =>
    withKubelet(machine, shortOfSpace, () => waitFor(`deletion of ${image}`, async () => !(await has(image))));
  try {
    // The kubelet deletes images one by one, so a second collection shows that the first has ended.
    for (let round = 0; round < 2; round++) {
      machine.forgetImports();
      await machine.load(archiveOf(goImage));
      await collectUntilDeleted(goImage);
    }
    assert.match(await machine.run("mkdir --parents $pki /var/lib/etcd && in_image etcd --version"), /etcd-ts Version/);
    await machine.run(
      page.block("pinned=pinned", { "pinned=pinned": "pinned=no", "ctr --namespace k8s.io images import": ":" }),
    );
    await collectUntilDeleted(cluster.image.name);
  } finally {
    machine.forgetImports();
  }
}

/** Runs kubeadm's pod of a later release, uses `in_image` on it, and returns it to this release. */
export async function useLoneMember(cluster: Cluster): Promise<void> {
  const machine = await emptyMachine(cluster);
  const laterRelease = imageNames("99.0.0").kubeadm;
  const configuration = parse(page.block("kind: ClusterConfiguration")) as Configuration;
  configuration.etcd.local["imageTag"] = laterRelease.split(":")[1];
  machine.write("kubeadm.yaml", stringify(configuration));
  machine.write(".bashrc", page.block("in_image()", { " https://127.0.0.1:6443": "" }));
  await machine.run(`
    ctr --namespace k8s.io images tag --force ${cluster.image.name} ${laterRelease}
    for phase in "certs all" "etcd local"; do kubeadm init phase $phase --config kubeadm.yaml; done`);
  await withKubelet(machine, { staticPodPath: "/etc/kubernetes/manifests" }, async () => {
    await machine.run("ready && in_image etcdctl put kept yes");
    await saveSnapshots(machine);
    await hangUpConsole(machine);
    await machine.run(page.block("waiting for the later release"));
    assert.equal(machine.imageOf("etcd"), cluster.image.name);
    assert.equal(await machine.run("in_image etcdctl get kept --print-value-only"), "yes\n");
  });
  await cluster.destroy();
}

/** A file that would not reach the node must not be reported as saved. */
async function saveSnapshots(machine: Machine): Promise<void> {
  await machine.run("in_image etcdctl snapshot save lone.db && rm lone.db");
  for (const directory of ["/run", "/dev", "/dev/shm", "/tmp", ".."]) {
    const { code, output } = await machine.attempt(`in_image etcdctl snapshot save ${directory}/lone.db`);
    assert.notEqual(code, 0, output);
    assert.match(output, /read-only file system|no such file/i);
  }
}

/** `script` gives an interactive shell a terminal, which closes when `script` is killed. */
async function hangUpConsole(machine: Machine): Promise<void> {
  const responds = async (): Promise<boolean> =>
    (await machine.attempt("curl --silent --output /dev/null http://localhost:2378/console/")).code === 0;
  machine.write("typed", page.block("in_image etcd console"));
  const ended = machine.attempt(`echo $$ >terminal.pid
    exec script --quiet --command 'bash --rcfile .bashrc -i' /dev/null < <(tail --follow --pid=$$ typed)`);
  await waitFor("console", responds);
  await machine.run('kill -KILL "$(cat terminal.pid)"');
  await waitFor("end of the console", async () => !(await responds()));
  await ended;
}

async function emptyMachine(cluster: Cluster): Promise<Machine> {
  await cluster.destroy();
  const [machine] = cluster.machines;
  await machine.load(archiveOf(pauseImage));
  await cluster.prepare(machine);
  return machine;
}

async function withKubelet(machine: Machine, settings: object, action: () => Promise<unknown>): Promise<void> {
  const standalone = { authentication: { webhook: { enabled: false } }, authorization: { mode: "AlwaysAllow" } };
  const kind = { apiVersion: "kubelet.config.k8s.io/v1beta1", kind: "KubeletConfiguration" };
  machine.write(
    "kubelet.yaml",
    stringify({ ...kind, ...guestKubelet, ...standalone, enableServer: false, ...settings }),
  );
  const ended = machine.attempt(
    `echo $$ >kubelet.pid && exec kubelet --config=kubelet.yaml >>"${machine.logDirectory}/kubelet.log" 2>&1`,
  );
  try {
    await action();
  } finally {
    await machine.attempt('kill "$(cat kubelet.pid)"');
    await ended;
  }
}
