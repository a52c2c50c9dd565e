/** Continuous backup into a compressed or encrypted store. */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ContinuousBackup, findRestorePoint, Repository, verifyBackups } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { restoredStateOf, stateOf } from "../../../harness/backups/state.js";
import { Subject } from "../../../harness/backups/subject.js";

test("overlapping shippers, merges and encryption leave one history that restores every revision", async () => {
  const root = mkdtempSync(join(tmpdir(), "etcd-continuous-"));
  const [store, identityFile] = [join(root, "store"), join(root, "key")];
  const identity = await generateIdentity();
  writeFileSync(identityFile, identity);
  const subject = await Subject.start("ours", join(root, "data"));
  onTestFinished(() => subject.stop().then(() => rmSync(root, { recursive: true })));
  const { client } = subject;
  const failures = [];
  const open = async () => {
    const keys = { recipients: [await identityToRecipient(identity)], scratchParent: root };
    return new ContinuousBackup(client, await Repository.open(store, keys), {
      ...{ fullIntervalMs: 1e12, keptMs: 0, mergedFiles: 3, buffer: { memoryBytes: 300, diskBytes: 1e6 } },
      listener: { failed: (error) => failures.push(error) },
    });
  };
  const [first, second] = [await open(), await open()];
  const ship = (shipper) => shipper.ship().then(() => shipper.settled());
  await ship(first);
  const states = [];
  for (let i = 1; i <= 14; i++) {
    await client.lease.grant(1000, { id: BigInt(i) });
    if (i > 1) states.push(await stateOf(client));
    await client.kv.put(`k${i % 3}`, `v${i}`, { lease: BigInt(i) });
    if (i <= 9 && i !== 7) await ship(first);
    if (i >= 6 && i !== 8) await ship(second);
  }
  const names = readdirSync(store);
  await ship(second);
  expect(readdirSync(store), "an idle cluster uploads nothing").toEqual(names);
  await Promise.all([first.close(), second.close()]);
  expect([
    failures,
    names.filter((name) => !/\.gz\.age$|-recipients-|-alive$|^\.current-|-retention$|-writer$/.test(name)),
  ]).toEqual([[], []]);
  expect(names.filter((name) => name.includes("-changes-")).length).toBeLessThan(11);
  await Repository.use(store, { identityFile }, async (backups) => {
    expect(await verifyBackups(backups)).toMatchObject([{ problems: [] }]);
    for (const state of states) {
      const point = await findRestorePoint(backups, state.revision);
      expect([await restoredStateOf(point), point.approximate]).toEqual([state, []]);
    }
  });
  await expect(Repository.use(store, {}, (backups) => findRestorePoint(backups, 2))).rejects.toThrow("is encrypted");
});

test("a restore warns if only the file of the last shipment is gone", async () => {
  const root = mkdtempSync(join(tmpdir(), "etcd-continuous-"));
  const store = join(root, "store");
  const subject = await Subject.start("ours", join(root, "data"));
  onTestFinished(() => subject.stop().then(() => rmSync(root, { recursive: true })));
  const repository = await Repository.open(store, { scratchParent: root });
  const backup = new ContinuousBackup(subject.client, repository, { fullIntervalMs: 1e12, keptMs: 0 });
  await backup.ship();
  await subject.client.kv.put("key", "value");
  await backup.ship();
  await backup.close();
  expect((await findRestorePoint(store, undefined)).warnings).toEqual([]);
  for (const name of readdirSync(store)) if (name.includes("-changes-")) rmSync(join(store, name));
  expect((await findRestorePoint(store, undefined)).warnings).toEqual([
    "the newest files are missing: the backups end at revision 1, but had reached revision 2",
  ]);
});

/** A member, a store, and shippers that list the store at each shipment. */
async function openShipping() {
  const root = mkdtempSync(join(tmpdir(), "etcd-continuous-"));
  const store = join(root, "store");
  const subject = await Subject.start("ours", join(root, "data"));
  onTestFinished(() => subject.stop().then(() => rmSync(root, { recursive: true })));
  const { client } = subject;
  const [reasons, failures] = [[], []];
  const listener = { failed: (error) => failures.push(error), stored: (_, reason) => reason && reasons.push(reason) };
  const newKey = async (name) => {
    const [identity, identityFile] = [await generateIdentity(), join(root, name)];
    writeFileSync(identityFile, identity);
    return { identityFile, recipients: [await identityToRecipient(identity)] };
  };
  const open = async ({ recipients } = {}) => {
    const repository = await Repository.open(store, { recipients, scratchParent: root });
    const backup = new ContinuousBackup(client, repository, {
      fullIntervalMs: 1e12,
      keptMs: 0,
      listIntervalMs: 0,
      listener,
    });
    const ship = async () => {
      await client.kv.put("a", "1");
      await backup.ship();
      await backup.settled();
    };
    return { backup, repository, ship };
  };
  const expectRestored = async ({ identityFile } = {}) => {
    const restore = (backups) => findRestorePoint(backups, undefined).then(restoredStateOf);
    expect([await Repository.use(store, { identityFile }, restore), failures]).toEqual([await stateOf(client), []]);
  };
  return { store, client, reasons, failures, newKey, open, expectRestored };
}

test("after a change of the recipients, the new key alone restores the latest state", async () => {
  const { store, reasons, newKey, open, expectRestored } = await openShipping();
  const [first, second] = [await newKey("first"), await newKey("second")];
  for (const key of [undefined, undefined, first, first, second]) {
    const { backup, ship } = await open(key);
    await ship();
    await ship();
    await backup.close();
    await expectRestored(key);
  }
  expect(reasons).toEqual(["the first", "the recipients have changed", "the recipients have changed"]);
  const [{ problems }] = await Repository.use(store, { identityFile: second.identityFile }, verifyBackups);
  expect(problems).toEqual([expect.stringMatching(/is encrypted to another key .* and so are \d+ of the later files/)]);
});

test.each([
  ["an encrypted full backup", "-full-", { isEncrypted: true }],
  ["changes that another shipper has stored", "-changes-", { isTakenOver: true }],
])("a changed byte in %s causes a full backup", async (_, kind, { isEncrypted, isTakenOver }) => {
  const { store, reasons, newKey, open, expectRestored } = await openShipping();
  const key = isEncrypted ? await newKey("key") : undefined;
  let shipper = await open(key);
  await shipper.ship();
  await shipper.ship();
  if (isTakenOver) shipper = await shipper.backup.close().then(open);
  const path = join(
    store,
    readdirSync(store).find((name) => name.includes(kind)),
  );
  const bytes = readFileSync(path);
  bytes[bytes.length - 6] ^= 1;
  writeFileSync(path, bytes);
  await shipper.ship();
  await shipper.ship();
  await shipper.backup.close();
  expect(reasons).toEqual(["the first", expect.stringContaining(`${path} is damaged`)]);
  await expectRestored(key);
});

test("the final shipment gives up on a store that hangs, and reports it", async () => {
  const { client, failures, open } = await openShipping();
  const { backup, repository, ship } = await open();
  await ship();
  repository.store.put = (_name, _content, signal) =>
    new Promise((_, reject) => (signal.aborted ? reject(signal.reason) : signal.addEventListener("abort", reject)));
  await client.kv.put("b", "2");
  await backup.finish(50);
  expect(failures.map(({ message }) => message)).toEqual(["the last changes were not stored within 0.05 s"]);
});
