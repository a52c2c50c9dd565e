import { emptyConfState } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import {
  adding,
  change,
  emptyEntries,
  failWith,
  logOptions,
  memberEnv,
  ownMetadata,
  writeFile,
} from "../bootstrap/testing/memory-member.js";
import { listSegments } from "../storage/wal/log-reader.js";
import { frameAlignment, RecordType, writeFrame } from "../storage/wal/record.js";
import { Wal } from "../storage/wal/wal.js";
import { LogTail } from "./log-tail.js";
import { logOf } from "./testing/rows.js";

const save =
  (indexes, { term = 2, commit = 0, size = 1 } = {}) =>
  (wal) =>
    wal.save(
      { term, vote: 1n, commit },
      indexes.map((index) => ({ ...emptyEntries(1)[0], index, term, data: Buffer.alloc(size, "x") })),
    );
const snapshot = (index, term) => (wal) =>
  wal.saveSnapshot({ index, term, confState: { ...emptyConfState, voters: [1n] } });
const indexesOf = (entries) => entries?.map(({ index }) => index).join("");
const full = { size: logOptions.segmentSizeBytes };
const threeSegments = [save([1], full), save([2], full), save([3], { size: 2000 })];

async function written(writes) {
  const env = memberEnv();
  const wal = await Wal.create(env, "/data/wal", ownMetadata, logOptions);
  for (const write of writes) await write(wal);
  await wal.close();
  const changeSegment = async (position, edit) => {
    const path = `/data/wal/${(await listSegments(env.disk, "/data/wal"))[position].name}`;
    await writeFile(env, path, edit(Buffer.from(await env.disk.readFile(path))));
  };
  return { env, changeSegment, read: (index = 0) => LogTail.read(env, "/data/wal", index) };
}

test.each([
  ["keeps its uncommitted entries", [], "123", 1, false],
  ["drops the entries that a new leader has overwritten", [save([2], { term: 3, commit: 2 })], "12", 2, false],
  ["drops only an overwritten last entry", [save([3], { term: 3, commit: 1 })], "123", 1, false],
  ["keeps its entries after its own snapshot", [snapshot(3, 2)], "123", 3, false],
  ["drops its entries for a later snapshot", [snapshot(5, 2), save([6]), snapshot(5, 2)], "6", 5, false],
  ["drops its entries for a snapshot that contradicts them", [snapshot(2, 3)], "", 2, false],
  ["remembers a restore after later snapshots", [snapshot(4, 1), snapshot(5, 2)], "", 5, true],
])("a log %s", async (_, writes, ...expected) => {
  const [tail] = await (await written([save([1, 2, 3], { commit: 1 }), ...writes])).read();
  expect([indexesOf(tail.entries), tail.committed.index, tail.isRestored]).toEqual(expected);
  expect(tail).toMatchObject({ fault: undefined, isTorn: false, commitIndex: tail.committed.index });
  expect([...tail.metadata]).toEqual([...ownMetadata]);
});

test.each([
  [0, "123"],
  [2, "23"],
  [9, "3"],
])("the segments from index %i on have the entries %s", async (index, expected) => {
  const runs = await (await written(threeSegments)).read(index);
  expect(runs.map(({ entries }) => indexesOf(entries))).toEqual([expected]);
});

test.each([
  [
    "an earlier segment is a fault, and a new run follows",
    1,
    [
      ["1", true, false],
      ["3", false, false],
    ],
  ],
  ["the last segment is a torn write", 2, [["12", false, true]]],
])("a zeroed end of %s", async (_, position, expected) => {
  const { changeSegment, read } = await written(threeSegments);
  await changeSegment(position, (bytes) => bytes.fill(0, 1024));
  expect((await read()).map(({ entries, fault, isTorn }) => [indexesOf(entries), fault !== undefined, isTorn])).toEqual(
    expected,
  );
});

test("a segment of another log does not continue the run", async () => {
  const [own, other] = [await written(threeSegments), await written([save([1], { size: 5000 }), save([2], full)])];
  const { name } = (await listSegments(other.env.disk, "/data/wal"))[1];
  const foreign = await other.env.disk.readFile(`/data/wal/${name}`);
  await own.changeSegment(1, () => foreign);
  expect((await own.read()).map(({ entries }) => indexesOf(entries))).toEqual(["1", "3"]);
});

