/** Peer certificates expire while the members run. Their open connections go on working, and so must leases. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { loadCertificateIssuer } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test } from "vitest";
import { commands, delay } from "../../harness/cluster/cluster.js";
import { Member } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";

const { issueCertificate } = await loadCertificateIssuer();
/** The members start, and probe each other, within this time. */
const lifetimeMs = 15_000;
const issuer = { commonName: "root" };

async function startMembers(expiring: readonly number[], expiresAtMs: number) {
  const directory = mkdtempSync(join(tmpdir(), "etcd-expiry-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const valid = { notBeforeMs: Date.now() - 60_000, notAfterMs: Date.now() + 3_600_000, keyUsages: [], roles: [] };
  const root = issueCertificate({ ...valid, issuer, subject: issuer, hosts: [], isAuthority: true });
  const authority = write("ca.crt", root.certificate);
  const urls = (await freePorts(3)).map((port) => `https://127.0.0.1:${port}`);
  const start = async (url: string, i: number) => {
    const notAfterMs = expiring.includes(i) ? expiresAtMs : valid.notAfterMs;
    const request = { ...valid, notAfterMs, issuer, subject: { commonName: `m${i}` }, hosts: ["127.0.0.1"] };
    const { certificate, key } = issueCertificate({ ...request, isAuthority: false }, root.sign);
    const flags = [
      ...[`--listen-peer-urls=${url}`, `--initial-advertise-peer-urls=${url}`],
      `--initial-cluster=${urls.map((each, at) => `m${at}=${each}`)}`,
      ...[`--peer-cert-file=${write(`${i}.crt`, certificate)}`, `--peer-key-file=${write(`${i}.key`, key)}`],
      ...[`--peer-trusted-ca-file=${authority}`, "--peer-client-cert-auth"],
    ];
    const member = await Member.start({ name: `m${i}`, command: commands.ours, flags });
    const client = new EtcdClient({ endpoints: [member.endpoint], timeoutMs: 10_000 });
    onTestFinished(() => {
      client.close();
      return member.stop({ force: true }).then(() => member.close());
    });
    return { member, client };
  };
  return Promise.all(urls.map(start));
}

test.each([
  ["all members", [0, 1, 2]],
  ["the follower", [1]],
])("leases are served through a follower after the certificates of %s have expired", async (_name, expiring) => {
  const expiresAtMs = Date.now() + lifetimeMs;
  const members = await startMembers(expiring, expiresAtMs);
  const [leader, follower] = [members[0]!, members[1]!];
  const { header } = await leader.client.kv.get("k");
  const endpoints = members.map(({ member }) => member.endpoint).join();
  expect((await etcdctl(endpoints, ["move-leader", header.memberId.toString(16)])).exit).toBe(0);
  await delay(expiresAtMs + 1500 - Date.now());

  const { client } = follower;
  const ids = await Promise.all(Array.from({ length: 20 }, async () => (await client.lease.grant(60)).id));
  // The rounds last longer than the interval between two probes, which need the same connection.
  for (let round = 0; round < 10; round++) {
    const [renewed, looked] = await Promise.all([
      Promise.all(ids.map((id) => client.lease.keepAliveOnce(id))),
      client.lease.timeToLive(ids[0]!),
      delay(500),
    ]);
    expect([renewed.map(({ ttl }) => ttl), looked.grantedTtl]).toEqual([ids.map(() => 60), 60]);
  }
  const { out } = await etcdctl(endpoints, ["doctor"]);
  expect(out).toMatch(/certificate.*expired/);
  expect(out).not.toContain("move-leader");
});
