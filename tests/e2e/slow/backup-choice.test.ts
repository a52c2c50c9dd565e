/** Which history a restore takes from a store that release 1.0.0 also writes to, and from a copy of a store. */

import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findRestorePoint, listBackups, Repository, takeBackup } from "@etcd-ts/backup";
import { expect, test } from "vitest";
import { stateOf } from "../../../harness/backups/state.js";
import {
  backUp,
  key,
  put,
  read,
  restored,
  root,
  store,
  subject,
  useStoreFixture,
} from "../../../harness/backups/store-fixture.js";
import { runTool } from "../../../harness/backups/subject.js";

useStoreFixture();

/** Like release 1.0.0 in an encrypted store, it writes a history of its own and none of the hidden objects. */
async function backUpAsOldRelease() {
  const own = join(root, "old");
  const { history } = await Repository.use(own, { recipients: key.recipients }, (backups) =>
    takeBackup(subject.client, backups, { fullIntervalMs: 1e12, keptMs: 0 }),
  );
  for (const name of readdirSync(own)) if (!name.startsWith(".")) cpSync(join(own, name), join(store, name));
  return history;
}

test("a restore refuses and verify warns when a history that was set aside has the latest writes", async () => {
  const verify = () => runTool("etcdctl", "backup", "verify", store, "--identity-file", key.identityFile);
  await put("a").then(() => backUp());
  const history = await backUpAsOldRelease();
  writeFileSync(join(store, `.${history}-aside`), "");
  expect(await restored()).toEqual(await stateOf(subject.client));

  await put("latest").then(backUpAsOldRelease);
  await expect(restored()).rejects.toThrow(new RegExp(`${history} has gained later revisions.*set-current`));
  expect((await verify()).stderr).toMatch(/^Warning: a restore .* would refuse: .*set-current/);

  await runTool("etcdctl", "backup", "set-current", store, history);
  expect(await restored()).toEqual(await stateOf(subject.client));
  expect((await verify()).stderr).toBe("");
});

test("a copy that has missed the overwrites does not date a history's life before its last file", async () => {
  const copy = join(root, "copy");
  const backUpAndCopy = () => backUp().then(() => cpSync(store, copy, { recursive: true, force: false }));
  await put("a").then(backUpAndCopy);
  await put("b").then(backUpAndCopy);
  const [{ aliveAt, ranges }] = await Repository.use(copy, {}, listBackups);
  expect(aliveAt).toEqual(ranges.at(-1).lastTime);
});

test("verify fails, and a restore warns, when the newest files are gone", async () => {
  const verify = async () =>
    (await runTool("etcdctl", "backup", "verify", store, "--identity-file", key.identityFile)).stdout;
  await put("a").then(() => backUp());
  const older = readdirSync(store);
  await put("b").then(() => backUp());
  expect(await verify()).not.toContain("not backed up yet");
  for (const name of readdirSync(store)) if (!name.startsWith(".") && !older.includes(name)) rmSync(join(store, name));
  const { revision } = (await subject.client.kv.get("b")).header;
  const problem = `the newest files are missing: the backups end at revision ${revision - 1}, but had reached revision ${revision}`;
  await expect(verify()).rejects.toMatchObject({ code: 1, stdout: expect.stringContaining(`Problem: ${problem}`) });
  expect((await read((backups) => findRestorePoint(backups, undefined))).warnings).toEqual([problem]);

  // A copy of a continuous backup may lag this much, but whoever restores it still loses that revision.
  const sign = join(
    store,
    readdirSync(store).find((name) => /^\..*alive/.test(name)),
  );
  writeFileSync(sign, JSON.stringify({ ...JSON.parse(readFileSync(sign, "utf8")), isRepeated: true }));
  expect(await verify()).toContain(`Warning: ${problem}`);
  expect((await read((backups) => findRestorePoint(backups, undefined))).warnings).toEqual([problem]);
  await backUp();
  expect(await verify()).not.toContain("Problem");
});
