/** Follows docs/guides/patroni-and-apisix.md with two nodes of Patroni and three secured members, through their failures. */

import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { delay, until } from "../cluster/cluster.js";
import { Page } from "../kubernetes/page.js";
import type { Program } from "../operate/program.js";
import { SecuredCluster } from "../secured-cluster.js";
import { PatroniNode } from "./patroni-node.js";

const guide = new Page("docs/guides/patroni-and-apisix.md");
/** It only ends a run that hangs. */
const patienceMs = 90_000;

type Nodes = readonly [PatroniNode, PatroniNode];

/** Resolves to the names of the checks that held; rejects when one does not. */
export async function followPatroniGuide(): Promise<readonly string[]> {
  const cluster = new SecuredCluster();
  const directory = mkdtempSync(join(tmpdir(), "etcd-patroni-"));
  chmodSync(directory, 0o755);
  let nodes: Nodes | undefined;
  try {
    await cluster.start(["ours", "ours", "ours"]);
    await cluster.output(new Page("docs/operations/security.md").block("etcdctl auth enable"));
    await cluster.output(`set -e; ${guide.block("--user patroni")}`);
    const hosts = (await cluster.output("echo $ETCDCTL_ENDPOINTS")).trim().replaceAll("https://", "");
    const settings = guide.block("etcd3:", { "10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379": hosts });
    const folder = join(cluster.directory, "certs/users/patroni");
    const place = (name: string): Promise<PatroniNode> => PatroniNode.place(directory, name, folder, settings);
    nodes = [await place("first"), await place("second")];
    for (const [name, step] of Object.entries(steps)) {
      await step(cluster, nodes).catch((error: unknown) => {
        throw new Error(`${nodes?.map(({ log }) => log.slice(-1200)).join("\n")}\n${name}: ${String(error)}`);
      });
    }
    return Object.keys(steps);
  } finally {
    await Promise.allSettled(nodes?.map((node) => node.crash()) ?? []);
    await cluster.close();
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  }
}

function eventually(what: string, holds: () => Promise<boolean>): Promise<unknown> {
  return until(what, patienceMs, async () => (await holds().catch(() => false)) || undefined);
}

/** A row that is written at the primary reaches the replica. */
async function expectRoles(primary: PatroniNode, replica: PatroniNode): Promise<void> {
  await eventually(`primary ${primary.name}`, async () => (await primary.status()).role === "primary");
  await eventually(`replica ${replica.name}`, async () => (await replica.status()).replication_state === "streaming");
  await primary.sql("create table if not exists marks (at timestamp); insert into marks values (now())");
  const count = "select count(*) from marks";
  await eventually("replicated row", async () => (await replica.sql(count)) === (await primary.sql(count)));
}

function expectSetting(nodes: Nodes, value: string): Promise<unknown> {
  const values = (): Promise<string[]> => Promise.all(nodes.map((node) => node.sql("show work_mem")));
  return eventually(`work_mem of ${value}`, async () => (await values()).every((each) => each === value));
}

/** Both nodes learn of it from their watches. */
async function changeSetting(nodes: Nodes, value: string): Promise<void> {
  await nodes[0].patronictl("edit-config", "--force", `--pg=work_mem=${value}`);
  await expectSetting(nodes, value);
}

async function startMembers(cluster: SecuredCluster, members: readonly Program[]): Promise<void> {
  for (const member of members) cluster.startMember(member);
  for (const member of members) assert.ok(await member.says("ready to serve client requests"), member.log);
}

const atFirstMember = "ETCDCTL_ENDPOINTS=$(echo $ETCDCTL_ENDPOINTS | cut -d, -f1)";

/** Each goes on where the one before has ended. */
const steps: Readonly<Record<string, (cluster: SecuredCluster, nodes: Nodes) => Promise<void>>> = {
  async "a primary and a replica"(cluster, nodes) {
    const [first, second] = nodes;
    first.start();
    await eventually("primary", async () => (await first.status()).role === "primary");
    second.start();
    await expectRoles(first, second);
    await changeSetting(nodes, "5MB");
    assert.match((await cluster.run("etcdctl get /service/other/leader", "patroni")).text, /permission denied/);
    await cluster.output(`${atFirstMember} etcdctl snapshot save before-failover.db`);
  },

  async "a crash of each member"(cluster, [first, second]) {
    const before = await first.status();
    for (const member of cluster.members) {
      await member.stop("SIGKILL");
      await delay(3000);
      await startMembers(cluster, [member]);
    }
    await expectRoles(first, second);
    assert.equal((await first.status()).postmaster_start_time, before.postmaster_start_time, "the primary was demoted");
  },

  async "a failover"(_, [first, second]) {
    await first.crash();
    await eventually("promotion", async () => (await second.status()).role === "primary");
    first.start();
    await expectRoles(second, first);
  },

  async "a restore"(cluster, nodes) {
    const [first, second] = nodes;
    await changeSetting(nodes, "6MB");
    // The snapshot names this replica as the primary. The guide stops it, and here it also misses a write.
    await first.crash();
    await second.sql("create table missed ()");
    for (const member of cluster.members) {
      await member.stop("SIGKILL");
      rmSync(member.dataDirectory, { recursive: true });
    }
    for (const { name, dataDirectory } of cluster.members) {
      await cluster.output(`. certs/members/${name}/etcd.env
        etcdutl snapshot restore before-failover.db --data-dir=${dataDirectory} --name=${name} --initial-cluster=$ETCD_INITIAL_CLUSTER \\
          --initial-advertise-peer-urls=$ETCD_INITIAL_ADVERTISE_PEER_URLS --initial-cluster-token=$ETCD_INITIAL_CLUSTER_TOKEN`);
    }
    await startMembers(cluster, cluster.members);
    await eventually("primary", async () =>
      /^main\tsecond\t\S+\tLeader\trunning/m.test(await second.patronictl("list", "--format=tsv")),
    );
    first.start();
    await expectRoles(second, first);
    await first.sql("select * from missed");
    await expectSetting(nodes, "5MB");
  },

  async "a recovery"(cluster, nodes) {
    const [first, second] = nodes;
    for (const member of cluster.members.slice(1)) await member.stop("SIGKILL");
    await eventually("demotion", async () => (await second.sql("select pg_is_in_recovery()")) === "t");
    await cluster.output(`${atFirstMember} etcdctl recover --lost=m2,m3 --apply`);
    await expectRoles(second, first);
    await changeSetting(nodes, "7MB");
  },
};
