/** The procedure that turns on the continuous backup, deletes a namespace, and restores the cluster to a time before that. */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { gunzipSync } from "node:zlib";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { parse } from "yaml";
import { MockS3 } from "../../backups/mock-s3.js";
import { expectHealthy } from "./administration.js";
import { type Cluster, page } from "./cluster.js";
import { balancerAddress } from "./load-balancer.js";
import type { Machine } from "./machine.js";
import { kubectlAt, restore } from "./restore.js";
import { waitFor } from "./wait.js";
import { deploy, expectPods } from "./workload.js";

export async function restoreToTime(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const s3 = await MockS3.start(balancerAddress);
  try {
    await startBackups(cluster, s3);
    await undoDeletion(cluster, s3);
    await cluster.step("the backups go on", cluster.members, () => expectBackups(cluster));
    // No other procedure could use members whose store is gone.
    await cluster.destroy();
  } finally {
    s3.close();
  }
}

async function startBackups(cluster: Cluster, s3: MockS3): Promise<void> {
  const [first] = cluster.machines;
  const identity = await generateIdentity();
  const credentials = { KEY_ID: randomUUID(), SECRET: randomUUID() };
  const store = { "s3://backups/prod": s3.url("prod") };
  const settings = parse(page.block("name: backup-url", { ...store, "age1...": await identityToRecipient(identity) }));
  await cluster.editConfiguration(({ etcd }) => Object.assign(etcd.local, settings));
  for (const machine of cluster.members) {
    await machine.run(page.block("aws_secret_access_key", credentials));
    machine.write(".bashrc", machine.read(".bashrc") + page.block("with_s3()", store));
    machine.write("key.txt", identity);
    await cluster.step(`${machine.name} gets the flags for backups`, cluster.others(machine), () =>
      machine.run(page.block("kubeadm upgrade node")),
    );
  }
  await waitFor("first backup", () => first.run(page.block("backup verify")));
  assert(s3.lastAuthorization.includes(credentials.KEY_ID), s3.lastAuthorization);
  const visible = await first.run("kubectl --namespace=kube-system get configmaps,pods --output=json");
  assert(visible.includes("--backup-url="), "no Pod shows the member's flags");
  assert(!visible.includes(credentials.SECRET), "the API shows the bucket's credentials");
}

async function undoDeletion(cluster: Cluster, s3: MockS3): Promise<void> {
  const { members, writer } = cluster;
  const [first] = cluster.machines;
  const password = randomUUID();
  for (const namespace of ["shop", "untouched"]) await deploy(members, namespace);
  await first.run(`kubectl --namespace=shop create secret generic login --from-literal=password=${password}`);
  const shop = await expectPods(members, "shop", 1);
  const untouched = await expectPods(members, "untouched", 1);
  const processes = (): Promise<string[]> => Promise.all(members.map((each) => each.run("pgrep --full ' untouched/'")));
  const processesBefore = await processes();

  // A time is exact to about a second, so a few seconds of writes separate it from what must and must not come back.
  const earlier = [...writer.acknowledged];
  await writer.progress(members);
  const time = new Date();
  await writer.progress(members);
  await cluster.step("one namespace is created, and another is deleted", members, async () => {
    await deploy(members, "later");
    await first.run("kubectl delete namespace shop");
    await expectPods(members, "later", 1);
    await expectPods(members, "shop", 0);
  });
  for (const [name, bytes] of s3.objects)
    assert(!(name.endsWith(".gz") ? gunzipSync(bytes) : bytes).includes(password), `${name} shows a Secret`);

  const undone = await restore(cluster, "the cluster is restored", (machine) => restoreMember(machine, time));
  assert(!undone.some((write) => earlier.includes(write)), "the restore has undone writes from before its time");
  await cluster.step("the kubelets and controllers agree with the restored state", members, async () => {
    const lastRevision = Math.max(...undone.map(({ revision }) => revision));
    const watch = `/api/v1/configmaps?watch=true&timeoutSeconds=30&resourceVersion=${lastRevision}`;
    for (const machine of members)
      assert.match(await machine.run(`${kubectlAt(machine)} get --raw '${watch}'`), /^{"type":"ERROR".*"code":410/);
    await expectPods(members, "later", 0);
    assert.deepEqual(await expectPods(members, "shop", 1), shop);
    assert.deepEqual(await expectPods(members, "untouched", 1), untouched);
    const secret = await first.run("kubectl --namespace=shop get secret login --output=jsonpath={.data.password}");
    assert.equal(atob(secret), password);
    await first.run("kubectl --namespace=shop scale deployments --all --replicas=2");
    await expectPods(members, "shop", 2);
    assert.deepEqual(await processes(), processesBefore, "untouched pods have restarted");
  });
}

async function restoreMember(machine: Machine, time: Date): Promise<number> {
  const script = page.block("--time ", {
    "2026-12-24T09:30:00Z": time.toISOString(),
    "--name cp1": `--name ${machine.name}`,
    "urls https://10.0.0.1": `urls https://${machine.address}`,
  });
  return restoredRevision(await machine.run(script));
}

/** A restore that names no history must get the writes of the restored cluster. */
async function expectBackups({ machines: [first], writer }: Cluster): Promise<void> {
  const latest = writer.acknowledged.at(-1)?.revision ?? assert.fail("nothing was written");
  const drill = 'rm -rf drill && with_s3 etcdutl snapshot restore "$store" --identity-file key.txt --data-dir drill';
  await waitFor(`backup of revision ${latest}`, async () => restoredRevision(await first.run(drill)) >= latest);
  await first.run(page.block("backup verify"));
  await waitFor("clean report of doctor", () => expectHealthy(first).then(() => true));
}

function restoredRevision(output: string): number {
  return Number(/^Restored revision (\d+)/m.exec(output)?.[1] ?? assert.fail(output));
}
