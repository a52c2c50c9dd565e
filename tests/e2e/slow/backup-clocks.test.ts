/** A restore by time, from files whose members had different clocks. */

import { cpSync } from "node:fs";
import { join } from "node:path";
import { findRestorePoint, Repository, takeBackup } from "@etcd-ts/backup";
import { expect, test, vi } from "vitest";
import { backUp, put, read, root, store, subject, useStoreFixture } from "../../../harness/backups/store-fixture.js";
import { until } from "../../../harness/cluster/cluster.js";

useStoreFixture();

const minuteMs = 60_000;

const timestampOf = (revision) =>
  until("a timestamp", 20_000, async () => {
    const { timestamps } = await subject.client.maintenance.journal();
    return timestamps.find(({ position }) => position.revision === revision);
  });

/** Takes a full backup as from a member whose clock is off by `offsetMs`. */
async function backUpWithOffset(location, offsetMs) {
  const { maintenance } = subject.client;
  const journal = maintenance.journal.bind(maintenance);
  const spy = vi.spyOn(maintenance, "journal").mockImplementation(async (options) => {
    const page = await journal(options);
    return { ...page, timestamps: page.timestamps.map((stamp) => ({ ...stamp, timeMs: stamp.timeMs + offsetMs })) };
  });
  await Repository.use(location, {}, (backups) =>
    takeBackup(subject.client, backups, { fullIntervalMs: 1, keptMs: 1e12 }),
  );
  spy.mockRestore();
}

test("a full backup from a member whose clock is behind makes a time approximate, but not its state later", async () => {
  await timestampOf(1);
  await backUp({}, []);
  vi.useFakeTimers({ toFake: ["Date"] });
  const startMs = Date.now();
  vi.setSystemTime(startMs + 10 * minuteMs);
  await put("a");
  await timestampOf(2);
  // The full backup goes into a copy first, so that one changes file spans it, as a merged file does.
  const copy = join(root, "copy");
  cpSync(store, copy, { recursive: true });
  vi.setSystemTime(startMs + 20 * minuteMs);
  await backUpWithOffset(copy, -8 * minuteMs);
  vi.setSystemTime(startMs + 30 * minuteMs);
  await put("b");
  await backUp({ keptMs: 1e12 }, []);
  cpSync(copy, store, { recursive: true, force: false, filter: (path) => !path.includes("-changes-") });

  const at = (minutes) =>
    read((backups) => findRestorePoint(backups, undefined, { time: new Date(startMs + minutes * minuteMs) }));
  expect(await at(1)).toMatchObject({ revision: 1, warnings: [] });
  expect(await at(5)).toMatchObject({ revision: 1, warnings: [expect.stringContaining("revisions 1 to 2")] });
  expect(await at(15)).toMatchObject({ revision: 2, warnings: [] });
});
