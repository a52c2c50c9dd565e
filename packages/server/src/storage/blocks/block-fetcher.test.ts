import { expect, test } from "vitest";
import { BlockFetcher } from "./block-fetcher.js";
import { blockKey } from "./root.js";

const apply = { flow: undefined };
const settle = () => new Promise(setImmediate);

/** A fetcher with three threads. `running` holds the batches under way, oldest first. */
function setUp(batchBlocksMax = undefined) {
  const idOf = new Map(Array.from({ length: 1000 }, (_, id) => [blockKey(id).join(), id]));
  const running: { ids: number[]; end: () => void }[] = [];
  const prefetch = (_table, keys) =>
    new Promise<void>((end) => running.push({ ids: keys.map((key) => idOf.get(key.join())), end }));
  const fetcher = new BlockFetcher(
    { threads: 3, isCold: () => true, prefetch, batchBlocksMax },
    { nextId: 1000, rememberedMax: 8 },
  );
  const request = async (reader, first, count = 1) => {
    for (let id = first; id < first + count; id++) void fetcher.fetch(id, reader);
    await settle();
  };
  const endOldest = async () => {
    running.shift()!.end();
    await settle();
  };
  return { fetcher, running, request, endOldest, reading: () => running.flatMap(({ ids }) => ids) };
}

test("a flow's block does not wait for the backlog of another", async () => {
  const { request, endOldest, reading } = setUp();
  await request({ flow: "lister" }, 0, 500);
  await request({ flow: "getter" }, 900);
  await request({ flow: "getter" }, 499);
  await endOldest();
  expect(reading()).toEqual(expect.arrayContaining([900, 499]));
});

test("a batch has as many blocks as the database allows at that time", async () => {
  let allowed = 32;
  const { running, request, endOldest } = setUp(() => allowed);
  await request({ flow: "lister" }, 0, 500);
  allowed = 128;
  await endOldest();
  expect(running.map(({ ids }) => ids.length)).toEqual([32, 32, 128]);
});

test("a stream of apply's fetches leaves a thread to reads", async () => {
  const { request, endOldest, reading } = setUp();
  await request(apply, 0, 500);
  await request({ flow: "getter" }, 900);
  await endOldest();
  expect(reading()).toContain(900);
});

test("reads leave a thread to apply for as long as that fetches", async () => {
  const { running, request, endOldest, reading } = setUp();
  await request(apply, 900);
  await endOldest();
  await request({ flow: "lister" }, 0, 800);
  await request(apply, 901);
  expect(reading()).toContain(901);
  for (let batch = 0; batch < 20; batch++) await endOldest();
  expect(running).toHaveLength(3);
});

test("a block is not read for readers that have gone, but for one that is left", async () => {
  const { fetcher, request, reading } = setUp();
  let hasEnded = false;
  const gone = { flow: "gone", hasEnded: () => hasEnded };
  const dropped = fetcher.fetch(1, gone);
  void fetcher.fetch(2, gone);
  hasEnded = true;
  await request({ flow: "gone" }, 2);
  await dropped;
  expect([reading(), fetcher.isInMemory(1)]).toEqual([[2], false]);
});

test("a block that is in use stays among those in memory", async () => {
  const { fetcher, request, endOldest } = setUp();
  for (let id = 0; id < 20; id++) {
    await request(apply, id);
    await endOldest();
    expect(fetcher.isInMemory(0)).toBe(true);
  }
  expect(fetcher.isInMemory(1)).toBe(false);
});
