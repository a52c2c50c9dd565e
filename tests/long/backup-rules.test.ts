/** A store never mixes histories, loses a good backup or passes for healthy when it is not. */

import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findRestorePoint, listBackups, Repository, takeBackup, verifyBackups } from "@etcd-ts/backup";
import { describe, expect, test, vi } from "vitest";
import { shipperOf } from "../../harness/backups/shipper.js";
import { stateOf } from "../../harness/backups/state.js";
import {
  backUp,
  closers,
  day,
  key,
  put,
  read,
  restored,
  root,
  startOther,
  store,
  subject,
  useStoreFixture,
} from "../../harness/backups/store-fixture.js";
import { removeProofs } from "../../harness/backups/without-proofs.js";
import { until } from "../../harness/cluster/cluster.js";
import { DirectoryStore } from "../../packages/backup/src/directory-store.js";

useStoreFixture();

const historyIds = () => read(async (backups) => (await backups.histories()).map(({ id }) => id));
const firstTimestamp = () =>
  until("timestamp", 20_000, async () => (await subject.client.maintenance.journal()).timestamps[0]);

/** A restore refuses until the successor has seen 20 s of silence. */
async function outwait(ship) {
  await expect(restored()).rejects.toThrow("may have taken its place");
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now");
  closers.unshift(async () => clock.mockRestore());
  for (let round = 1; round <= 5; round++) {
    clock.mockImplementation(() => now() + round * 4000);
    await ship();
  }
}

/** A second cluster with the same id and, so far, the same data. */
async function startTwin() {
  await subject.stop();
  cpSync(subject.dataDirectory, join(root, "twin"), { recursive: true });
  await subject.start();
  return startOther("twin");
}

/** Makes a method of a store fail for some objects, until the returned function is called. */
function deny(objects, method, pattern = /^/) {
  const allowed = objects[method];
  objects[method] = (...args) =>
    pattern.test(args[0]) ? Promise.reject(new Error("denied")) : allowed.apply(objects, args);
  return () => Object.assign(objects, { [method]: allowed });
}

/** Whether a shipper has begun to save a snapshot. The member fixes its state before it sends the first bytes. */
const hasSnapshot = () =>
  readdirSync(root)
    .filter((name) => name.startsWith("etcd-backup-"))
    .flatMap((scratch) => readdirSync(join(root, scratch)).map((name) => join(root, scratch, name)))
    .some((path) => /snapshot-\w+$/.test(path) && statSync(path).size > 0);

test("a single backup continues the history that a shipper has begun during its snapshot", async () => {
  await put("a");
  const shipper = await shipperOf(subject);
  const { history } = await Repository.use(store, { recipients: key.recipients }, (backups) => {
    // The scratch directory is asked for after the listing.
    vi.spyOn(backups, "scratch").mockImplementationOnce(() => shipper.ship().then(() => backups.scratch()));
    return takeBackup(subject.client, backups, { fullIntervalMs: 1e12, keptMs: 0 });
  });
  expect(history).toBe(shipper.seen.history);
  expect(await historyIds()).toEqual([history]);
});

test("a backup into a plain directory that stops at a new history's origin leaves the restore as it was", async () => {
  const take = () => takeBackup(subject.client, store, { fullIntervalMs: 1e12, keptMs: 0, member: "m1" });
  await put("a").then(take);
  const before = await stateOf(subject.client);
  await subject.wipe().then(() => subject.start());
  const original = DirectoryStore.prototype.put;
  const failing = vi.spyOn(DirectoryStore.prototype, "put").mockImplementation(function (name, ...rest) {
    return name.includes("-origin-") ? Promise.reject(new Error("stopped")) : original.call(this, name, ...rest);
  });
  await expect(take().finally(() => failing.mockRestore())).rejects.toThrow("stopped");
  expect(await restored()).toEqual(before);
  expect(await take()).toMatchObject({ isNewHistory: true, isDefaultHistory: false });
  expect(await restored()).toEqual(before);
});