/** Frames records of up to 127 bytes, which the log's own writer would refuse. */
function segmentOf(records) {
  const segment = new Uint8Array(logOptions.segmentSizeBytes);
  let offset = 0;
  for (const [type, data] of records) {
    const payload = [0x08, type, 0x10, 0, ...(data ? [0x1a, data.length, ...data] : [])];
    segment.set(payload, offset + frameAlignment);
    offset = writeFrame(segment, offset, payload.length);
  }
  return segment;
}

const entryRecord = (index) => [RecordType.entry, [0x08, 0, 0x10, 2, 0x18, index]];

test.each([
  ["entry 3 follows entry 1", entryRecord(3)],
  ["malformed entry", [RecordType.entry, [0xff]]],
  ["malformed snapshot record", [RecordType.snapshot, [0xff]]],
])("a run ends with the fault %j although all checksums match", async (fault, record) => {
  const { env, changeSegment, read } = await written([]);
  env.digest = { crc32c: () => 0 };
  await changeSegment(0, () =>
    segmentOf([[RecordType.checksum], [RecordType.metadata, ownMetadata], entryRecord(1), record]),
  );
  expect(await read()).toMatchObject([{ entries: [{ index: 1 }], fault: expect.stringContaining(fault) }]);
});

test("a missing or unreadable log is a fault, but a bug is not", async () => {
  const read = (list) => LogTail.read({ disk: { list } }, "wal", 0);
  expect(await read(async () => [])).toMatchObject([
    { fault: "wal has no write-ahead log", isTorn: false, entries: [], last: { index: 0 } },
  ]);
  expect(await read(failWith("EIO"))).toMatchObject([{ fault: expect.stringContaining("EIO") }]);
  await expect(read(() => Promise.reject(new TypeError("a bug")))).rejects.toThrow("a bug");
});

test.each([
  ["223", 1, 2, "23", true],
  ["223", 3, 3, "", true],
  ["223", 2, 0, "3", true],
  ["223", 2, 3, undefined, false],
  ["223", 4, 3, undefined, false],
  ["..3", 2, 2, "3", true],
  ["..3", 1, 2, undefined, true],
  ["", 0, 0, "", true],
  ["", 1, 0, undefined, false],
])(
  "in the log %j, index %i of term %i is followed by %j, and may be included: %s",
  (text, index, term, ...expected) => {
    const log = logOf(text);
    expect([indexesOf(log.after({ index, term })), log.mayInclude({ index, term })]).toEqual(expected);
  },
);

const malformed = (byte) => ({ ...adding(1n), data: Uint8Array.of(byte) });

test.each([
  ["are equal", false, 2, adding(1n), adding(1n)],
  ["have different terms", false, 2, adding(1n), { ...adding(2n), term: 3 }],
  ["differ after the founding", true, 2, adding(1n), change("addNode", 1n)],
  ["describe one founder differently", false, 1, adding(1n), change("addNode", 1n)],
  ["add different founders", true, 1, adding(1n), adding(2n)],
  ["add and remove a founder", true, 1, adding(1n), change("removeNode", 1n)],
  ["differ and cannot be decoded", true, 1, malformed(0xff), malformed(0xfe)],
])("logs whose first entries %s contradict each other: %s", (_, expected, term, own, other) => {
  const longer = logOf("", {
    entries: [
      { index: 1, term, ...own },
      { index: 2, term },
    ],
  });
  expect(longer.contradicts(logOf("", { entries: [{ index: 1, term, ...other }] }))).toBe(expected);
});

test("a new leader's empty entry does not raise the commit index", async () => {
  const entry = { ...emptyEntries(1)[0], index: 1, term: 2 };
  const { read } = await written([(wal) => wal.save({ term: 2, vote: 1n, commit: 0 }, [entry])]);
  expect(await read()).toMatchObject([{ commitIndex: 0 }]);
});
