import { bytesFromLatin1 as bytes } from "@etcd-ts/api";
import { Budget, runToEnd } from "@etcd-ts/store";
import { StoreFixture } from "@etcd-ts/store/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Clock } from "../../env.js";
import { nodeDigest } from "../../platform/encoding/digest.js";
import { replaceFile } from "../backend/directory.js";
import { MemoryDisk } from "../memory/memory-disk.js";
import { FrameFile } from "./checkpoint-files.js";
import { Checkpointer, checkpointLimits } from "./checkpointer.js";
import { loadCheckpoint } from "./load-checkpoint.js";

const limits = {
  ...checkpointLimits,
  revisionsMin: 10,
  appendMs: 0,
  changesBytesMin: 300,
  compactionWaitMs: 0,
  pieceBytes: 40,
};
const clock: Clock = {
  now: () => 0,
  wallTime: () => 0,
  defer: (callback) => void setImmediate(callback),
  setTimer(_ms, callback) {
    setImmediate(callback);
    return { cancel() {} };
  },
};

/** A store with a checkpoint on a disk in memory. */
class Subject {
  readonly store = new StoreFixture({
    backend: { commitOperations: Number.POSITIVE_INFINITY, onCommitRequest: () => undefined },
    indexChunkKeys: 4,
  });
  readonly disk = new MemoryDisk({ forgets: () => false });
  readonly logs: string[] = [];
  readonly env = {
    clock,
    disk: this.disk,
    digest: nodeDigest,
    logger: { log: (_: string, text: string, fields?: object) => void this.logs.push(text + JSON.stringify(fields)) },
  };
  owner = bytes("owner");
  checkpointer!: Checkpointer;

  static async filled(): Promise<Subject> {
    const subject = new Subject();
    await subject.disk.makeDirectory("/m");
    await replaceFile(subject.disk, "/m", "CURRENT", "lmdb-1\n");
    await subject.start();
    for (let at = 0; at < 20; at++) subject.store.put(`k${at}`, "v");
    await subject.settle();
    return subject;
  }

  /** Returns how many rows the start has read; undefined when it had no checkpoint. */
  async start(): Promise<number | undefined> {
    const { store, env, owner } = this;
    store.restart();
    const { backend, machine, mvcc } = store;
    const loaded = await loadCheckpoint(env, "/m", backend, owner);
    const add = loaded && vi.spyOn(loaded.rows, "add");
    if (loaded !== undefined) runToEnd(machine.restoreTask(backend, new Budget(Number.POSITIVE_INFINITY), loaded.rows));
    const commit = async (): Promise<void> => backend.commit();
    const durable = Object.assign(backend, { dataBytes: () => 0, whenDurable: commit, flush: commit });
    const ports = { mvcc, machine, backend: () => durable, isUsable: () => true };
    this.checkpointer = new Checkpointer({ env, memberDirectory: "/m", owner, loaded: loaded?.facts, limits }, ports);
    return add?.mock.calls.length;
  }

  async settle(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      this.checkpointer.update();
      await new Promise(setImmediate);
    }
  }

  /** All that the index says: the keys at every revision, and those of each lease. */
  dump(): unknown {
    const { store } = this;
    const { mvcc } = store;
    mvcc.validate();
    const first = Math.max(1, mvcc.compactRevision());
    const ranges = Array.from({ length: mvcc.currentRevision() - first + 1 }, (_, at) =>
      store.range("\0", "\0", { revision: first + at, keysOnly: true }),
    );
    return { ranges, hash: store.hashKv(0), leased: [1n, -2n].map((id) => store.leases.keysOf(id).sort()) };
  }

  /** Starts again, and checks the index against one that is built from the rows. */
  async restart(): Promise<number | undefined> {
    this.store.restart();
    const expected = this.dump();
    const rowsRead = await this.start();
    expect(this.dump()).toEqual(expected);
    return rowsRead;
  }

  async flipByte(name: string, offset: number): Promise<void> {
    const file = await this.disk.open(`/m/index/${name}`, "write");
    await file.write(offset, [(await file.read(offset, 1)).map((byte) => byte ^ 4)]);
  }
}

