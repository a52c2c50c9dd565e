/** Snapshots and repairs reach a member whose peer port is behind nginx, which takes an interim response for the final one. */

import { randomBytes } from "node:crypto";
import { EtcdClient } from "@etcd-ts/client";
import { expect, onTestFinished, test } from "vitest";
import { commands } from "../../harness/cluster/cluster.js";
import { flipBitIn } from "../../harness/data-files/damage.js";
import { Member } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { startPeerNginx } from "../../harness/programs/foreign-proxies.js";

async function placeBehindNginx(name: string, directives: string) {
  const peerPort = await freePort();
  const proxy = await startPeerNginx(`127.0.0.1:${peerPort}`, directives);
  onTestFinished(() => proxy.close());
  const url = `http://${proxy.endpoint}`;
  const start = async (...flags: string[]) => {
    const member = await Member.start({
      ...{ name, peerPort, command: commands.ours, readyTimeoutMs: 30_000 },
      flags: [`--initial-advertise-peer-urls=${url}`, "--snapshot-count=10", "--snapshot-catchup-entries=5", ...flags],
    });
    const client = new EtcdClient({ endpoints: [member.endpoint], timeoutMs: 30_000, waitForReady: true });
    onTestFinished(() => {
      client.close();
      return member.close();
    });
    return { member, client };
  };
  return { url, start };
}

async function metric(member: Member, name: string): Promise<number> {
  return Number(new RegExp(`^${name}\\S* (.*)$`, "m").exec((await member.get("/metrics"))?.body ?? "")?.[1]);
}

test.each([
  ["speaks HTTP/1.0", ""],
  ["keeps connections", 'proxy_http_version 1.1; proxy_set_header Connection "";'],
  ["does not buffer requests", "proxy_http_version 1.1; proxy_request_buffering off;"],
])("a new member gets a snapshot of 20 MB, and is repaired, behind an nginx that %s", async (_name, directives) => {
  const [a, b] = [await placeBehindNginx("a", directives), await placeBehindNginx("b", directives)];
  const first = await a.start(`--initial-cluster=a=${a.url}`);
  const victim = randomBytes(64);
  await first.client.kv.put("victim", victim);
  for (let i = 0; i < 40; i++) await first.client.kv.put(`key${i}`, randomBytes(500_000));
  await first.client.cluster.memberAdd([b.url]);
  const { member, client } = await b.start(
    `--initial-cluster=a=${a.url},b=${b.url}`,
    "--initial-cluster-state=existing",
  );
  expect((await client.kv.get("key", { prefix: true, countOnly: true })).count).toBe(40);
  expect(await metric(member, "etcd_network_snapshot_receive_success")).toBe(1);

  await member.stop();
  await member.boot();
  flipBitIn(member.dataDirectory, victim);
  expect(Buffer.from((await client.kv.get("victim")).kvs[0]!.value)).toEqual(victim);
  await expect.poll(() => metric(member, "etcd_ts_repairs_total")).toBe(1);
  expect(await metric(member, "etcd_ts_repair_failures_total")).toBe(0);
});