describe("a history is continued only when data proves it", () => {
  test("without the private key, a crash and a compaction continue it, and a wipe does not", async () => {
    await put("precious");
    const { history } = await backUp();
    await put("a");
    await subject.client.kv.compact((await put("a")).header.revision);
    await subject.restartWithoutJournal();
    expect(await backUp()).toMatchObject({ history, revision: 4 });
    await subject.wipe();
    await subject.start();
    // Its Raft log is longer than that of the first life.
    for (let i = 0; i < 12; i++) await subject.client.auth.status();
    for (let i = 0; i < 20; i++) await put("precious", "other");
    await subject.restartWithoutJournal();
    await expect(backUp({ keptMs: 1 })).rejects.toThrow(
      "has backups of another history: the keys at revision 4 differ",
    );
    await subject.client.kv.compact(21);
    expect(await backUp({ keptMs: 1 })).toMatchObject({ isNewHistory: true, removed: 0 });
    expect((await restored(history, 2)).keys).toEqual(["precious=1 2 2 1 0"]);
  });

  test.each([
    ["an earlier key", (member, value) => put("a", value, member)],
    ["a role", ({ client }, value) => client.auth.roleAdd(value)],
  ])("a twin that differs only in %s begins a history of its own", async (_, change) => {
    const twin = await startTwin();
    for (const [i, member] of [subject, twin].entries())
      await change(member, `${i}`).then(() => put("same", "1", member));
    const first = await shipperOf(subject);
    await first.ship();
    await twin.stop().then(() => twin.start());
    const second = await shipperOf(twin);
    await second.ship();
    expect([second.seen.newHistoryReason, await historyIds()]).toEqual([
      expect.stringMatching(/differ$/),
      [first.seen.history, second.seen.history],
    ]);
  });

  test.each([
    ["encrypted", true],
    ["clear", false],
  ])("an earlier state that was overwritten and compacted does not continue the %s history", async (_, hasKey) => {
    const recipients = hasKey ? key.recipients : [];
    await put("still").then(() => put("a"));
    const twin = await startTwin();
    const { history } = await put("a", "real").then(() => backUp({}, recipients));
    const state = await stateOf(subject.client);
    for (const value of "123") await put("a", value, twin);
    await twin.client.kv.compact(6, { physical: true });
    await twin.stop().then(() => twin.start());
    const { ship, seen } = await shipperOf(twin, { keptMs: 1 }, recipients);
    await ship();
    expect([seen.newHistoryReason, await historyIds()]).toEqual([
      expect.stringContaining("only older keys are left"),
      [history, seen.history],
    ]);
    await outwait(ship);
    expect([await restored(history), await restored()]).toEqual([state, await stateOf(twin.client)]);
  });

  test("after a crash the successor is the default in a copy too, and an error names the earlier history", async () => {
    const copy = mkdtempSync(join(root, "copy"));
    const options = { fullIntervalMs: 1e12, keptMs: 0, copyCommand: `cat >"${copy}/$ETCD_BACKUP_NAME"` };
    await put("still").then(() => put("a"));
    const earlier = await takeBackup(subject.client, store, options);
    await subject.client.kv.compact((await put("a").then(() => put("a"))).header.revision, { physical: true });
    await subject.restartWithoutJournal();
    const { history } = await takeBackup(subject.client, store, options);
    expect(history).not.toBe(earlier.history);
    for (const directory of [store, copy]) {
      expect((await findRestorePoint(directory, undefined)).history.id).toBe(history);
      await expect(findRestorePoint(directory, 3)).rejects.toThrow(`--history=${earlier.history}`);
    }
  });

  test("orderly restarts continue it although all keys are rewritten and compacted", async () => {
    const { history } = await put("a").then(() => backUp());
    await subject.client.kv.compact((await put("a")).header.revision, { physical: true });
    for (let i = 0; i < 2; i++) await subject.stop().then(() => subject.start());
    expect(await backUp()).toMatchObject({ history, revision: 3 });
  });

  test("--new-history that is left in a timer continues a proven history", async () => {
    const { history } = await put("a").then(() => backUp());
    await put("b");
    expect(await backUp({ newHistory: "unless-proven" })).toMatchObject({ history, revision: 3 });
  });

  test("twins with the same data part with their next write", async () => {
    await put("shared");
    const twin = await startTwin();
    const first = await shipperOf(subject);
    await first.ship();
    await twin.stop().then(() => twin.start());
    const second = await shipperOf(twin);
    await second.ship();
    expect(second.seen.history).toBe(first.seen.history);
    for (const name of "ab") {
      await put(name, "twin", twin).then(second.ship);
      await put(name, "first").then(first.ship);
    }
    expect([first.seen.newHistoryReason, (await historyIds()).length]).toEqual([
      expect.stringContaining("another cluster with the same id"),
      2,
    ]);
    expect(await restored(first.seen.history)).toEqual(await stateOf(subject.client));
    expect(await restored(second.seen.history)).toEqual(await stateOf(twin.client));
  });

  test("an idle cluster notices the files of its twin after ten seconds", async () => {
    await put("shared");
    const twin = await startTwin();
    const first = await shipperOf(subject);
    await first.ship();
    await twin.stop().then(() => twin.start());
    const second = await shipperOf(twin);
    await put("a", "twin", twin).then(second.ship).then(second.close);
    expect(second.seen.history).toBe(first.seen.history);
    const now = performance.now.bind(performance);
    const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 10_000);
    closers.unshift(async () => clock.mockRestore());
    for (let step = 0; step < 3; step++) await first.ship();
    expect(first.seen.doubt).toEqual(expect.stringContaining("a restore refuses to choose"));
    await expect(restored()).rejects.toThrow("has 2 histories");
    expect(await restored(first.seen.history)).toEqual(await stateOf(subject.client));
  });

  test("a restart returns to its own history, although a later one without keys fits too", async () => {
    const twin = await startTwin();
    const { history } = await put("a").then(() => backUp());
    await (await shipperOf(twin)).ship();
    await subject.stop().then(() => subject.start());
    expect([(await backUp()).history, (await historyIds()).length]).toEqual([history, 2]);
  });

  test("an emptied cluster is refused, although an earlier history without keys fits it", async () => {
    await backUp();
    await subject.wipe().then(() => subject.start());
    await put("a").then(() => put("b"));
    await backUp({ newHistory: "allow" });
    expect(await historyIds()).toHaveLength(2);
    await subject.wipe().then(() => subject.start());
    for (const name of "cdefgh") await put(name);
    // After a restart, the journal no longer shows that the member began with less than the first history has.
    await subject.stop().then(() => subject.start());
    await expect(backUp()).rejects.toThrow("has backups of another history");
  });

  test("an earlier release's encrypted history is kept, and succeeded by a new one", async () => {
    await put("a");
    await firstTimestamp();
    const { history } = await backUp();
    await removeProofs(store, key.identityFile);
    await put("b");
    const { ship, seen } = await shipperOf(subject, { keptMs: 1 });
    await ship();
    await outwait(ship);
    expect([await historyIds(), await restored()]).toEqual([[history, seen.history], await stateOf(subject.client)]);
  });

  test("a backup says whether its new history is the default of a restore", async () => {
    await put("a");
    await firstTimestamp();
    await backUp().then(() => removeProofs(store, key.identityFile));
    expect(await backUp()).toMatchObject({ isNewHistory: true, isDefaultHistory: true });
    await subject.wipe();
    await subject.start();
    expect(await backUp({ newHistory: "allow" })).toMatchObject({ isNewHistory: true, isDefaultHistory: false });
  });

  test("files of twins that have reached one history all the same are not joined by a restore", async () => {
    const first = await shipperOf(subject);
    await first.ship();
    await first.close();
    const twin = await startTwin();
    const copy = join(root, "copy");
    cpSync(store, copy, { recursive: true });
    for (const [member, location] of [
      [subject, store],
      [twin, copy],
    ]) {
      const shipper = await shipperOf(member, {}, key.recipients, location);
      await shipper.ship();
      for (const name of "ab") await put(name, location, member).then(shipper.ship);
    }
    const isLast = (name) => name.includes("-changes-3-3");
    rmSync(join(copy, readdirSync(copy).find(isLast)));
    const name = readdirSync(store).find(isLast);
    cpSync(join(store, name), join(copy, name));
    rmSync(store, { recursive: true });
    cpSync(copy, store, { recursive: true });
    await expect(restored()).rejects.toThrow("they are of different clusters");
    expect(await read(verifyBackups)).toMatchObject([{ problems: [expect.stringContaining("different clusters")] }]);
  });

  test.each([
    ["keeps the revisions", 1e6, undefined],
    ["reports the gap once the buffer is full", 1000, [{ firstRevision: 4, lastRevision: 21 }]],
  ])("a new leader whose store is absent during a compaction %s", async (_, diskBytes, gaps) => {
    const first = await shipperOf(subject);
    await put("kept").then(first.ship).then(first.close);
    await subject.stop().then(() => subject.start());
    await put("a", "before it leads");
    const second = await shipperOf(subject, { buffer: { memoryBytes: 300, diskBytes } });
    const allow = deny(second.objects, "list");
    await expect(second.ship()).rejects.toThrow("denied");
    await until("a snapshot", 20_000, async () => hasSnapshot() || undefined);
    for (let i = 0; i < 19; i++) await put("a", `${i}`);
    await subject.client.kv.compact(22, { physical: true });
    allow();
    await second.ship();
    const reports = await read(verifyBackups);
    expect(reports.map(({ gaps, problems }) => [gaps, problems])).toEqual([[gaps, []]]);
    expect(second.seen.warnings).toEqual(gaps ? [expect.stringMatching(/^revisions 4 to 21 were compacted/)] : []);
    expect((await restored(undefined, 3)).keys).toContain("a=before it leads 3 3 1 0");
  });
});