test.each([1, 2, 3])("writes, compactions and crashes during checkpoints lose nothing, seed %i", async (seed) => {
  const subject = await Subject.filled();
  const { store } = subject;
  let state = seed;
  const random = (bound: number): number => {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    return (state >>> 8) % bound;
  };
  for (const id of [1n, -2n]) store.apply({ leaseGrant: { id, ttl: 60 } });
  const rowsRead: (number | undefined)[] = [];
  for (let step = 1; step <= 600; step++) {
    const key = `k${random(30)}`;
    const kind = random(20);
    if (kind < 11) store.apply({ put: { key: bytes(key), value: bytes("v"), lease: [0n, 1n, -2n][random(3)] ?? 0n } });
    else if (kind < 15) store.deleteRange(key, random(4) === 0 ? `${key}z` : "");
    else if (kind < 16) store.compact(store.mvcc.currentRevision() - random(8), { work: false });
    else store.machine.compactionStep(5);
    subject.checkpointer.update();
    // A few steps of the checkpoint, so that the next write falls within it.
    for (let steps = random(12); steps > 0; steps--) await Promise.resolve();
    if (step % 60 !== 0) continue;
    await subject.settle();
    store.put(key, "not in the checkpoint");
    store.backend.commit();
    store.put(key, "lost");
    store.backend.crash();
    rowsRead.push(await subject.restart());
  }
  expect(new Set(rowsRead)).toEqual(new Set([1]));
  expect(subject.logs.filter((line) => line.startsWith("wrote")).length).toBeGreaterThan(2);
  // No row was left behind by a compaction that a restart interrupted.
  await subject.checkpointer.stop();
  subject.checkpointer.discard();
  store.put("last", "v");
  store.compact(store.mvcc.currentRevision());
  let rows = 0;
  store.mvcc.scanRecords(0, 0, Number.MAX_SAFE_INTEGER, () => ++rows > 0);
  expect(rows).toBe(store.mvcc.keyCount);
});

test("after a clean stop no row is read", async () => {
  const subject = await Subject.filled();
  subject.store.deleteRange("k1", "k2");
  await subject.checkpointer.stop();
  expect(await subject.restart()).toBe(0);
});

test("a compaction waits until the checkpoint covers it", async () => {
  const subject = await Subject.filled();
  const { store } = subject;
  store.deleteRange("k1", "");
  store.put("k2", "v");
  store.compact(store.mvcc.currentRevision(), { work: false });
  for (let step = 0; step < 20; step++) store.machine.compactionStep(100);
  expect(store.mvcc.counts.compactedRows).toBe(0);
  await subject.settle();
  store.compactAll();
  expect([store.mvcc.counts.compactedRows, await subject.restart()]).toEqual([3, 0]);
});

test.each([
  ["that can wait gives way to a compaction", 70, 1],
  ["that is overdue is finished before a compaction", 200, 2],
])("a new base %s", async (_name, puts, basesBefore) => {
  const subject = await Subject.filled();
  const { store, checkpointer } = subject;
  const bases = () => subject.logs.filter((line) => line.startsWith("wrote")).length;
  for (let at = 0; at < puts; at++) store.put(`k${at % 20}`, "w");
  // The first update appends the changes, and the second begins a base.
  checkpointer.update();
  await new Promise(setImmediate);
  checkpointer.update();
  expect(checkpointer.isWritingBase).toBe(true);
  store.compact(store.mvcc.currentRevision(), { work: false });
  await subject.settle();
  store.compactAll();
  expect([store.mvcc.counts.compactedRows, bases()]).toEqual([puts, basesBefore]);
  await subject.settle();
  expect([bases(), await subject.restart()]).toEqual([2, 0]);
});

