import { crc32c } from "@etcd-ts/api";
import { Lessor, MemoryBackend, Mvcc } from "@etcd-ts/store";
import { expect, onTestFinished, test, vi } from "vitest";
import { nodeDigest } from "../../platform/encoding/digest.js";
import { BufferedBackend } from "../backend/buffered-backend.js";
import { drawFrom, leftOver, open, Store } from "../blocks/testing/block-fixture.js";
import { TreeReader } from "../blocks/tree-reader.js";
import { hashCompaction } from "./compaction-hash.js";
import { Readers } from "./readers.js";

const mvccOver = (backend) => new Mvcc({ backend, leases: new Lessor(backend, { ttlSecondsMin: 2 }), crc32c });

/** Two stores that get the same writes. `inline` hashes before it deletes, as etcd does. */
async function twins(fileSpace = undefined) {
  const slices = [];
  const logged = [];
  const clock = { now: () => 0, setTimer: () => ({ cancel() {} }), defer: (work) => slices.push(work) };
  const store = new Store();
  const backend = new BufferedBackend({
    clock,
    digest: nodeDigest,
    database: await open(store),
    onFailure: expect.unreachable,
  });
  const [inline, mvcc] = [mvccOver(new MemoryBackend()), mvccOver(backend)];
  const readers = new Readers({ clock, fileSpace: fileSpace ?? (() => undefined) });
  const logger = { log: (_level, message) => logged.push(message) };
  mvcc.hashRunner = { wantsHash: () => true, run: (hash) => hashCompaction({ clock, logger, readers, backend }, hash) };
  let index = 0;
  const write = (changes) => {
    for (const each of [inline, mvcc]) {
      const txn = each.begin();
      for (const [key, value] of changes)
        value === undefined ? txn.deletePoint(key, { prevKv: false }) : txn.put(key, value, 0n);
      each.publish(txn);
    }
    backend.sealEntry(++index, 1);
  };
  const compact = (revision = mvcc.currentRevision()) => {
    inline.compact(revision);
    while (inline.compactionStep(1000));
    mvcc.compact(revision);
    backend.sealEntry(++index, 1);
  };
  const step = async ({ hashes = true } = {}) => {
    if (hashes) slices.shift()?.();
    mvcc.compactionStep(10);
    backend.sealEntry(index, 1);
    mvcc.completeCompactions();
    await new Promise(setImmediate);
  };
  const finish = async () => {
    while (logged.length === 0 || mvcc.compactionPending) await step();
    return logged.pop();
  };
  return { clock, store, backend, readers, inline, mvcc, write, compact, step, finish };
}

test.each([1, 2, 12])("the hash from two roots is etcd's, with %i keys", async (keys) => {
  const draw = drawFrom(keys);
  const { inline, mvcc, write, compact, finish } = await twins();
  for (let round = 0; round < 80; round++) {
    const previous = mvcc.compactRevision();
    while (mvcc.currentRevision() < previous + 4) {
      write(
        Array.from({ length: 1 + draw(3) }, () => [`k${draw(keys)}`, draw(2) === 0 ? undefined : Uint8Array.of(round)]),
      );
    }
    compact(previous + 1 + draw(4));
    expect(await finish()).toBe("finished compaction hash");
    expect(mvcc.compactionHashes()[0]).toEqual(inline.compactionHashes()[0]);
    if (round % 10 === 9) for (const each of [inline, mvcc]) each.restore();
  }
});

/** Each takes a slice of a hash. */
const largeValues = ["a", "b", "c"].map((key) => [key, new Uint8Array(1 << 20)]);

test("this compaction and the next remove their history while the hash is under way", async () => {
  const { inline, mvcc, write, compact, step, finish } = await twins();
  write(largeValues);
  compact();
  await finish();
  write([["a"]]);
  compact();
  const [expected] = inline.compactionHashes();
  write([["b"], ["c"]]);
  compact();
  await step();
  for (let steps = 0; steps < 10; steps++) await step({ hashes: false });
  expect([mvcc.compactionPending, mvcc.counts.compactedRows]).toEqual([false, 4]);
  expect(mvcc.hasStableHash(expected.hashRevision)).toBe(false);
  await finish();
  expect(mvcc.compactionHashes()[0]).toEqual(expected);
});

test.each([
  [10, 2e9, [180, 90, 90, 90]],
  [10, 1e9, []],
  [200_000, 2e9, [1000, 1000]],
])(
  "slices of %i ms pause for ten minutes if the file fits into %i free bytes",
  async (sliceMs, freeBytes, expected) => {
    const { clock, write, compact, finish } = await twins(() => ({ fileBytes: 1e9, unusedBytes: 0, freeBytes }));
    write([...largeValues, ["d", new Uint8Array(1 << 20)]]);
    compact();
    let nowMs = 0;
    const pauses = [];
    // The first slice has two scans.
    const { scan } = TreeReader.prototype;
    onTestFinished(() => vi.restoreAllMocks());
    vi.spyOn(TreeReader.prototype, "scan").mockImplementation(function (...args) {
      nowMs += sliceMs;
      return scan.apply(this, args);
    });
    clock.now = () => nowMs;
    clock.setTimer = (delayMs, callback) => {
      if (nowMs > 0 && [9, 18].some((factor) => delayMs === Math.min(factor * sliceMs, 1000))) {
        pauses.push(delayMs);
        nowMs += delayMs;
        queueMicrotask(callback);
      }
      return { cancel() {} };
    };
    expect(await finish()).toBe("finished compaction hash");
    expect(pauses).toEqual(expected);
  },
);

test.each([0, 1, 2, 3])("a hash that is ended after %i steps holds back nothing", async (steps) => {
  const { store, backend, readers, mvcc, write, compact, step, finish } = await twins();
  write(largeValues);
  write([["a"]]);
  compact();
  for (let left = steps; left > 0; left--) await step();
  readers.freeSpace();
  expect(await finish()).toBe("gave up compaction hash");
  write([["b"]]);
  await backend.flush();
  expect([mvcc.compactionHashes(), mvcc.counts.compactedRows, await leftOver(store)]).toEqual([[], 1, 0]);
});

test("a compaction that is given up leaves no hash", async () => {
  const { mvcc, write, compact, step, finish } = await twins();
  write([["a", Uint8Array.of(1)]]);
  compact();
  await step();
  mvcc.close();
  expect([await finish(), mvcc.compactionHashes()]).toEqual(["gave up compaction hash", []]);
});