describe("all keys are rewritten and compacted while a new leader's store is absent", () => {
  const compact = (revision) => subject.client.kv.compact(revision, { physical: true });
  /** The member then stands for another one of the cluster: its journal reaches back, but it has not written the last file. */
  async function restart() {
    await subject.stop().then(() => subject.start());
    const { maintenance } = subject.client;
    const journal = maintenance.journal.bind(maintenance);
    maintenance.journal = async (options) => ({ ...(await journal(options)), earlierJournalIds: [] });
  }
  const gapsOf = async (inspect) => (await read(inspect)).map(({ gaps, problems }) => [gaps, problems]);

  /** The history ends with revision 3, and the member has compacted its last revision. */
  async function endHistory(unshipped, recipients = key.recipients) {
    const first = await shipperOf(subject, {}, recipients);
    await first.ship();
    await put("a", "2").then(() => put("a", "3"));
    await first.ship().then(first.close);
    for (const name of unshipped) await put(name, "unshipped");
    await compact(3 + unshipped.length);
    await restart();
    return first.seen.history;
  }

  /** Makes the revisions from `first` to 12. */
  async function rewriteWithout(method, first, options = {}, recipients = key.recipients) {
    const second = await shipperOf(subject, options, recipients);
    const allow = deny(second.objects, method);
    await expect(second.ship()).rejects.toThrow("denied");
    await until("a snapshot", 20_000, async () => hasSnapshot() || undefined);
    for (let revision = first; revision <= 12; revision++) await put("a", `${revision}`);
    await compact(12);
    await expect(second.ship()).rejects.toThrow("denied");
    allow();
    await second.ship();
    expect([hasSnapshot(), await restored(second.seen.history)]).toEqual([false, await stateOf(subject.client)]);
    return second.seen;
  }

  async function expectRevisions(history, first) {
    for (const revision of [first, 11])
      expect((await restored(history, revision)).keys).toContain(`a=${revision} 2 ${revision} ${revision - 1} 0`);
  }

  test.each([
    ["encrypted", true],
    ["clear", false],
  ])("the %s history continues with every revision", async (_, isEncrypted) => {
    const recipients = isEncrypted ? key.recipients : [];
    const history = await endHistory([], recipients);
    expect(await rewriteWithout("list", 4, {}, recipients)).toMatchObject({ history, fulls: [], warnings: [] });
    await expectRevisions(history, 4);
    expect(await gapsOf(verifyBackups)).toEqual([[undefined, []]]);
  });

  test("a store that does not respond counts as absent", async () => {
    const history = await endHistory([]);
    const { objects, ship, seen } = await shipperOf(subject);
    const list = objects.list.bind(objects);
    const outage = until("a snapshot", 20_000, async () => hasSnapshot() || undefined).then(async () => {
      for (let revision = 4; revision <= 12; revision++) await put("a", `${revision}`);
      await compact(12);
    });
    objects.list = (...args) => outage.then(() => list(...args));
    await ship();
    expect(seen.history).toBe(history);
    await expectRevisions(history, 4);
  });

  test("a gap from before the leader took office does not grow", async () => {
    const history = await endHistory(["b", "b"]);
    expect(await rewriteWithout("list", 6)).toMatchObject({ history });
    expect((await restored(history, 6)).keys).toContain("a=6 2 6 3 0");
    expect(await gapsOf(verifyBackups)).toEqual([[[{ firstRevision: 4, lastRevision: 4 }], []]]);
  });

  test("a full buffer leaves a gap in the same history", async () => {
    const history = await endHistory([]);
    expect(await rewriteWithout("list", 4, { buffer: { memoryBytes: 300, diskBytes: 500 } })).toMatchObject({
      history,
    });
    expect(await gapsOf(verifyBackups)).toEqual([[[{ firstRevision: 4, lastRevision: 11 }], []]]);
  });

  test.each(["list", "put"])(
    "without proof a new history has the revisions, although %s has failed",
    async (method) => {
      const afterHistory = await endHistory(["a", "a"]);
      const { history, newHistoryReason, warnings } = await rewriteWithout(method, 6);
      expect(warnings).toEqual([expect.stringMatching(/^revisions 4 to 4 were compacted/)]);
      expect(newHistoryReason).toContain("no key of the last backup is left");
      await expectRevisions(history, 6);
      const gaps = [{ firstRevision: 4, lastRevision: 4, afterHistory }];
      for (const inspect of [listBackups, verifyBackups]) {
        expect(await gapsOf(inspect)).toEqual([
          [undefined, []],
          [gaps, []],
        ]);
      }
      const withoutKey = await Repository.use(store, {}, listBackups);
      expect(withoutKey.map((report) => report.gaps)).toEqual([undefined, gaps]);
      expect(withoutKey[1].ranges).toMatchObject([{ firstRevision: 5, uncertainties: [] }]);
    },
  );

  test("what the retention has removed from a new history is no gap", async () => {
    await endHistory(["a", "a"]);
    await backUp({ isFull: true });
    await compact((await put("b").then(() => put("b"))).header.revision);
    expect(await gapsOf(listBackups)).toMatchObject([
      [undefined, []],
      [[{ lastRevision: 4 }], []],
    ]);
    await backUp({ isFull: true });
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + day });
    expect(await backUp({ keptMs: 1 })).toMatchObject({ removed: 1 });
    await backUp({ keptMs: 30 * day });
    expect(await gapsOf(listBackups)).toEqual([
      [undefined, []],
      [undefined, []],
    ]);
  });

  test("a cluster with other data does not continue the history", async () => {
    const history = await endHistory([]);
    await subject.wipe();
    await subject.start();
    for (let i = 0; i < 20; i++) await subject.client.auth.status();
    await put("a", "2").then(() => put("a", "other"));
    await compact(3);
    for (let i = 0; i < 3; i++) await restart();
    const seen = await rewriteWithout("list", 4);
    expect([seen.newHistoryReason, await historyIds()]).toEqual([
      "the keys at revision 3 differ",
      [history, seen.history],
    ]);
    await expectRevisions(seen.history, 4);
  });
});

