import type { Entry, HardState } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { testEnv, withDirectory } from "../storage/wal/testing/directory.js";
import { Wal } from "../storage/wal/wal.js";
import { findMatchingRecord } from "./matching-snapshot-record.js";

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
