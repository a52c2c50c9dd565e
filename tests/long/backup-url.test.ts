/** A cluster that backs itself up with --backup-url. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findRestorePoint, Repository, verifyBackups } from "@etcd-ts/backup";
import { startEtcd } from "@etcd-ts/server";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { restoredStateOf, stateOf } from "../../harness/backups/state.js";
import { Subject } from "../../harness/backups/subject.js";
import { Cluster, until } from "../../harness/cluster/cluster.js";
import { memberEnvironment } from "../../harness/member.js";

Object.assign(process.env, s3Environment);
Object.assign(memberEnvironment, s3Environment);

async function metricOf({ process }, name) {
  const text = await (await fetch(`http://${process.endpoint}/metrics`)).text();
  return Number(new RegExp(`^${name} (.*)$`, "m").exec(text)[1]);
}

const reaches = (member, name, value) =>
  until(`${name} >= ${value}`, 60_000, async () => (await metricOf(member, name)) >= value || undefined);

async function openStore() {
  const [s3, root] = [await MockS3.start(), mkdtempSync(join(tmpdir(), "etcd-backup-url-"))];
  onTestFinished(() => {
    s3.close();
    rmSync(root, { recursive: true });
  });
  const [identity, identityFile] = [await generateIdentity(), join(root, "key")];
  writeFileSync(identityFile, identity);
  return { s3, root, url: s3.url("prod"), identityFile, recipient: await identityToRecipient(identity) };
}

test("writes go on while the store hangs, and the next leader ships them into the same history", async () => {
  const { s3, url, identityFile, recipient } = await openStore();
  const flags = [`--backup-url=${url}`, `--backup-recipient=${recipient}`];
  const cluster = await Cluster.start({ kinds: ["ours", "ours", "ours"], flags });
  onTestFinished(() => cluster.close());
  const first = await cluster.leader();
  const others = cluster.members.filter((member) => member !== first);
  await reaches(first, "etcd_ts_backup_revision", 1);
  const states = [];
  const write = async ({ client }, id) => {
    await client.lease.grant(1000, { id });
    states.push(await stateOf(client));
    return (await client.kv.put(`k${id}`, "v", { lease: id })).header.revision;
  };
  await reaches(first, "etcd_ts_backup_revision", await write(first, 1n));
  s3.fault = () => "hang";
  await write(first, 2n);
  await write(first, 3n);
  await reaches(first, "etcd_ts_backup_lag_seconds", 1.5);
  expect(await metricOf(others[0], "etcd_ts_backup_lag_seconds")).toBe(0);
  await first.process.stop({ force: true });
  s3.heal();
  const second = await cluster.leader(others);
  await reaches(second, "etcd_ts_backup_revision", await write(second, 4n));
  expect(
    [...s3.objects.keys()].filter(
      (name) => !/\.gz\.age$|-recipients-|-retention$|-writer$|-alive$|\.current-/.test(name),
    ),
  ).toEqual([]);
  await Repository.use(url, { identityFile }, async (backups) => {
    expect(await verifyBackups(backups)).toMatchObject([{ problems: [] }]);
    for (const state of states) {
      const point = await findRestorePoint(backups, state.revision);
      expect([await restoredStateOf(point), point.approximate]).toEqual([state, []]);
    }
  });
});

test("a member starts, serves and stops while the store refuses it, and counts the failures", async () => {
  const { s3, url } = await openStore();
  // A founder waits until it has seen that the store is empty.
  let requests = 0;
  s3.fault = () => (requests++ === 0 ? undefined : "denied");
  const cluster = await Cluster.start({ kinds: ["ours"], flags: [`--backup-url=${url}`] });
  onTestFinished(() => cluster.close());
  const [member] = cluster.members;
  await member.client.kv.put("a", "1");
  await reaches(member, "etcd_ts_backup_failures_total", 1);
  s3.heal();
  await reaches(member, "etcd_ts_backup_revision", 2);
  await member.process.stop();
  expect(await member.process.ended()).toContain("cannot list s3://bucket/prod: AccessDenied");
});

test("a member that is stopped ships its last write", async () => {
  const { root } = await openStore();
  const store = join(root, "store");
  const subject = await Subject.start("ours", join(root, "data"), { "backup-url": store });
  onTestFinished(() => subject.stop());
  await reaches({ process: { endpoint: new URL(subject.endpoint).host } }, "etcd_ts_backup_revision", 1);
  await subject.client.lease.grant(1000, { id: 1n });
  await subject.client.kv.put("last", "write", { lease: 1n });
  const state = await stateOf(subject.client);
  await subject.stop();
  const restored = await Repository.use(store, {}, (backups) =>
    findRestorePoint(backups, undefined).then(restoredStateOf),
  );
  expect(restored).toEqual(state);
});

test.each([
  [{ "backup-url": "ftp://127.0.0.1/a" }, "cannot use --backup-url: a backup URL is"],
  [{ "backup-url": "unused", "backup-recipient": "age1" }, "recipient 1 is not a public key"],
  [{ "abandon-history": "all", "backup-url": "unused" }, "--abandon-history takes ids"],
  [{ "backup-recipient": "age1" }, "--backup-recipient needs --backup-url"],
  [{ "backup-url": "unused", "backup-dir": "unused" }, "cannot be combined with --backup-dir"],
])("%j stops the start", async (flags, message) => {
  await expect(startEtcd(flags)).rejects.toThrow(message);
});