describe("the store's record", () => {
  const manual = { isFull: true, keptMs: 7 * day, isKeptMsDefault: true };
  async function removedAfterDays(...days) {
    vi.useFakeTimers({ toFake: ["Date"] });
    const counts = [];
    for (const count of days) {
      vi.setSystemTime(Date.now() + count * day);
      counts.push((await put("a").then(() => backUp(manual))).removed);
    }
    return counts;
  }

  test("a manual backup applies the member's retention, and not its own default", async () => {
    const member = await shipperOf(subject, { keptMs: 30 * day });
    await member.ship().then(member.close);
    expect(await removedAfterDays(1, 10, 10, 15, 15)).toEqual([0, 0, 0, 0, 1]);
  });

  test("no backup writes in clear into an encrypted store", async () => {
    await backUp();
    const names = readdirSync(store);
    const message = "has encrypted backups, and this one would not be encrypted";
    await expect(backUp({}, [])).rejects.toThrow(message);
    await expect(takeBackup(subject.client, store, { ...manual, fullIntervalMs: 0 })).rejects.toThrow(message);
    const { ship, seen } = await shipperOf(subject, {}, []);
    await expect(ship()).rejects.toThrow(message);
    expect([readdirSync(store), seen.caughtUp, seen.doubt]).toEqual([names, 0, expect.stringContaining(message)]);
  });

  test("a continuous backup in clear stops when its store becomes encrypted", async () => {
    const { ship, seen } = await shipperOf(subject, { listIntervalMs: 0 }, []);
    await put("a").then(ship);
    await put("b").then(() => backUp());
    const names = readdirSync(store).filter((name) => name.includes("-full-"));
    await expect(ship().then(ship)).rejects.toThrow("would not be encrypted");
    expect(readdirSync(store).filter((name) => name.includes("-full-"))).toEqual(names);
    expect(seen.doubt).toContain("would not be encrypted");
  });
});

