import { MemoryStorage } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { LogKeeper } from "./log-keeper.js";
import { LogSpace } from "./log-space.js";

const mebibyte = 1 << 20;
const confState = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const large = [{ index: 9, term: 1, type: 0, data: new Uint8Array(mebibyte) }];

function setUp({ freeMebibytes, walBytesMax = 1e9 }) {
  const calls: string[] = [];
  const commits: (() => void)[] = [];
  const disk = { freeBytes: freeMebibytes * mebibyte };
  const shared = { clock: new FakeClock(), logger: { log: () => {} }, walBytesMax };
  const histogram = { observe: () => {} };
  const keeper = new LogKeeper(
    {
      ...shared,
      log: new MemoryStorage(),
      wal: {
        saveSnapshot: async ({ index }) => void calls.push(`record ${index}`),
        releaseTo: async () => {},
        purge: async (_, { bytesMax }) => (bytesMax === 0 ? calls.push("purge all") : 0),
      },
      counts: { snapFsyncSeconds: histogram, snapMarshallingSeconds: histogram, snapSaveSeconds: histogram },
      ...{ snapshotCount: 10_000, catchupEntries: 5000, maxWals: 5, memoryBytesMax: 256e6 },
      ...{ followerIndexes: () => [], catchUpBytesMax: () => 0 },
      commitBackend: () => new Promise<void>((resolve) => commits.push(resolve)),
    },
    0,
  );
  const space = new LogSpace({ ...shared, keeper, freeBytes: () => disk.freeBytes });
  const write = async () => {
    void Promise.resolve(space.beforeWrite(large)).then(() => calls.push("write"));
    await settle();
  };
  const commit = async () => {
    commits.shift()?.();
    await settle();
  };
  const apply = (index: number) => keeper.applied(index, 1, confState, 1);
  return { ...shared, keeper, space, disk, calls, write, commit, apply };
}

test("a write does not wait while there is room, or when the flags keep all segments", () => {
  expect(setUp({ freeMebibytes: 66 }).space.beforeWrite(large)).toBeUndefined();
  expect(setUp({ freeMebibytes: 20, walBytesMax: 15e6 }).space.beforeWrite(large)).toBeUndefined();
  expect(setUp({ freeMebibytes: 1, walBytesMax: Infinity }).space.beforeWrite(large)).toBeUndefined();
});

test("on a nearly full disk a write waits for as long as the database has entries to catch up on", async () => {
  const { calls, write, commit, apply } = setUp({ freeMebibytes: 10 });
  apply(1);
  await write();
  apply(2);
  await commit();
  expect(calls).toEqual(["purge all", "record 1", "purge all"]);
  await commit();
  expect(calls.slice(3)).toEqual(["record 2", "purge all", "write"]);
});

test("the wait ends as soon as there is room", async () => {
  const { calls, disk, write, commit, apply } = setUp({ freeMebibytes: 10 });
  apply(1);
  await write();
  apply(2);
  disk.freeBytes = 100 * mebibyte;
  await commit();
  expect(calls.at(-1)).toBe("write");
});

test("a database that does not commit holds up one write, and no purge", async () => {
  const { calls, clock, keeper, write, apply } = setUp({ freeMebibytes: 10 });
  apply(1);
  await write();
  await keeper.purgeReleased();
  expect(calls).not.toContain("write");
  await clock.advance(30_000);
  await write();
  expect(calls.filter((call) => call === "write")).toHaveLength(2);
});
