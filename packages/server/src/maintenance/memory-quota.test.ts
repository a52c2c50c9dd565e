import { bytesFromLatin1 } from "@etcd-ts/api";
import { Quota } from "@etcd-ts/store";
import { StoreFixture } from "@etcd-ts/store/testing";
import { expect, test } from "vitest";
import { type MemoryLimits, MemoryQuota } from "./memory-quota.js";

/** Puts keys of 1 kB until the quota refuses; returns how many, and what the quota says after `release`. */
function fill(limits: MemoryLimits, lease: bigint, release: (store: StoreFixture) => void): [number, boolean] {
  const store = new StoreFixture();
  const quota = new Quota(-1);
  const metrics = {};
  const memory = new MemoryQuota(
    { logger: { log() {} }, mvcc: store.mvcc, lessor: store.leases, quota, metrics },
    limits,
  );
  store.apply({ leaseGrant: { id: 1n, ttl: 60 } });
  let count = 0;
  for (; count < 3000 && quota.allows(store.backend, 1); count++) {
    store.apply({ put: { key: bytesFromLatin1(`${count}`.padEnd(1000, "x")), lease } });
    memory.update();
  }
  expect(metrics.memoryQuotaUsedBytes / metrics.memoryQuotaBytes).toBeCloseTo(1, 1);
  // A deletion costs nothing.
  expect(quota.allows(store.backend, 0)).toBe(true);
  release(store);
  memory.update();
  return [Math.round(count / 100) * 100, quota.allows(store.backend, 1)];
}

test("the quota is nearly exceeded in its last sixteenth, but not by keys that a compaction had to keep", () => {
  const store = new StoreFixture();
  const metrics = {};
  const memory = new MemoryQuota(
    { logger: { log() {} }, mvcc: store.mvcc, lessor: store.leases, quota: new Quota(-1), metrics },
    { totalBytes: 8 << 20, heapBytes: 1 << 30 },
  );
  for (let at = 0; at < 3000 && !memory.isNearlyExceeded; at++) {
    store.put(`${at}`.padEnd(1000, "x"), "");
    memory.update();
  }
  expect(metrics.memoryQuotaUsedBytes / metrics.memoryQuotaBytes).toBeCloseTo(15 / 16, 2);
  store.deleteRange("\0", "\0");
  store.compact(store.mvcc.currentRevision());
  memory.update();
  expect(memory.isNearlyExceeded).toBe(false);
});

test("keys count until they are deleted and compacted", () => {
  const limits = { totalBytes: 8 << 20, heapBytes: 1 << 30 };
  expect(fill(limits, 0n, (store) => store.deleteRange("\0", "\0"))).toEqual([900, false]);
  const compacted = fill(limits, 0n, (store) => {
    store.deleteRange("\0", "\0");
    store.put("a", "b");
    store.deleteRange("a", "");
    store.compact(store.mvcc.currentRevision());
  });
  expect(compacted).toEqual([900, true]);
});

test.each([false, true])(
  "a compaction at the revision of the deletion lets writes go on, restarted: %s",
  (restarts) => {
    const store = new StoreFixture();
    for (let at = 0; at < 1100; at++) store.put(`${at}`.padEnd(1000, "x"), "");
    store.deleteRange("\0", "\0");
    store.compact(store.mvcc.currentRevision());
    if (restarts) store.restart();
    const quota = new Quota(-1);
    const parts = { logger: { log() {} }, mvcc: store.mvcc, lessor: store.leases, quota, metrics: {} };
    const memory = new MemoryQuota(parts, { totalBytes: 8 << 20, heapBytes: 1 << 30 });
    let count = 0;
    for (memory.update(); count < 1000 && !quota.isOutOfMemory; memory.update())
      store.put(`new${count++}`.padEnd(1000, "x"), "");
    // The deleted keys still take their memory, until the next compaction.
    expect(count).toBeGreaterThan(0);
    expect(count).toBeLessThan(100);
    store.compact(store.mvcc.currentRevision());
    memory.update();
    expect(quota.isOutOfMemory).toBe(false);
  },
);

test("keys with a lease count against the heap until it is revoked", () => {
  const limits = { totalBytes: 1 << 30, heapBytes: 1 << 20 };
  expect(fill(limits, 1n, (store) => store.apply({ leaseRevoke: { id: 1n } }))).toEqual([400, true]);
});

test.each([
  [false, 54],
  [true, 42],
])("with a continuous backup (%s), one range may take %d of 256 MiB", (hasBackup, mebibytes) => {
  const memory = new MemoryQuota(
    { lessor: { sizeBytes: 0 } },
    { totalBytes: 256 << 20, heapBytes: 1 << 30, hasBackup },
  );
  expect(memory.aloneBytesMax).toBe(mebibytes << 20);
});
