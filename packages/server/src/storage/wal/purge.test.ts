import { readdirSync, statSync } from "node:fs";
import { expect, test } from "vitest";
import { listSegments } from "./log-reader.js";
import { byCountOnly } from "./purge.js";
import { testEnv, withDirectory } from "./testing/directory.js";
import { Wal } from "./wal.js";

const segmentSizeBytes = 1000;

/** A log of 20 segments; segment n > 0 holds entry n + 1 alone. */
function withLog(use) {
  return withDirectory(async (root) => {
    const env = testEnv();
    const directory = `${root}/wal`;
    const wal = await Wal.create(env, directory, Uint8Array.of(8, 1), { segmentSizeBytes });
    for (let index = 1; index <= 20; index++) {
      await wal.save({ term: 1, vote: 1n, commit: index }, [{ index, term: 1, type: 0, data: new Uint8Array(1000) }]);
    }
    const firstIndex = async () => (await listSegments(env.disk, directory))[0]?.index;
    const bytes = () => readdirSync(directory).reduce((sum, name) => sum + statSync(`${directory}/${name}`).size, 0);
    await use({ wal, firstIndex, bytes }).finally(() => wal.close());
  });
}

test("the limit in bytes holds against any count, but not against what a restart needs", () =>
  withLog(async ({ wal, firstIndex, bytes }) => {
    const retention = { ...byCountOnly, bytesMax: 8000 };
    await wal.releaseTo(6);
    await wal.purge(0, retention);
    expect(await firstIndex()).toBe(5);
    await wal.releaseTo(20);
    await wal.purge(100, retention);
    expect(await firstIndex()).toBe(16);
    expect(bytes()).toBeLessThanOrEqual(8000);
  }));

test("what a lagging follower needs is kept beyond the count, while it fits both limits", () =>
  withLog(async ({ wal, firstIndex }) => {
    await wal.releaseTo(20);
    await wal.purge(2, { bytesMax: 1e6, neededIndexes: [4, 10, 20], neededBytesMax: 1e6 });
    expect(await firstIndex()).toBe(4);
    await wal.purge(2, { bytesMax: 1e6, neededIndexes: [4, 10, 20], neededBytesMax: 12_000 });
    expect(await firstIndex()).toBe(10);
    await wal.purge(2, { bytesMax: 10_000, neededIndexes: [4, 10, 17], neededBytesMax: 1e6 });
    expect(await firstIndex()).toBe(17);
  }));

test("a purge does not take the segments whose locks a closing log gives up", () =>
  withLog(async ({ wal, firstIndex }) => {
    await wal.releaseTo(18);
    await Promise.all([wal.purge(1), wal.close()]);
    await wal.purge(1);
    expect(await firstIndex()).toBeLessThanOrEqual(17);
  }));
