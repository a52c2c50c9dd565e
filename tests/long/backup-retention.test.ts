/** What a timer removes from an encrypted store, day after day. */

import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { backUp, day, key, put, read, store, subject, useStoreFixture } from "../../harness/backups/store-fixture.js";
import { removeProofs } from "../../harness/backups/without-proofs.js";

useStoreFixture();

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

test("a timer that is the only writer expires its encrypted files, but not behind a damaged one", async () => {
  // The first pause of ten days may be a step of the clock.
  expect(await removedAfterDays(0, 1, 10, 10)).toEqual([0, 0, 0, 1]);
  const path = join(
    store,
    readdirSync(store).findLast((name) => name.includes("-full-")),
  );
  writeFileSync(path, readFileSync(path).subarray(0, -1));
  expect(await removedAfterDays(10, 10, 10)).toEqual([1, 0, 2]);
});

test("a manual backup beside an earlier release's encrypted history removes nothing until it is alone", async () => {
  await put("a").then(() => backUp());
  await removeProofs(store, key.identityFile);
  const last = readdirSync(store).find((name) => name.includes("-full-"));
  const counts = [];
  for (const count of [0, 1, 2, 3]) {
    counts.push(...(await removedAfterDays(10)));
    // The earlier release goes on in its own history. Only the name of its file matters.
    const [index, revision] = [1000 + count, 3 + count];
    const name = last.replace(/-\d+-full-\d+\.db/, `-${index}-${index + 1}-changes-${revision}-${revision}.pb`);
    cpSync(join(store, last), join(store, name));
  }
  expect([counts, await removedAfterDays(10, 10)]).toEqual([
    [0, 0, 0, 0],
    [0, 3],
  ]);
});

describe("of an earlier release's encrypted history", () => {
  const fullCounts = () => read(async (backups) => (await backups.histories()).map(({ chains }) => chains.length));
  async function writeDays(count, keptMs) {
    vi.useFakeTimers({ toFake: ["Date"] });
    for (let i = 0; i < count; i++) {
      await put("a").then(() => backUp({ keptMs }));
      vi.setSystemTime(Date.now() + day);
    }
    await removeProofs(store, key.identityFile);
  }

  test("a timer goes on expiring it from its second run, down to the last backup", async () => {
    await writeDays(10, 7 * day);
    expect([await removedAfterDays(0, 1, 1), await fullCounts()]).toEqual([
      [0, 2, 1],
      [6, 3],
    ]);
    await removedAfterDays(30, 30);
    expect(await fullCounts()).toEqual([1, 3]);
  });

  test("a timer waits where the files show a longer retention", async () => {
    await writeDays(10, 30 * day);
    expect(await removedAfterDays(0, 1, 1)).toEqual([0, 0, 0]);
  });

  test("nothing is removed after a wipe", async () => {
    await writeDays(3, 7 * day);
    await subject.wipe().then(() => subject.start());
    await backUp({ newHistory: "same-cluster", keptMs: 1 });
    await removedAfterDays(30, 30);
    expect((await fullCounts())[0]).toBe(3);
  });
});