describe("claims of health and exactness", () => {
  test.each([
    ["the full backup is lost and cannot be replaced", "put", /-full-/, /the full backup .* is missing/],
    ["the store cannot be listed", "list", /^/, /denied/],
  ])("the backup is not caught up while %s", async (_, method, pattern, doubt) => {
    const { ship, seen, objects } = await shipperOf(subject, { listIntervalMs: 0 });
    await ship();
    await put("before").then(ship);
    const allow = deny(objects, method, pattern);
    if (method === "put")
      rmSync(
        join(
          store,
          readdirSync(store).find((name) => name.includes("-full-")),
        ),
      );
    await ship();
    const { caughtUp } = seen;
    await put("a").then(ship);
    expect(seen).toMatchObject({ caughtUp, doubt: expect.stringMatching(doubt) });
    allow();
    await ship().then(ship);
    expect(seen).toMatchObject({ caughtUp: caughtUp + 1, doubt: undefined });
    expect(await restored()).toEqual(await stateOf(subject.client));
  });

  test("a lost full backup is noticed after ten seconds, also while another one is being uploaded", async () => {
    const now = performance.now.bind(performance);
    const clock = vi.spyOn(performance, "now");
    closers.push(async () => clock.mockRestore());
    const { ship, step, seen, objects } = await shipperOf(subject, { fullIntervalMs: 0 });
    await ship();
    await put("a").then(ship);
    const upload = objects.put.bind(objects);
    let release: (() => void) | undefined;
    objects.put = async (name, ...rest) => {
      if (name.includes("-full-") && release === undefined) {
        await new Promise((resolve) => {
          release = resolve;
        });
      }
      return upload(name, ...rest);
    };
    closers.push(async () => release?.());
    clock.mockImplementation(() => now() + 60_000);
    await step();
    await until("an upload", 20_000, async () => release);
    for (const name of readdirSync(store)) if (name.includes("-full-")) rmSync(join(store, name));
    clock.mockImplementation(() => now() + 70_000);
    await step();
    expect(await until("a doubt", 20_000, async () => seen.doubt)).toMatch(/the full backup .* is missing/);
    release();
    await ship().then(ship);
    expect([seen.doubt, await restored()]).toEqual([undefined, await stateOf(subject.client)]);
  });

  test.each([
    ["a file that was never listed", false],
    ["an encrypted file of the last leader", true],
  ])("the next listing notices that %s was cut short", async (_, isOfOther) => {
    const now = performance.now.bind(performance);
    const clock = vi.spyOn(performance, "now");
    closers.push(async () => clock.mockRestore());
    const first = await shipperOf(subject);
    await first.ship();
    await put("a").then(first.ship);
    const { ship, seen } = isOfOther ? await first.close().then(() => shipperOf(subject)) : first;
    await ship();
    const name = readdirSync(store).find((each) => each.includes("-changes-"));
    truncateSync(join(store, name), statSync(join(store, name)).size - 1);
    clock.mockImplementation(() => now() + 10_000);
    await ship().then(ship);
    expect([seen.fulls.at(-1), seen.doubt]).toEqual([expect.stringContaining(`${name} is damaged`), undefined]);
    expect(await restored()).toEqual(await stateOf(subject.client));
  });

  test.each([
    ["changes", "cut short", (bytes) => bytes.subarray(0, -20)],
    ["state", "altered", (bytes) => bytes.with(-30, bytes.at(-30) ^ 1)],
    ["full", "altered", (bytes) => bytes.with(-30, bytes.at(-30) ^ 1)],
  ])("a new leader notices at once that an encrypted %s file was %s before", async (kind, _, damage) => {
    const first = await shipperOf(subject);
    await first.ship();
    await put("a").then(first.ship);
    await put("b").then(first.ship).then(first.close);
    const name = readdirSync(store).find((each) => each.includes(`-${kind}-`));
    writeFileSync(join(store, name), damage(readFileSync(join(store, name))));
    const { ship, seen, objects } = await shipperOf(subject);
    // The chain seems too large for the regular reading.
    const list = objects.list.bind(objects);
    objects.list = async () => (await list()).map((object) => ({ ...object, sizeBytes: 1 << 30 }));
    const allow = deny(objects, "put", /-full-/);
    await ship();
    expect(seen).toMatchObject({ history: first.seen.history, doubt: expect.stringContaining(`${name} is damaged`) });
    await ship().then(() => expect(seen.caughtUp).toBe(1));
    allow();
    await (await shipperOf(subject)).ship();
    expect(await restored()).toEqual(await stateOf(subject.client));
  });

  test("a compaction during the snapshot of a full backup loses nothing after it", async () => {
    const { ship, seen } = await shipperOf(subject);
    await ship();
    const { maintenance } = subject.client;
    const [journal, hashKv] = [maintenance.journal.bind(maintenance), maintenance.hashKv.bind(maintenance)];
    // A journal that no longer reaches the last file ends the shipment.
    maintenance.journal = async (options) => {
      maintenance.journal = journal;
      return journal(options).then((page) => ({ ...page, start: page.end }));
    };
    maintenance.hashKv = async (options) => {
      maintenance.hashKv = hashKv;
      const hash = await hashKv(options);
      for (const value of "345") await put("a", value);
      await subject.client.kv.compact(5, { physical: true });
      return hash;
    };
    await put("a").then(ship);
    expect([seen.fulls.length, seen.warnings, (await restored(undefined, 3)).keys]).toEqual([2, [], ["a=3 2 3 2 0"]]);
  });

  test("a backup that ends during an outage says where the store ends", async () => {
    const { ship, finish, seen, objects } = await shipperOf(subject);
    await put("a").then(ship);
    deny(objects, "put");
    await put("b").then(finish);
    expect(seen.warnings).toEqual([expect.stringContaining("the changes after revision 2")]);
  });

  test("a time before a lost full backup's successor knew the leases is not exact", async () => {
    await put("a");
    const first = await backUp({ keptMs: 1e12 });
    await subject.client.lease.grant(600);
    await put("b");
    await subject.restartWithoutJournal();
    await backUp({ isFull: true, keptMs: 1e12 });
    rmSync(first.file.path);
    const point = await read((backups) => findRestorePoint(backups, undefined, { time: first.file.takenAt }));
    expect(point).toMatchObject({ revision: 2, approximate: expect.arrayContaining(["leases"]) });
  });

  test("a time that only a file beside the chain shows names the revisions that it may mean", async () => {
    await firstTimestamp();
    await backUp({}, []);
    vi.useFakeTimers({ toFake: ["Date"] });
    const start = Date.now();
    const time = new Date(start + 120 * 60_000);
    vi.setSystemTime(time);
    await put("a");
    await until("a timestamp", 20_000, async () => {
      const { timestamps } = await subject.client.maintenance.journal();
      return timestamps.at(-1)?.position.revision === 2 || undefined;
    });
    const { path } = (await backUp({ keptMs: 1e12 }, [])).file;
    const beside = readFileSync(path);
    rmSync(path);
    vi.setSystemTime(start + 60_000);
    await subject.restartWithoutJournal();
    await put("b");
    await backUp({ keptMs: 1e12 }, []);
    writeFileSync(path, beside);
    await expect(read((backups) => findRestorePoint(backups, undefined, { time }))).rejects.toThrow("revision 2 or 3");
  });

  test("a time that the clock has shown twice names the revisions that it may mean", async () => {
    // The member notes its first time at its first tick. After the clock is frozen, that would use up the second of the put.
    await firstTimestamp();
    vi.useFakeTimers({ toFake: ["Date"] });
    const start = Date.now();
    const changeAt = async (minutes, change) => {
      vi.setSystemTime(start + minutes * 60_000);
      const { revision } = (await change()).header;
      await until("a timestamp", 20_000, async () => {
        const { timestamps } = await subject.client.maintenance.journal();
        return timestamps.at(-1)?.position.revision === revision || undefined;
      });
    };
    await changeAt(60, () => put("a"));
    await changeAt(50, () => subject.client.kv.delete("a"));
    vi.setSystemTime(start + 120 * 60_000);
    await backUp();
    const at = (minutes) =>
      read((backups) => findRestorePoint(backups, undefined, { time: new Date(start + minutes * 60_000) }));
    await expect(at(60)).rejects.toThrow("the clock was set back around then, so the time may mean revision 2 or 3");
    expect(await at(100)).toMatchObject({ revision: 3, approximate: [] });
  });
});

