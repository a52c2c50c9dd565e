/** Members that talk over TLS and demand each other's certificates. */

import { mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { EtcdClient } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Authority } from "../../harness/certificates/authority.js";
import { Cluster, type ClusterMember } from "../../harness/cluster/cluster.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-peer-tls-"));
const file = (name: string): string => join(directory, name);
let authority: Authority;
let cluster: Cluster;

beforeAll(async () => {
  authority = new Authority(directory, "authority");
  authority.sign("member");
  new Authority(directory, "stranger").sign("intruder");
  cluster = await Cluster.start({
    kinds: ["ours", "ours", "ours"],
    scheme: "https",
    proxied: true,
    flags: [
      ...["--peer-cert-file", file("member.crt"), "--peer-key-file", file("member.key")],
      ...["--peer-trusted-ca-file", file("authority.crt"), "--peer-client-cert-auth"],
    ],
  });
});

afterAll(async () => {
  await cluster?.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Asks a member's peer port for the member table. */
function ask(member: ClusterMember, certificate?: string): Promise<{ status: number; serial: string }> {
  return new Promise((resolve, reject) => {
    const shown =
      certificate === undefined
        ? {}
        : { cert: readFileSync(file(`${certificate}.crt`)), key: readFileSync(file(`${certificate}.key`)) };
    const ca = readFileSync(file("authority.crt"));
    const call = request(`${member.peerUrl}/members`, { agent: false, ca, ...shown }, (response) => {
      const serial = (response.socket as TLSSocket).getPeerCertificate().serialNumber;
      response.resume();
      response.on("end", () => resolve({ status: response.statusCode ?? 0, serial }));
    });
    call.on("error", reject);
    call.end();
  });
}

test("the members form a cluster", async () => {
  const [first, second, third] = cluster.members;
  await first!.client.kv.put("tls", "yes");
  for (const member of [second!, third!]) {
    expect(new TextDecoder().decode((await member.client.kv.get("tls")).kvs[0]?.value)).toBe("yes");
  }
  // Forwarded to the leader by request, not by stream.
  const follower = await cluster.follower();
  const { id } = await follower.client.lease.grant(60);
  expect((await follower.client.lease.keepAliveOnce(id)).ttl).toBe(60);
});

test("many calls at once through a follower need few connections between the members", async () => {
  const { process } = await cluster.follower();
  const client = new EtcdClient({ endpoints: [process.endpoint], timeoutMs: 120_000 });
  onTestFinished(() => client.close());
  const { id: leaderId } = await cluster.leader();
  const many = (count, call) => Promise.all(Array.from({ length: count }, (_, index) => call(index)));
  const leases = await many(500, async () => (await client.lease.grant(600)).id);
  const kinds = {
    put: [500, (index) => client.kv.put(`many/${index}`, "v", { lease: leases[index] })],
    get: [500, async (index) => expect((await client.kv.get(`many/${index}`)).count).toBe(1)],
    delete: [500, (index) => client.kv.delete(`none/${index}`)],
    renew: [500, async (index) => expect((await client.lease.keepAliveOnce(leases[index])).ttl).toBe(600)],
    "renew an unknown lease": [
      200,
      (index) => expect(client.lease.keepAliveOnce(BigInt(index + 1))).rejects.toThrow("lease not found"),
    ],
    "time to live": [
      500,
      async (index) => expect((await client.lease.timeToLive(leases[index], { keys: true })).keys).toHaveLength(1),
    ],
    "list leases": [100, () => client.lease.list()],
    "list members": [200, () => client.cluster.memberList()],
    promote: [200, () => expect(client.cluster.memberPromote(leaderId)).rejects.toThrow("can only promote a learner")],
    status: [200, () => client.maintenance.status()],
    hash: [100, () => client.maintenance.hashKv()],
    alarms: [200, () => client.maintenance.alarmList()],
    health: [100, async () => (await fetch(`http://${process.endpoint}/health`)).text()],
    revoke: [500, (index) => client.lease.revoke(leases[index])],
  };
  const accepted = () => cluster.members.reduce((sum, { link }) => sum + link.accepted, 0);
  for (const [kind, [count, call]] of Object.entries(kinds)) {
    const before = accepted();
    await many(count, call);
    expect(accepted() - before, kind).toBeLessThan(count / 4);
  }
});

test("who shows no certificate, or another authority's, is not answered", async () => {
  const member = cluster.members[0]!;
  expect((await ask(member, "member")).status).toBe(200);
  await expect(ask(member)).rejects.toThrow();
  await expect(ask(member, "intruder")).rejects.toThrow();
});

test("certificates are read again", async () => {
  const member = cluster.members[0]!;
  const { serial } = await ask(member, "member");
  authority.sign("renewed");
  for (const kind of ["key", "crt"]) renameSync(file(`renewed.${kind}`), file(`member.${kind}`));
  // Files are looked at once a second.
  let renewed = await ask(member, "member");
  while (renewed.serial === serial) renewed = await ask(member, "member");
  expect(renewed.status).toBe(200);
  // A member that starts now meets the others with the new one.
  await member.process.stop({ force: true });
  await member.process.boot();
  expect((await member.client.kv.get("tls")).count).toBe(1);
});
