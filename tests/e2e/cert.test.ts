/** A cluster that `etcdutl cert` has secured, through a revocation and a change of the CAs, and what doctor says of it. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { loadCertificateIssuer } from "@etcd-ts/server/internal";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { SecuredCluster } from "../../harness/secured-cluster.js";

const cluster = new SecuredCluster();
const patience = { timeout: 120_000, interval: 300 };
const file = (path) => join(cluster.directory, "certs", path);

beforeAll(async () => {
  await cluster.start(["ours", "ours", "ours"], { init: "--join" });
  await cluster.output(`etcdutl cert add certs --user shop && etcdctl user add root --no-password &&
    etcdctl user grant-role root root && etcdctl user add shop --no-password && etcdctl role add shop &&
    etcdctl role grant-permission shop readwrite shop/ --prefix && etcdctl user grant-role shop shop && etcdctl auth enable`);
}, 180_000);
afterAll(() => cluster.close());

/** The lines about certificates, without the checks that depend on the machine's speed. */
async function doctor(user = "root") {
  const { text } = await cluster.run("etcdctl doctor", user);
  return text
    .split("\n")
    .filter((line) => /certificate|authority|TLS/.test(line))
    .join("\n");
}

async function connected(cert, key) {
  const client = new EtcdClient({
    endpoints: [`https://127.0.77.1:${cluster.members[0].port}`],
    tls: { ca: readFileSync(file("users/root/ca.crt")), cert, key },
    timeoutMs: 60_000,
  });
  onTestFinished(() => client.close());
  await client.kv.get("shop/a");
  return client;
}

test("a user's certificate signs in, and a member's does not", async () => {
  await cluster.output("etcdctl put shop/a 1", "shop");
  expect((await cluster.run("etcdctl put other 1", "shop")).text).toContain("permission denied");
  const asMember =
    "ETCDCTL_CERT=certs/members/m1/server.crt ETCDCTL_KEY=certs/members/m1/server.key etcdctl get shop/a";
  expect((await cluster.run(asMember)).text).toContain("user name is empty");
});

test("doctor confirms a healthy cluster, and shows the clients only to root", { timeout: 300_000 }, async () => {
  await expect.poll(doctor, patience).toContain("succeed in all 6 directions");
  await expect.poll(doctor, patience).toMatch(/The authority "etcd client CA 1 .* is in use by "root" at/);
  await expect.poll(() => doctor("shop"), patience).toContain("Only root may see them");
});

test("doctor warns of a connected client whose certificate is about to expire", { timeout: 300_000 }, async () => {
  const { issuePortableCertificate } = await loadCertificateIssuer();
  const dayMs = 86_400_000;
  const { certificate, key } = issuePortableCertificate(
    {
      subject: { commonName: "shop" },
      notBeforeMs: Date.now() - 360 * dayMs,
      notAfterMs: Date.now() + 5 * dayMs,
      hosts: [],
      isAuthority: false,
      keyUsages: [],
      roles: ["client"],
    },
    {
      certificate: readFileSync(file("users/root/ca.crt"), "utf8"),
      key: readFileSync(file("ca/1/client-ca.key"), "utf8"),
    },
  );
  const client = await connected(certificate, key);
  await expect
    .poll(doctor, patience)
    .toMatch(/\[warn.*The client "shop" at [\d.]+ is connected with a certificate that expires at/);
  client.close();
  await expect.poll(doctor, patience).not.toContain('"shop"');
});

test("a revoked certificate is refused, and its successor is not", async () => {
  await cluster.output(
    "cp -r certs/users/shop certs/users/thief && etcdutl cert renew certs shop && etcdutl cert revoke certs shop --replaced",
  );
  const thief = await connected(...["crt", "key"].map((kind) => readFileSync(file(`users/thief/client.${kind}`))));
  cluster.copyFolders();
  await expect.poll(() => cluster.members[0].log, patience).toContain("closed connection on client endpoint");
  await expect(thief.kv.get("shop/a", { timeoutMs: 500 })).rejects.toThrow();
  expect((await cluster.run("ETCDCTL_COMMAND_TIMEOUT=2s etcdctl get shop/a", "thief")).code).not.toBe(0);
  await expect
    .poll(() => cluster.members.map(({ log }) => log).join(), patience)
    .toMatch(/certificate serial \w+ revoked/);
  await cluster.output("etcdctl get shop/a", "shop");
});

test("doctor names the peer certificate that a change of the CAs has forgotten", { timeout: 600_000 }, async () => {
  const forgotten = ["peer.crt", "peer.key"].map((name) => [name, readFileSync(file(`members/m3/${name}`))]);
  await connected(readFileSync(file("users/shop/client.crt")), readFileSync(file("users/shop/client.key")));
  for (const step of ["trust", "issue"]) {
    await cluster.output(`etcdutl cert change-ca certs ${step}`);
    cluster.copyFolders();
    await expect.poll(doctor, patience).toContain("succeed in all 6 directions");
  }
  await expect.poll(doctor, patience).toMatch(/client CA 1 .* by "shop" at [\d.]+\.\n.*client CA 2 .* by "root"/);
  await cluster.output("etcdutl cert change-ca certs retire");
  cluster.copyFolders();
  for (const [name, bytes] of forgotten) writeFileSync(join(cluster.members[2].directory, "tls", name), bytes);
  let text = "";
  await expect.poll(async () => (text = await doctor()), patience).toContain("fail in 4 of 6 directions");
  for (const name of ["m1", "m2"]) {
    expect(text).toContain(
      `the peer CA file of ${name} lacks the authority that has signed the peer certificate of m3`,
    );
  }
  expect(text).not.toMatch(/\[ok\] +certificates/);
  cluster.copyFolders();
  await expect.poll(doctor, patience).toContain("succeed in all 6 directions");
});

test("doctor names a member whose folder was not copied", { timeout: 600_000 }, async () => {
  const differ = "\\[warning\\].*the members differ in";
  for (const [command, line] of [
    ["change-ca certs trust", `${differ} the authorities that they trust: 2 .* at m1, m2; 1 .* at m3`],
    ["change-ca certs issue", "different authorities: .*CA 3 .* at m1, m2; .*CA 2 .* at m3"],
    ["change-ca certs retire", `${differ} the authorities that they trust: 1 .* at m1, m2; 2 .* at m3`],
    ["revoke certs shop", `${differ} their revocation lists: .* at m1, m2; 1 revoked .* at m3`],
  ]) {
    await cluster.output(`etcdutl cert ${command}`);
    cluster.copyFolders(cluster.members.slice(0, 2));
    await expect.poll(doctor, patience).toMatch(new RegExp(line));
    cluster.copyFolders();
    await expect.poll(doctor, patience).not.toContain("differ");
  }
});
