import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { Prefetcher, prefetchKeysMax } from "./prefetcher.js";

const keys = (count: number) => Array.from({ length: count }, () => new Uint8Array(8));

function slowDisk() {
  const batches: { size: number; end(): void; fail(error: Error): void }[] = [];
  const prefetcher = new Prefetcher(
    ({ length }) => new Promise<void>((end, fail) => batches.push({ size: length, end, fail })),
  );
  return { prefetcher, batches, sizes: () => batches.map(({ size }) => size) };
}

test("gets are batched while one batch is under way, and do not wait behind a list", async () => {
  const { prefetcher, batches, sizes } = slowDisk();
  const ended: string[] = [];
  const ask = (name: string, count: number) => void prefetcher.prefetch(keys(count))!.then(() => ended.push(name));
  ask("list", 500);
  ask("first", 1);
  await setImmediate();
  ask("second", 1);
  ask("third", 1);
  await setImmediate();
  expect(sizes()).toEqual([500, 1]);
  batches[1]!.end();
  await setImmediate();
  expect([sizes(), ended]).toEqual([[500, 1, 2], ["first"]]);
  batches[2]!.fail(new Error("EIO"));
  await setImmediate();
  expect(ended).toEqual(["first", "second", "third"]);
});

test("a full queue takes no more keys", () => {
  const { prefetcher } = slowDisk();
  for (let i = 0; i < prefetchKeysMax.small; i++) expect(prefetcher.prefetch(keys(1))).toBeDefined();
  expect(prefetcher.prefetch(keys(1))).toBeUndefined();
  expect(prefetcher.prefetch(keys(prefetchKeysMax.large))).toBeDefined();
  expect(prefetcher.prefetch(keys(100))).toBeUndefined();
});

test("closing waits for the batch under way, and releases the others without touching them", async () => {
  const { prefetcher, batches, sizes } = slowDisk();
  void prefetcher.prefetch(keys(1));
  await setImmediate();
  const waiting = prefetcher.prefetch(keys(2));
  const closing = prefetcher.close();
  expect(await Promise.race([closing, setImmediate("open")])).toBe("open");
  batches[0]!.end();
  await Promise.all([closing, waiting]);
  expect([sizes(), prefetcher.prefetch(keys(1))]).toEqual([[1], undefined]);
});
