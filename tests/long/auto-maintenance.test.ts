/** The flags for unattended clusters: `--auto-maintenance` and `--initial-root-password-file`. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../harness/ports.js";
import { autoMaintenance } from "../../packages/server/src/embed/auto-maintenance.js";

const patience = { timeout: 100_000 };
const value = "x".repeat(100_000);

function temporary() {
  const directory = mkdtempSync(join(tmpdir(), "etcd-maintenance-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function connect(etcd, credentials) {
  const client = new EtcdClient({ endpoints: etcd.clientUrls, credentials, timeoutMs: patience.timeout });
  onTestFinished(() => client.close());
  return client;
}

async function start(size, flags) {
  const directory = temporary();
  const urls = (await freePorts(size)).map((port) => `http://127.0.0.1:${port}`);
  const members = await Promise.all(
    urls.map((url, i) =>
      startEtcd({
        ...{ name: `m${i}`, dataDir: join(directory, `m${i}`), "listen-peer-urls": url },
        ...{ "initial-advertise-peer-urls": url, "initial-cluster": urls.map((each, n) => `m${n}=${each}`).join() },
        ...{ "quota-backend-bytes": 4 << 20, "backend-batch-interval": "10ms", "bcrypt-cost": 4, ...flags },
      }),
    ),
  );
  onTestFinished(async () => {
    for (const member of members) await member.close();
  });
  return members;
}

const count = ({ member }, action) => member.metrics.autoMaintenance.with(action).value;

test("history is compacted before the quota, and NOSPACE ends when keys are deleted", async () => {
  const [etcd] = await start(1, { "auto-maintenance": true });
  const { kv } = connect(etcd);
  expect(etcd.member.metrics.autoCompactionEnabled).toBe(1);
  expect(etcd.member.settings.autoCompaction).toEqual({ kind: "periodic", periodMs: 3_600_000 });
  for (let i = 0; i < 30; i++) await kv.put("one", value);
  await expect.poll(() => count(etcd, "compact"), patience).toBeGreaterThan(0);
  await expect.poll(() => etcd.member.backend.dataBytes(), patience).toBeLessThan(2_600_000);

  const fill = async () => {
    for (let i = 0; ; i++) await kv.put(`many/${i}`, value);
  };
  await expect(fill()).rejects.toThrow("database space exceeded");
  await kv.delete("many/", { prefix: true });
  await expect.poll(() => count(etcd, "disarm"), patience).toBeGreaterThan(0);
  await expect.poll(() => kv.put("one", value), patience).toBeDefined();
});

test("members that start together turn authentication on, and defragment one at a time under it", async () => {
  const file = join(temporary(), "password");
  writeFileSync(file, "secret\n");
  const members = await start(3, { "initial-root-password-file": file });
  for (const etcd of members) await expect(connect(etcd).kv.get("a")).rejects.toThrow("user name is empty");
  const { kv, lease } = connect(members[0], { username: "root", password: "secret" });
  for (let i = 0; i < 20; i++) await kv.put("one", value);
  // Values that are compacted before a member has committed them would leave no free pages there.
  for (const etcd of members) {
    await connect(etcd, { username: "root", password: "secret" }).kv.get("other");
    await etcd.member.commitBackend();
  }
  await kv.compact(21, { physical: true });

  let [running, most] = [0, 0];
  for (const { member } of members) {
    const defragment = member.defragment.bind(member);
    member.defragment = () => {
      most = Math.max(most, ++running);
      return defragment().finally(() => running--);
    };
    // Ten minutes pass in 0.6 s.
    const clock = {
      now: () => member.clock.now() * 1000,
      setTimer: (_, callback) => member.clock.setTimer(20, callback),
    };
    const maintenance = autoMaintenance({ clock, process: {} }, { autoMaintenance: true }, member);
    maintenance.start();
    onTestFinished(() => maintenance.stop());
  }
  await expect.poll(() => members.map((etcd) => count(etcd, "defragment")), patience).toEqual([1, 1, 1]);
  expect(most).toBe(1);
  for (const { member } of members) expect(member.backend.sizeBytes()).toBeLessThan(500_000);
  await expect.poll(async () => (await lease.list()).leases, patience).toEqual([]);
});

test.each([
  [undefined, "it does not exist"],
  ["\n", "must have 1 to 72 bytes"],
  ["é".repeat(37), "must have 1 to 72 bytes"],
])("the password file %j stops the start", async (content, message) => {
  const file = join(temporary(), "password");
  if (content !== undefined) writeFileSync(file, content);
  await expect(startEtcd({ memory: true, "initial-root-password-file": file })).rejects.toThrow(message);
});
