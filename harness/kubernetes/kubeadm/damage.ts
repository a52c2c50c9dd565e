/** The procedures in which a member's database is damaged. A slow network makes the repair last. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { truncateSync } from "node:fs";
import { databaseFile, flipBitIn } from "../../data-files/damage.js";
import { expectHealthy } from "./administration.js";
import { type Cluster, page } from "./cluster.js";
import type { Machine } from "./machine.js";
import { whileStopped } from "./static-pod.js";
import { waitFor } from "./wait.js";

const valueBytes = 1_000_000;
const valueCount = 12;
/** The values alone then take 40 seconds. */
const slowRate = "300kbps";

/** A bit flips under the running leader. */
export async function repair(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const machine = await cluster.leader();
  const value = await fill(cluster, machine);
  const starts = machine.logsOf("etcd").length;
  await cluster.step(`${machine.name} repairs itself`, cluster.others(machine), async () => {
    await withSlowNetwork(machine, async () => {
      await waitFor("value in the file", () => flipBitIn(machine.path("/var/lib/etcd"), value));
      // This reads every row.
      await assert.rejects(machine.withClient((client) => client.maintenance.hashKv()));
      await expectQuarantine(machine);
      const report = await (cluster.others(machine)[0] as Machine).attempt(page.block("in_image etcdctl doctor\n"));
      assert.match(report.output, new RegExp(`${machine.name} .*quarantined`));
    });
    await waitForRepair(machine);
  });
  assert.equal(machine.logsOf("etcd").length, starts, "the member has restarted");
  await expectHealthy(machine);
}

/** The member starts with a truncated database, and with a startup probe of 20 seconds in place of four minutes. */
export async function repairSlowly(cluster: Cluster): Promise<void> {
  await cluster.ensure({ size: 3, etcd: "etcd-ts" });
  const machine = cluster.others(await cluster.leader())[0] as Machine;
  await fill(cluster, machine);
  const starts = machine.logsOf("etcd").length;
  await cluster.step(`the repair of ${machine.name} outlasts the startup probe`, cluster.others(machine), () =>
    withSlowNetwork(machine, async () => {
      await whileStopped(machine, () => {
        truncateSync(databaseFile(machine.path("/var/lib/etcd")), 100_000);
        return machine.run("sed --in-place 's/failureThreshold: 24$/failureThreshold: 2/' /etc/kubernetes/etcd.yaml");
      });
      await waitFor("restart by the kubelet", () => machine.logsOf("etcd").length >= starts + 2);
      const interrupted = machine.logsOf("etcd")[starts] ?? "";
      assert.match(interrupted, /receiving a copy of the database.*received signal/s);
      assert.doesNotMatch(interrupted, /repaired the database/);
      await machine.run(page.block("startupProbe"));
      await waitFor("pod with the longer probe", () => machine.logsOf("etcd").length >= starts + 3);
      await waitFor("quarantine", () => expectQuarantine(machine).then(() => true));
      await waitForRepair(machine);
    }),
  );
  await expectHealthy(machine);
}

/** Makes sure that the cluster holds values that do not compress, outside Kubernetes' keys. Returns one of them. */
async function fill(cluster: Cluster, machine: Machine): Promise<Uint8Array> {
  const value = await machine.withClient(async ({ kv }) => {
    const { count } = await kv.get("/large/", { prefix: true, countOnly: true });
    for (let i = count; i < valueCount; i++) await kv.put(`/large/${i}`, randomBytes(valueBytes));
    const last = randomBytes(valueBytes);
    await kv.put("/large/0", last);
    return last;
  });
  await cluster.writer.progress(cluster.members);
  return value;
}

/** Slows down what the machine receives. */
async function withSlowNetwork({ name }: Machine, action: () => Promise<void>): Promise<void> {
  execFileSync("tc", `qdisc add dev ${name} root tbf rate ${slowRate} burst 64k latency 100ms`.split(" "));
  try {
    await action();
  } finally {
    execFileSync("tc", ["qdisc", "delete", "dev", name, "root"]);
  }
}

/** The readiness probe must fail, and the liveness probe must not. The kubelet gives each 15 seconds. */
async function expectQuarantine(machine: Machine): Promise<void> {
  const probe = (path: string): Promise<string> =>
    machine.run(`curl --silent --max-time 15 --write-out '%{http_code}' http://127.0.0.1:2381/${path}`);
  assert.match(await probe("readyz"), /\[-\]data_corruption.*503$/s);
  assert.match(await probe("livez"), /200$/);
}

async function waitForRepair(machine: Machine): Promise<void> {
  await waitFor("repair", () => machine.logsOf("etcd").at(-1)?.includes("repaired the database"));
}
