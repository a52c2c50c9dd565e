import { getHeapStatistics } from "node:v8";
import { nodeChunkPool } from "@etcd-ts/grpc";
import { expect, test } from "vitest";
import { GarbageLimit, v8Heap } from "./garbage-limit.js";

const mebibyte = 1 << 20;

/** A heap whose sizes are in MiB, under a limit of 512 MiB. */
function limitedHeap({ live, objects = 20 }) {
  const heap = { live, garbage: 0, collections: 0, isYoungFixed: false };
  const measure = () => ({ totalBytes: (heap.live + heap.garbage) * mebibyte, objectBytes: objects * mebibyte });
  const collect = () => {
    heap.garbage = 0;
    heap.collections++;
  };
  const stopYoungGrowth = () => {
    heap.isYoungFixed = true;
  };
  const limit = new GarbageLimit({ measure, collect, stopYoungGrowth }, 512 * mebibyte);
  limit.check();
  return { heap, limit };
}

test("far from the limit nothing is collected, and checks are rare", () => {
  const { heap, limit } = limitedHeap({ live: 50 });
  heap.garbage = 100;
  expect(limit.check()).toBe(202);
  expect(heap).toMatchObject({ collections: 0, isYoungFixed: false });
});

test("the young generation stops growing before collections begin", () => {
  const { heap } = limitedHeap({ live: 320 });
  expect(heap).toMatchObject({ collections: 0, isYoungFixed: true });
});

test("near the limit there is one collection for each 8 MiB of growth", () => {
  const { heap, limit } = limitedHeap({ live: 400 });
  for (let i = 0; i < 10; i++) limit.check();
  expect(heap.collections).toBe(0);
  for (let i = 0; i < 80; i++) {
    heap.garbage++;
    limit.check();
  }
  expect(heap.collections).toBe(10);
});

test.each([
  { live: 50, objects: 10, collections: 0 },
  { live: 400, objects: 10, collections: 10 },
  { live: 400, objects: 60, collections: 2 },
])("80 MiB of requests between two timers: %o", ({ live, objects, collections }) => {
  const { heap, limit } = limitedHeap({ live, objects });
  for (let i = 0; i < 80; i++) {
    heap.garbage++;
    limit.countReceived(mebibyte);
  }
  expect(heap.collections).toBe(collections);
  limit.check();
  expect(heap.garbage).toBe(collections > 0 ? 0 : 80);
});

test("a heap whose collection would be a long pause is left to V8", () => {
  const { heap, limit } = limitedHeap({ live: 400, objects: 200 });
  heap.garbage = 50;
  limit.check();
  expect(heap.collections).toBe(0);
});

test("a collection frees the pool's free segments before it returns", () => {
  const heap = v8Heap();
  heap.collect();
  const fillPool = () => {
    for (let i = 0; i < 16; i++) nodeChunkPool.releaseSegment(new Uint8Array(mebibyte));
  };
  fillPool();
  const beforeBytes = getHeapStatistics().external_memory;
  heap.collect();
  expect(beforeBytes - getHeapStatistics().external_memory).toBeGreaterThan(15 * mebibyte);
});
