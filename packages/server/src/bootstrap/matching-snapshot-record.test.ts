import type { Entry, HardState } from "@etcd-ts/raft";
import { EntryType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { BootstrapError, LostRecordsError } from "../config/bootstrap-error.js";
import { testEnv, withDirectory } from "../storage/wal/testing/directory.js";
import { Wal } from "../storage/wal/wal.js";
import { DatabaseBehindLogError, findMatchingRecord, OtherLogError } from "./matching-snapshot-record.js";
import {
  change,
  directories,
  emptyEntries,
  failWith,
  logOptions,
  memberEnv,
  otherMetadata,
  ownMetadata,
  writeLog,
} from "./testing/memory-member.js";

const env = testEnv();
const confState = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

function entries(from: number, to: number): readonly Entry[] {
  return Array.from({ length: to - from + 1 }, (_, i) => ({ index: from + i, term: 1, type: 0, data: undefined }));
}

function state(commit: number): HardState {
  return { term: 1, vote: 1n, commit };
}

/** Entries 1 to 5, then the mark of a snapshot at index 9 that was received, then entries from `next` to 12. */
async function makeLog(directory: string, next: number): Promise<void> {
  const wal = await Wal.create(env, directory, new Uint8Array([8, 1]));
  await wal.save(state(5), entries(1, 5));
  await wal.saveReceivedSnapshot({ index: 9, term: 1, confState });
  if (next > 9) await wal.save(state(9), []);
  await wal.save(state(5), entries(next, 12));
  await wal.save(state(12), []);
  await wal.close();
}

async function open(directory: string, appliedIndex: number, knowsMember = () => true): Promise<readonly number[]> {
  const applied = { index: appliedIndex, term: 0 };
  const facts = { description: "the database", applied, owner: undefined, knowsMember };
  const { mark, read, check } = await findMatchingRecord(env, directory, facts);
  const opened = await Wal.open(env, directory, mark, { read, check });
  await opened.wal.close();
  return [mark.index, opened.entries[0]?.index ?? 0, opened.entries.at(-1)?.index ?? 0];
}

test("a member goes on from its own entries when a received snapshot never counted", () =>
  withDirectory(async (root) => {
    await makeLog(`${root}/wal`, 6);
    expect(await open(`${root}/wal`, 5)).toEqual([0, 1, 12]);
    expect(await open(`${root}/wal`, 9)).toEqual([9, 10, 12]);
  }));

test("a database from before a snapshot that did count is refused", () =>
  withDirectory(async (root) => {
    await makeLog(`${root}/wal`, 10);
    expect(await open(`${root}/wal`, 9)).toEqual([9, 10, 12]);
    const reason = "the database has applied index 5, the log begins after index 9";
    await expect(open(`${root}/wal`, 5)).rejects.toThrow(reason);
  }));

test.each([
  ["whose entries below it were superseded", 12],
  ["that nothing follows", 5],
])("so it is with a snapshot %s", (_name, ownLast) =>
  withDirectory(async (root) => {
    const wal = await Wal.create(env, `${root}/wal`, new Uint8Array([8, 1]));
    await wal.save(state(5), entries(1, ownLast));
    await wal.saveReceivedSnapshot({ index: 9, term: 2, confState });
    await wal.save({ ...state(9), term: 2 }, []);
    if (ownLast > 9) await wal.save(undefined, [{ index: 10, term: 2, type: 0, data: undefined }]);
    await wal.close();
    await expect(open(`${root}/wal`, 5)).rejects.toThrow("do not belong together");
  }),
);

test("a snapshot that counted is not passed over because a later record matches its entry", () =>
  withDirectory(async (root) => {
    const wal = await Wal.create(env, `${root}/wal`, new Uint8Array([8, 1]));
    await wal.save(state(5), entries(1, 12));
    await wal.saveReceivedSnapshot({ index: 9, term: 2, confState });
    await wal.save({ ...state(9), term: 2 }, []);
    await wal.save({ ...state(10), term: 2 }, [{ index: 10, term: 2, type: 0, data: undefined }]);
    await wal.saveSnapshot({ index: 10, term: 2, confState });
    await wal.close();
    await expect(open(`${root}/wal`, 5)).rejects.toThrow("the log begins after index 10");
  }));

test("the log of a restored member is not replayed onto an empty database", () =>
  withDirectory(async (root) => {
    const wal = await Wal.create(env, `${root}/wal`, new Uint8Array([8, 1]));
    await wal.save(state(1), [{ index: 1, term: 1, type: 1, data: new Uint8Array([24, 1]) }]);
    await wal.saveSnapshot({ index: 1, term: 1, confState });
    await wal.save(state(3), entries(2, 3));
    await wal.close();
    expect(await open(`${root}/wal`, 1)).toEqual([1, 2, 3]);
    await expect(open(`${root}/wal`, 0)).rejects.toThrow(
      "the database has applied index 0, the log begins after index 1",
    );
  }));

test("a database without an owner record must know the member once it has applied the entry that adds it", () =>
  withDirectory(async (root) => {
    const wal = await Wal.create(env, `${root}/wal`, new Uint8Array([8, 1]));
    const adding = (index, id) => ({ index, term: 1, type: 1, data: new Uint8Array([24, id]) });
    await wal.save(state(3), [adding(1, 2), ...entries(2, 2), adding(3, 1)]);
    await wal.close();
    expect(await open(`${root}/wal`, 2, () => false)).toEqual([0, 1, 3]);
    await expect(open(`${root}/wal`, 3, () => false)).rejects.toThrow("which the database does not know");
  }));

const { walDirectory } = directories;

/** Resolves with the index of the chosen record. */
async function match(log, { index, term = 2, ...more }, memory = memberEnv()) {
  if (log !== undefined) await writeLog(memory, log);
  const facts = { applied: { index, term }, knowsMember: () => true, ...more };
  const { mark, read, check } = await findMatchingRecord(memory, walDirectory, facts);
  await (await Wal.open(memory, walDirectory, mark, { ...logOptions, read, check })).wal.close();
  return mark.index;
}

const restoredLog = { term: 1, entries: [change("addNode", 1n), change("addNode", 2n)], snapshot: { index: 2 } };
const twoTerms = {
  entries: emptyEntries(9).map((entry, at) => ({ ...entry, term: at < 5 ? 2 : 3 })),
  snapshot: { index: 2 },
};
const stranger = { index: 1, knowsMember: () => false };

test.each([
  ["is another member's", {}, { index: 0, owner: otherMetadata }, OtherLogError, "belongs to member 2"],
  [
    "names an earlier log of this member",
    {},
    { index: 5, owner: Uint8Array.of(...ownMetadata, 24, 1) },
    OtherLogError,
    "more than once",
  ],
  ["is ahead of the log", {}, { index: 10 }, LostRecordsError, "ends at index 9"],
  ["was lost after a restore", restoredLog, { index: 0 }, DatabaseBehindLogError, "log begins after"],
  [
    "is this member's, but too old",
    restoredLog,
    { index: 1, owner: ownMetadata },
    DatabaseBehindLogError,
    "log begins after",
  ],
  ["is too old, and may be anybody's", restoredLog, { index: 1 }, BootstrapError, "log begins after"],
  ["was restored without this log", {}, { index: 2, isRestored: true }, BootstrapError, "was restored"],
  ["has another term", twoTerms, { index: 6 }, BootstrapError, "term 2 in the database and term 3"],
  [
    "lacks the member of the snapshot record",
    { snapshot: { index: 1, learners: [1n] } },
    stranger,
    BootstrapError,
    "does not know",
  ],
  [
    "lacks the learner that an entry adds",
    { entries: [change("addLearnerNode", 1n)] },
    stranger,
    BootstrapError,
    "does not know",
  ],
])("a database is refused if it %s", async (_name, log, database, type, text) => {
  const error = await match(log, database).catch((thrown) => thrown);
  expect([error.constructor, error.message]).toEqual([type, expect.stringContaining(text)]);
});

test.each([
  ["has the log's term at its index", twoTerms, { index: 5 }, 2],
  ["was restored with this log", restoredLog, { index: 2, term: 1, isRestored: true }, 2],
  [
    "names this log, whichever members it has",
    { snapshot: { index: 1, voters: [1n] } },
    { ...stranger, owner: ownMetadata },
    1,
  ],
  ["lacks a member that was only updated", { entries: [change("updateNode", 1n)] }, stranger, 0],
  [
    "has applied a request with the bytes of an addition",
    { entries: [{ ...change("addNode", 1n), type: EntryType.normal }] },
    stranger,
    0,
  ],
])("a database is accepted if it %s", async (_name, log, database, index) => {
  expect(await match(log, database)).toBe(index);
});

test("only an empty database may name another log than one that was never written to", async () => {
  const memory = memberEnv();
  await (await Wal.create(memory, walDirectory, ownMetadata, logOptions)).close();
  expect(await match(undefined, { index: 0, owner: otherMetadata }, memory)).toBe(0);
  await expect(match(undefined, { index: 1, owner: otherMetadata }, memory)).rejects.toThrow(OtherLogError);
});

test("a database between two snapshot records starts at the first, in spite of an uncommitted third", async () => {
  const memory = memberEnv();
  const wal = await Wal.create(memory, walDirectory, ownMetadata, logOptions);
  await wal.save(state(9), entries(1, 9));
  for (const index of [4, 8]) await wal.saveSnapshot({ index, term: 1, confState });
  await wal.saveReceivedSnapshot({ index: 20, term: 1, confState });
  await wal.close();
  expect(await match(undefined, { index: 6, term: 1 }, memory)).toBe(4);
});

test("a disk error during the search for an earlier record does not make the database count as lost", async () => {
  const memory = memberEnv();
  await writeLog(memory, { snapshot: { index: 5 } });
  const names = await memory.disk.list(walDirectory);
  memory.disk.list = vi.fn(failWith("EIO")).mockResolvedValueOnce(names);
  await expect(match(undefined, { index: 0 }, memory)).rejects.toThrow("EIO");
});

test("a hard state in any segment shows that another member's log has been in use", async () => {
  const memory = memberEnv();
  const wal = await Wal.create(memory, walDirectory, ownMetadata, logOptions);
  await wal.save(undefined, [{ index: 1, term: 1, type: 0, data: new Uint8Array(8192) }]);
  await wal.save(state(2), entries(2, 2));
  await wal.close();
  await expect(match(undefined, { index: 0, owner: otherMetadata }, memory)).rejects.toThrow(OtherLogError);
});
