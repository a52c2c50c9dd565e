/** What a restore, a listing and a verification say about a store is what the store can restore. */

import { findRestorePoint, listBackups, verifyBackups } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test, vi } from "vitest";
import { startShipper } from "../../../harness/backups/shipper.js";
import { restoredStateOf, stateOf } from "../../../harness/backups/state.js";
import { backUp, key, put, read, store, subject, useStoreFixture } from "../../../harness/backups/store-fixture.js";
import { until } from "../../../harness/cluster/cluster.js";

useStoreFixture();

const pointAt = (time) => read((backups) => findRestorePoint(backups, undefined, { time }));
const stateAt = (revision, time) =>
  read((backups) => findRestorePoint(backups, revision, { time }).then(restoredStateOf));

/** Lets a minute pass, and returns its middle. */
async function pause() {
  await until("a timestamp", 20_000, async () => {
    vi.setSystemTime(Date.now() + 1000);
    const { timestamps, end } = await subject.client.maintenance.journal();
    return timestamps.at(-1)?.position.revision === end.revision || undefined;
  });
  vi.setSystemTime(Date.now() + 60_000);
  return new Date(Date.now() - 30_000);
}

test("the continuous chain restores without a manual backup to a retired key", async () => {
  const retired = [await identityToRecipient(await generateIdentity())];
  const { ship } = await startShipper();
  await put("a").then(ship);
  await put("b");
  await backUp({}, retired);
  await expect(stateAt()).rejects.toThrow("is encrypted to another key");
  await ship();
  const middle = await stateOf(subject.client);
  expect(await stateAt()).toEqual(middle);
  const time = new Date();
  await put("c").then(ship);
  expect([await stateAt(), await stateAt(3), await stateAt(undefined, time)]).toEqual([
    await stateOf(subject.client),
    middle,
    middle,
  ]);
  expect(await read(verifyBackups)).toMatchObject([
    { ranges: [{ firstRevision: 1, lastRevision: 4 }], problems: [expect.stringContaining("another key")] },
  ]);
});

test("a backup to another key expires nothing until the continuous backup has ended", async () => {
  const other = [await identityToRecipient(await generateIdentity())];
  const { ship, close } = await startShipper();
  const removedBy = async (recipients) => {
    vi.setSystemTime(Date.now() + 2000);
    return (await backUp({ keptMs: 1000, isFull: true }, recipients)).removed;
  };
  const removed = [];
  for (const recipients of [key.recipients, key.recipients, other, other]) {
    await put("a").then(ship);
    removed.push(await removedBy(recipients));
  }
  expect(await stateAt()).toEqual(await stateOf(subject.client));
  await close();
  expect([...removed, await removedBy(other)]).toEqual([0, 1, 0, 0, 3]);
});

test.each([
  ["a crash", () => subject.restartWithoutJournal(), { revision: 2, candidateRevisions: { first: 2, last: 4 } }],
  ["an orderly restart", () => subject.stop().then(() => subject.start()), { revision: 3 }],
])("a time within an outage that ends with %s", async (_, restart, expected) => {
  const { ship, close } = await startShipper();
  await put("a").then(ship);
  const idle = await pause();
  await ship().then(close);
  expect((await pointAt(idle)).warnings).toEqual([]);
  const within = await put("b").then(pause);
  await put("c").then(pause);
  expect((await pointAt(within)).warnings).toEqual([expect.stringContaining("revision 2 or a later one")]);
  await restart();
  const after = await pause();
  await put("d").then(() => startShipper());
  const { revision, candidateRevisions } = await pointAt(within);
  expect({ revision, candidateRevisions }).toEqual(expected);
  expect(await pointAt(after)).toMatchObject({ revision: 4, warnings: [] });
});

test("ranges and gaps agree with a restore of each revision, when a merged file spans a full backup", async () => {
  const { ship, close } = await startShipper({ mergedFiles: 5 });
  for (const name of "abcd") await put(name).then(ship);
  await subject.client.kv.compact(5).then(() => backUp());
  await put("e").then(ship).then(close);
  for (const name of "fgh") await put(name);
  await subject.client.kv.compact(9).then(() => backUp());
  const all = [1, 2, 3, 4, 5, 6, 7, 8, 9];
  const results = await Promise.allSettled(all.map((revision) => stateAt(revision)));
  const restorable = results.flatMap(({ value }) => value?.revision ?? []);
  expect(restorable).toEqual([1, 2, 3, 4, 5, 6, 9]);
  const within = (spans) =>
    all.filter((at) => spans.some((span) => span.firstRevision <= at && at <= span.lastRevision));
  for (const [{ ranges, gaps }] of [await read(listBackups), await read(verifyBackups), await listBackups(store)]) {
    expect([within(ranges), within(gaps)]).toEqual([restorable, [7, 8]]);
  }
});
