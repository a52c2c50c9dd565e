/** The table of resources on real members, as the metrics, the cluster report and doctor show it. */

import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCertificateIssuer } from "@etcd-ts/server/internal";
import { expect, onTestFinished, test } from "vitest";
import { Authority } from "../../../harness/certificates/authority.js";
import { commands } from "../../../harness/cluster/cluster.js";
import { Member } from "../../../harness/member.js";
import { freePort } from "../../../harness/ports.js";
import { etcdctl } from "../../../harness/programs/etcdctl.js";

const { issueCertificate } = await loadCertificateIssuer();
async function start(...flags) {
  const member = await Member.start({ name: "m1", command: commands.ours, flags });
  onTestFinished(() => member.close());
  return member;
}

async function statesOf(member) {
  const { body } = await member.get("/metrics");
  const series = body.matchAll(/^etcd_ts_resource_state\{resource="(.*)"\} (\d)$/gm);
  return Object.fromEntries([...series].map(([, resource, state]) => [resource, Number(state)]));
}

async function doctor(endpoint, check) {
  const { checks } = JSON.parse((await etcdctl(endpoint, ["doctor", "--write-out=json"])).out);
  return checks.filter((each) => each.check === check);
}

test("a member in memory has no disk, and its metrics and its report show the same rows", async () => {
  const member = await start("--memory", "--quota-backend-bytes=1000000");
  expect(Object.keys(await statesOf(member)).join()).not.toMatch(/disk|certificate|-ca/);
  expect((await etcdctl(member.endpoint, ["put", "a"], "x".repeat(850_000))).exit).toBe(0);
  await expect.poll(() => statesOf(member)).toMatchObject({ "storage-quota": 1, "memory-quota": 0 });
  const [{ probe }] = JSON.parse((await member.get("/console/cluster.json")).body).members;
  expect(probe.view.resources.filter(({ state }) => state !== "ok")).toMatchObject([
    { resource: "storage-quota", limit: 1e6 },
  ]);
  expect(probe.view.settings).toEqual({
    "quota-backend-bytes": "1000000",
    "auth-token": "simple",
    "election-timeout": "1000",
  });
  await expect.poll(async () => (await member.get("/metrics")).body).toMatch(/^etcd_ts_uptime_seconds [1-9]/m);
});

test("an expired peer CA is critical, unless the issuer of the member's certificate stands beside it", async () => {
  const directory = mkdtempSync(join(tmpdir(), "etcd-resources-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const authority = new Authority(directory, "authority");
  const { certificate, key } = authority.sign("member");
  const expired = issueCertificate({
    ...{ subject: { commonName: "old" }, issuer: { commonName: "old" }, hosts: [], roles: [], keyUsages: [] },
    ...{ notBeforeMs: Date.UTC(2019, 0), notAfterMs: Date.UTC(2020, 0), isAuthority: true },
  }).certificate;
  const bundle = join(directory, "bundle.crt");
  writeFileSync(bundle, `${expired}\n${readFileSync(authority.certificate)}`);
  const url = `https://127.0.0.1:${await freePort()}`;
  const member = await start(
    ...[`--listen-peer-urls=${url}`, `--initial-advertise-peer-urls=${url}`, `--initial-cluster=m1=${url}`],
    ...[`--peer-cert-file=${certificate}`, `--peer-key-file=${key}`, `--peer-trusted-ca-file=${bundle}`],
  );
  expect(await statesOf(member)).toMatchObject({
    "peer-ca": 0,
    "peer-certificate": 0,
    "data-disk-bytes": expect.any(Number),
  });
  writeFileSync(bundle, expired);
  await expect.poll(() => statesOf(member)).toMatchObject({ "peer-ca": 2, "peer-certificate": 0 });
  expect(await doctor(member.endpoint, "certificates")).toMatchObject([
    { severity: "critical", message: expect.stringMatching(/^The peer CA of m1 .* expired at 2020-01-01T00:00:00Z/) },
  ]);
  copyFileSync(authority.certificate, bundle);
  await expect.poll(() => statesOf(member)).toMatchObject({ "peer-ca": 0 });
});
