import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test } from "vitest";
import { FetchSize } from "./fetch-size.js";

async function sizesAfter(size, fetches) {
  const sizes = [];
  for (const fetch of fetches) {
    await size.follow(size.blocksMax, fetch());
    sizes.push(size.blocksMax);
  }
  return sizes;
}

async function slowDisk() {
  for (let i = 0; i < 3; i++) await nextIteration();
}

test("batches grow while the threads wait for the event loop, and shrink when the loop waits for the disk", async () => {
  const size = new FetchSize();
  expect(await sizesAfter(size, Array(4).fill(nextIteration))).toEqual([64, 128, 256, 256]);
  expect(await sizesAfter(size, Array(4).fill(slowDisk))).toEqual([128, 64, 32, 32]);
});

test("a batch that is not full shows no need for larger ones, but a slow one shrinks them", async () => {
  const size = new FetchSize();
  await sizesAfter(size, [nextIteration]);
  await size.follow(63, nextIteration());
  expect(size.blocksMax).toBe(64);
  await size.follow(1, slowDisk());
  expect(size.blocksMax).toBe(32);
});