test("a checkpoint that cannot be written holds up no compaction", async () => {
  const subject = await Subject.filled();
  const { store } = subject;
  vi.spyOn(subject.disk, "open").mockRejectedValueOnce(new Error("disk full"));
  store.deleteRange("k1", "");
  store.put("k2", "v");
  store.compact(store.mvcc.currentRevision(), { work: false });
  await subject.settle();
  store.compactAll();
  expect([await subject.disk.list("/m"), await subject.restart()]).toEqual([["CURRENT"], undefined]);
});

test("a checkpoint gives way on a nearly full disk", async () => {
  const subject = await Subject.filled();
  Object.assign(subject.disk, { freeBytes: () => 10 << 20 });
  subject.store.put("k2", "v");
  subject.store.compact(subject.store.mvcc.currentRevision(), { work: false });
  await subject.settle();
  expect(subject.logs).toContainEqual(expect.stringContaining("bytes are free on the disk"));
  expect(await subject.disk.list("/m")).toEqual(["CURRENT"]);
});

test("damaged changes are read from the rows", async () => {
  const subject = await Subject.filled();
  subject.store.deleteRange("k1", "");
  await subject.settle();
  await subject.flipByte("changes-21", 34);
  expect(await subject.restart()).toBe(1);
});

test.each<[string, string, (subject: Subject) => unknown]>([
  ["is damaged", "damaged at offset", (subject) => subject.flipByte("keys", 120)],
  ["is cut short", "damaged at offset", async ({ disk }) => (await disk.open("/m/index/keys", "write")).truncate(200)],
  ["is another member's", "another database", (subject) => Object.assign(subject, { owner: bytes("other") })],
  ["is of a replaced database", "another database", ({ disk }) => replaceFile(disk, "/m", "CURRENT", "lmdb-2\n")],
  [
    "lacks a deletion that was compacted",
    "compacted beyond",
    ({ store, checkpointer }) => {
      checkpointer.discard();
      store.deleteRange("k1", "");
      store.put("k2", "v");
      store.compact(store.mvcc.currentRevision());
    },
  ],
  [
    "is newer than the database",
    "ahead",
    async (subject) => {
      vi.spyOn(subject.store.backend, "commit").mockImplementation(() => {});
      subject.store.put("k2", "v");
      await subject.settle();
      subject.store.backend.crash();
    },
  ],
])("a checkpoint that %s is ignored, and then replaced", async (_name, reason, spoil) => {
  const subject = await Subject.filled();
  await spoil(subject);
  expect(await subject.restart()).toBeUndefined();
  expect(subject.logs.at(-1)).toContain(reason);
  await subject.settle();
  expect(await subject.restart()).toBe(0);
});

test("changes from before an older copy was laid over the directory never enter the index", async () => {
  const [abandoned, subject] = [await Subject.filled(), await Subject.filled()];
  // Both histories end with the same key, so the rows that a start samples agree.
  for (const keys of [["x"], ["z", "k1"]]) {
    for (const key of keys) abandoned.store.put(key, "v");
    await abandoned.checkpointer.stop();
    await abandoned.restart();
  }
  const path = "/m/index/changes-22";
  await (await subject.disk.open(path, "write")).write(0, [(await abandoned.disk.readFile(path))!]);
  await subject.restart();
  await subject.settle();
  subject.store.put("x", "v");
  await subject.settle();
  for (const key of ["y", "k1"]) subject.store.put(key, "v");
  subject.store.backend.commit();
  expect(await subject.restart()).toBe(2);
});

test("a file that fails to close neither fails the stop nor loses its changes", async () => {
  const subject = await Subject.filled();
  subject.store.deleteRange("k1", "k2");
  const close = vi.spyOn(FrameFile.prototype, "close").mockRejectedValueOnce(new Error("EIO"));
  onTestFinished(() => close.mockRestore());
  await subject.checkpointer.stop();
  expect(close).toHaveBeenCalledOnce();
  expect(await subject.restart()).toBe(0);
});
