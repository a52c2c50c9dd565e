/**
 * The procedure that saves and restores snapshots with Go's tools and with ours.
 *
 * Source: kubernetes/website, content/en/docs/tasks/administer-cluster/configure-upgrade-etcd.md.
 */

import assert from "node:assert/strict";
import { foreignPrograms, repository } from "../../repository.js";
import { type Cluster, page } from "./cluster.js";
import { restore } from "./restore.js";

interface Variant {
  readonly name: string;
  /** The commands that the page's `etcdctl` and `etcdutl` stand for. */
  readonly etcdctl: string;
  readonly etcdutl: string;
  /** Kubernetes also describes a restore to another directory, which the manifest then mounts. */
  readonly hostPath?: string;
}

const go = (program: string): string => `"${foreignPrograms}/${program}"`;
const ours = (program: string): string => `"${process.execPath}" "${repository}/bin/${program}"`;

const variants: readonly Variant[] = [
  { name: "Go's etcdutl 3.6", etcdctl: go("etcdctl"), etcdutl: go("etcdutl-3.6") },
  { name: "Go's etcdutl 3.7", etcdctl: go("etcdctl"), etcdutl: go("etcdutl") },
  { name: "our etcdutl", etcdctl: ours("etcdctl"), etcdutl: ours("etcdutl") },
  { name: "our etcdctl", etcdctl: ours("etcdctl"), etcdutl: ours("etcdctl"), hostPath: "/var/lib/etcd-restored" },
];

export async function restoreSnapshots(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 1, etcd: "etcd-ts" });
  for (const variant of variants) await saveAndRestore(cluster, variant);
  // No other procedure expects this peer URL and directory.
  await cluster.destroy();
}

async function saveAndRestore(cluster: Cluster, { name, etcdctl, etcdutl, hostPath }: Variant): Promise<void> {
  const [machine] = cluster.machines;
  const run = (script: string): Promise<string> =>
    machine.run(`etcdctl() { ${etcdctl} "$@"; }\netcdutl() { ${etcdutl} "$@"; }\n${script}`);
  const acknowledged = cluster.writer.acknowledged.at(-1)?.revision ?? assert.fail("nothing was written");
  const table = await run(page.block("snapshot status"));
  const revision = Number(/^[|│] +[0-9a-f]+ [|│] +(\d+) /m.exec(table)?.[1]);
  assert(revision >= acknowledged, `the snapshot lacks revision ${acknowledged}:\n${table}`);
  await cluster.writer.progress([machine]);
  await restore(cluster, `${name} restores a snapshot`, async () => {
    const directory = hostPath ?? "/var/lib/etcd";
    await run(page.block("restore snapshot.db", { "/var/lib/etcd": directory }));
    await machine.run(`sed --in-place 's|path: /var/lib/etcd$|path: ${directory}|' /etc/kubernetes/etcd.yaml`);
    return revision;
  });
  await machine.run("systemctl restart kubelet");
}
