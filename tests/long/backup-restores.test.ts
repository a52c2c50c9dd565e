/** Restores that follow each other, from one store. */

import { cpSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findRestorePoint, historiesIn, listBackups, Repository, takeBackup } from "@etcd-ts/backup";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFinished, test } from "vitest";
import { runTool, Subject } from "../../harness/backups/subject.js";
import { clockRevision } from "../../harness/clock-revision.js";
import { until } from "../../harness/cluster/cluster.js";
import { freePort } from "../../harness/ports.js";

/** Matches the revision of a jump that is made from now on. */
function jumped() {
  const lowest = clockRevision();
  return expect.toSatisfy((revision) => revision >= lowest && revision < 1e14);
}

/** A member whose key `a` has had the values 2, 3 and 4 at those revisions. `times` has the times of their backups. */
async function backedUpMember() {
  const root = mkdtempSync(join(tmpdir(), "etcd-restores-"));
  const [store, subject] = [join(root, "store"), await Subject.start("ours", join(root, "data"))];
  onTestFinished(() => subject.stop().then(() => rmSync(root, { recursive: true })));
  const backUp = () => takeBackup(subject.client, store, { fullIntervalMs: 1e12, keptMs: 0, newHistory: "allow" });
  const times = {};
  for (const value of "234") {
    await subject.client.kv.put("a", value);
    times[value] = (await backUp()).file.takenAt.toISOString();
  }
  const state = async () => {
    const { header, kvs } = await subject.client.kv.get("a");
    return [Buffer.from(kvs[0].value).toString(), header.revision];
  };
  return { root, store, subject, times, backUp, state, history: (await historiesIn(store))[0].id };
}

test("founders restore a time or a revision above all earlier restores, and refuse settings that were used before", async () => {
  const { store, subject, times, state, history } = await backedUpMember();
  const found = (flags) =>
    subject.wipe().then(() => subject.start({ "restore-from": store, "backup-url": store, ...flags }));
  const write = async (value) => {
    const { revision } = (await subject.client.kv.put("a", value)).header;
    await until("a backup", 60_000, async () =>
      (await listBackups(store)).find(
        ({ status, ranges }) => status === "current" && ranges.at(-1)?.lastRevision === revision,
      ),
    );
  };
  const first = jumped();
  await found({ "restore-time": times[3] });
  expect(await state()).toEqual(["3", first]);
  await write("second life");
  const wasRestored = `history ${history} was restored before`;
  await expect(found({ "restore-history": history })).rejects.toThrow(wasRestored);
  await expect(found({ "restore-history": history, "restore-time": times[3] })).rejects.toThrow(wasRestored);
  await expect(found({ "restore-time": times[2] })).rejects.toThrow(
    `an earlier one has the time: --restore-history=${history}`,
  );
  await expect(found({ "restore-time": "2999-01-01T00:00:00+0100" })).rejects.toThrow("is in the future");
  const second = jumped();
  await found({ "restore-history": history, "restore-revision": "2" });
  expect(await state()).toEqual(["2", second]);
});

test("founders go back to the history before a forced start only if they name its revision", async () => {
  const { store, subject, state, history } = await backedUpMember();
  await subject.stop().then(() => subject.start({ "force-new-cluster": "true", "backup-url": store }));
  await subject.client.kv.put("a", "5");
  await until("a backup", 60_000, async () => (await historiesIn(store))[1]);
  const flags = { "restore-from": store, "restore-history": history };
  const found = (more) => subject.wipe().then(() => subject.start({ ...flags, ...more }));
  await expect(found({})).rejects.toThrow(/has ended, and history \w+ has succeeded it.*add --restore-revision=4,/);
  const revision = jumped();
  await found({ "restore-revision": "4" });
  expect(await state()).toEqual(["4", revision]);
});

test("founders restore a cluster that has gone on beside its copy", async () => {
  const { root, store, subject, backUp, state, history } = await backedUpMember();
  const copy = await Subject.start("ours", join(root, "copy"), { "restore-from": store, "backup-url": store });
  await until("a backup", 60_000, async () => (await historiesIn(store))[1]).finally(() => copy.stop());
  await subject.client.kv.put("a", "5").then(backUp);
  const found = (flags) => subject.wipe().then(() => subject.start({ "restore-from": store, ...flags }));
  for (const flags of [{}, { "restore-history": history }]) {
    await found(flags);
    expect((await state())[0]).toBe("5");
  }
});

test("founders restore a history that has gone on after the same cluster had begun another", async () => {
  const { root, store, subject, backUp, state, history } = await backedUpMember();
  const other = join(root, "other");
  await takeBackup(subject.client, other, { fullIntervalMs: 1e12, keptMs: 0 });
  await subject.client.kv.put("a", "5").then(backUp);
  const [{ id: successor }] = await historiesIn(other);
  cpSync(other, store, { recursive: true });
  await Repository.use(store, {}, (repository) => repository.recordSuccession(successor, history));
  await subject.wipe().then(() => subject.start({ "restore-from": store, "restore-history": history }));
  expect((await state())[0]).toBe("5");
});