test("a deposed leader continues a history, but leaves beginning one to its successor", async () => {
  await put("a");
  const deposed = await shipperOf(subject, { isDeposed: () => true });
  await expect(deposed.ship()).rejects.toThrow("the new leader begins the next history");
  expect(await historyIds()).toEqual([]);
  const leader = await shipperOf(subject);
  await leader.ship();
  await put("b");
  await deposed.finish();
  expect(await historyIds()).toEqual([leader.seen.history]);
  expect(await restored()).toEqual(await stateOf(subject.client));
});

test("a deposed leader that begins no history warns, but reports no failure", async () => {
  const listener = { failed: vi.fn(), doubted: vi.fn(), warned: vi.fn() };
  await (await shipperOf(subject, { isDeposed: () => true, listener })).finish();
  expect([listener.failed.mock.calls, listener.doubted.mock.calls]).toEqual([[], []]);
  expect(listener.warned).toHaveBeenCalledWith(expect.stringContaining("may not be stored"));
});

test("a first shipment continues the history that another writer has begun meanwhile", async () => {
  await put("a");
  const [early, late] = [await shipperOf(subject), await shipperOf(subject)];
  vi.spyOn(late.objects, "list").mockImplementationOnce(() => early.ship().then(() => []));
  await late.ship();
  expect(await historyIds()).toEqual([late.seen.history]);
  expect(late.seen.history).toBe(early.seen.history);
});
