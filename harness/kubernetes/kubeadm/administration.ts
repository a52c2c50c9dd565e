/** The procedures for doctor, the console, `kubeadm certs renew` and `kubeadm reset`. */

import assert from "node:assert/strict";
import { type Cluster, page } from "./cluster.js";
import type { Machine } from "./machine.js";
import { waitFor } from "./wait.js";

export async function useDoctor(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  await cluster.step("doctor finds nothing", cluster.members, () => expectHealthy(cluster.machines[0]));
}

/** A test machine's disk may really be slow. */
export async function expectHealthy(machine: Machine): Promise<void> {
  const { output } = await machine.attempt(page.block("in_image etcdctl doctor\n"));
  for (const check of ["quorum", "versions", "certificates"])
    assert.match(output, new RegExp(`^\\[ok\\] +${check}:`, "m"));
  assert.doesNotMatch(output, /^\[(warning|critical)\] +(?!disk| )/m);
}

export async function useConsole(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const [machine] = cluster.machines;
  const get = (words: string): Promise<string> =>
    machine.run(
      `curl --silent --show-error --fail "$(grep -oE 'http://127.0.0.1:2378/[0-9a-f]{48}' console.log)"${words}`,
    );
  await cluster.step("the console shows the members and an object", cluster.members, async () => {
    const ended = machine.attempt(
      `echo $$ >console.pid\nexec >console.log 2>&1\n${page.block("in_image etcd console")}`,
    );
    assert.match(await waitFor("console", () => get("/console/")), /<script/);
    await assert.rejects(machine.run("curl --silent --fail http://localhost:2378/console/"));
    const report = await get("/console/cluster.json");
    for (const { name } of cluster.members) assert(report.includes(`"${name}"`), report);
    const key = btoa("/registry/namespaces/default");
    assert.match(await get(`/v3/kv/range --data '{"key":"${key}"}'`), /"count":"1"/);
    // As Ctrl-C does.
    await machine.run('kill -INT $(pgrep --parent "$(cat console.pid)")');
    await ended;
    await assert.rejects(get("/console/"));
  });
}

export async function renewCertificates(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const machine = await cluster.leader();
  const presented = (port: number): Promise<string> =>
    machine.run(`cd /etc/kubernetes/pki/etcd
        openssl s_client -connect ${machine.address}:${port} -cert peer.crt -key peer.key 2>/dev/null | openssl x509 -noout -serial`);
  const [client, peer, starts] = [await presented(2379), await presented(2380), machine.logsOf("etcd").length];
  await cluster.step(`${machine.name} renews its certificates`, cluster.others(machine), () =>
    machine.run(page.block("kubeadm certs renew")),
  );
  assert.notEqual(await presented(2379), client);
  assert.notEqual(await presented(2380), peer);
  assert.equal(machine.logsOf("etcd").length, starts, "the member has restarted");
  await expectHealthy(cluster.machines[0]);
}

export async function resetLeader(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  await replace(cluster, await cluster.leader());
  await expectHealthy(cluster.machines[0]);
}

/** Resets a machine, and lets it join again. */
export async function replace(cluster: Cluster, machine: Machine): Promise<void> {
  await cluster.step(`kubeadm reset of ${machine.name}`, cluster.others(machine), () => reset(cluster, machine));
  await cluster.join(machine);
}

export async function reset(cluster: Cluster, machine: Machine): Promise<void> {
  await machine.run(page.block("kubeadm reset"));
  await (cluster.members[0] as Machine).run(page.block("kubectl delete node NODE", { NODE: machine.name }));
}
