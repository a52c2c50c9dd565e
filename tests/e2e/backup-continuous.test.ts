/** Continuous backup into a compressed or encrypted store. */

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ContinuousBackup, findRestorePoint, Repository, verifyBackups } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { restoredStateOf, stateOf } from "../../harness/backups/state.js";
import { Subject } from "../../harness/backups/subject.js";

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
  expect([failures, names.filter((name) => !name.endsWith(".gz.age"))]).toEqual([[], []]);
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