test("the advice for a leftover history names its successor if the store has no default", async () => {
  const { root, store, subject, state, history } = await backedUpMember();
  const other = join(root, "other");
  await takeBackup(subject.client, other, { fullIntervalMs: 1e12, keptMs: 0 });
  cpSync(other, store, { recursive: true });
  const found = (id) =>
    subject.wipe().then(() => subject.start({ "restore-from": store, "backup-url": store, "restore-history": id }));
  await found(history);
  const { id } = await until("a successor", 60_000, async () =>
    (await historiesIn(store)).find(({ newest }) => newest.last > 4),
  );
  await expect(found(history)).rejects.toThrow(`set --restore-history=${id}`);
  await found(id);
  expect((await state())[0]).toBe("4");
});

test("a founder's scheduled backup succeeds the history that it has restored", async () => {
  const { store, subject, history } = await backedUpMember();
  await subject.wipe().then(() => subject.start({ "restore-from": store, "backup-dir": store }));
  const successor = await until("a successor", 60_000, async () =>
    (await listBackups(store)).find(({ predecessor, status }) => predecessor === history && status === "current"),
  );
  expect((await findRestorePoint(store, undefined)).history.id).toBe(successor.id);
});

test("a founder with an empty backup directory succeeds the history in the copy that it has restored", async () => {
  const { root, store, subject, history } = await backedUpMember();
  // A copy command gets no hidden files.
  for (const name of readdirSync(store)) if (name.startsWith(".")) rmSync(join(store, name));
  const command = `cat >"${root}/upload" && mv "${root}/upload" "${store}/$ETCD_BACKUP_NAME"`;
  const flags = { "restore-from": store, "backup-dir": join(root, "empty"), "backup-copy-command": command };
  await subject.wipe().then(() => subject.start(flags));
  const successor = await until("a copy", 60_000, async () =>
    (await historiesIn(store)).find(({ id, chains }) => id !== history && chains.length > 0),
  );
  expect((await findRestorePoint(store, undefined)).history.id).toBe(successor.id);
});

test("etcdutl starts above all earlier restores, unless it is told otherwise", async () => {
  const { root, store, subject, times, backUp, state, history } = await backedUpMember();
  await subject.restore(store, `--time=${times[3]}`);
  await backUp();
  const [, first] = await state();
  await subject.restore(store, `--time=${times[2]}`, `--history=${history}`);
  expect(await state()).toEqual(["2", expect.toSatisfy((revision) => revision > first + 1 && first > 4)]);
  await subject.restore(store, `--time=${times[2]}`, `--history=${history}`, "--bump-revision=0");
  expect(await state()).toEqual(["2", 2]);
  const words = ["snapshot", "restore", store, "--time=2999-01-01T00:00:00Z", `--data-dir=${root}/unused`];
  await expect(runTool("etcdutl", ...words)).rejects.toThrow("is in the future");
});

test("one of several members that is restored after the others have backed up gets their revision", async () => {
  const { root, store, times, history } = await backedUpMember();
  const urls = {
    a: `http://127.0.0.1:${await freePort()}`,
    b: `http://127.0.0.1:${await freePort()}`,
    c: `http://127.0.0.1:${await freePort()}`,
  };
  const cluster = Object.entries(urls)
    .map(([name, url]) => `${name}=${url}`)
    .join();
  const flagsOf = (name) => ({ name, "initial-cluster": cluster, "initial-advertise-peer-urls": urls[name] });
  const restore = (name) => {
    const flags = Object.entries({ ...flagsOf(name), history, time: times[3], "data-dir": join(root, name) });
    return runTool("etcdutl", "snapshot", "restore", store, ...flags.map(([flag, value]) => `--${flag}=${value}`));
  };
  await Promise.all(["a", "b"].map(restore));
  const start = async (name) => {
    const flags = { ...flagsOf(name), "listen-peer-urls": urls[name], "election-timeout": "1000" };
    const member = await Subject.start("ours", join(root, name), flags);
    onTestFinished(() => member.stop());
    return member.client;
  };
  const [client] = await Promise.all(["a", "b"].map(start));
  const { revision } = await takeBackup(client, store, { fullIntervalMs: 1e12, keptMs: 0, newHistory: "allow" });
  await restore("c");
  expect(await (await start("c")).kv.get("a")).toMatchObject({ header: { revision }, kvs: [{ modRevision: 3 }] });
});

test.each([
  [{ "restore-revision": "2" }, "--restore-revision needs --restore-from"],
  [{ "restore-from": "unused", "restore-time": "-15m" }, "--restore-time must be a time with its zone"],
  [{ "restore-from": "unused", "restore-time": "2026-12-24T09:30:00Z", "restore-revision": "2" }, "cannot be combined"],
])("%j stops the start", async (flags, message) => {
  await expect(startEtcd({ dataDir: join(tmpdir(), "etcd-unused"), ...flags })).rejects.toThrow(message);
});
