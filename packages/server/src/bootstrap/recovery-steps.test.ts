import { bytesFromLatin1, messageBytes } from "@etcd-ts/api";
import { AlarmType, encodeInternalRaftRequest, sizeInternalRaftRequest } from "@etcd-ts/api/etcdserverpb";
import { EntryType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { Wal } from "../storage/wal/wal.js";
import { DatabaseBehindLogError } from "./matching-snapshot-record.js";
import { openStorage } from "./open-storage.js";
import { openWithPlaceholder } from "./placeholder.js";
import { hasPlan, removePlan, writePlan } from "./stored-plan.js";
import * as testing from "./testing/memory-member.js";

const { adding, change, defaults, directories, member } = testing;
const jump = { index: 5000, term: 900, revision: 10_000 };
const plan = { clusterId: "7", source: "1", lastIndex: 7, lastTerm: 2, kept: ["2", "4"], ...jump };

/** Member 1 has three voters and a learner. Its last three entries are not known to be committed. */
async function prepare(differences = {}, last = [adding(5n), change("removeNode", 2n), change("removeNode", 1n)]) {
  const env = testing.memberEnv();
  const founding = [adding(1n), adding(2n), adding(3n), adding(4n, { isLearner: true })];
  await testing.writeLog(env, { entries: [...founding, ...last], commit: 4 });
  await testing.writeDatabase(env, "lmdb-1", { owner: testing.ownMetadata, isLive: true });
  await writePlan(env.disk, member, { ...plan, ...differences });
  return env;
}

const open = (env) => openStorage(env, defaults, directories, testing.storageOptions(env));

test("the source becomes the only voter at the plan's position, also for the next start", async () => {
  const env = await prepare();
  for (let start = 0; start < 2; start++) {
    const { state, log, live } = await open(env);
    expect(log.log.initialState()).toMatchObject({
      hardState: { term: 900, commit: 5000 },
      confState: { voters: [1n], learners: [2n, 4n] },
    });
    expect([log.markedIndex, state.mvcc.currentRevision(), state.mvcc.compactRevision()]).toEqual([
      5000, 10_000, 10_000,
    ]);
    expect([state.membership.removedIds(), state.membership.demotedIds()]).toEqual([[3n, 5n], [2n]]);
    expect(await hasPlan(env.disk, member)).toBe(false);
    await Promise.all([log.wal.close(), live.backend.close()]);
  }
});

const codec = { size: sizeInternalRaftRequest, encode: encodeInternalRaftRequest };
const requests = [
  { put: { key: bytesFromLatin1("key") } },
  ...[3n, 2n].map((memberId) => ({ alarm: { action: 1, memberId, alarm: AlarmType.NOSPACE } })),
].map((request) => ({ type: EntryType.normal, data: messageBytes(codec, { header: { id: 1n }, ...request }) }));

test.each([
  ["the snapshot record", () => vi.spyOn(Wal.prototype, "saveReceivedSnapshot")],
  ["the edit of the database", () => vi.spyOn(Wal.prototype, "save")],
  ["the removal of the plan", (env) => vi.spyOn(env.disk, "remove")],
])("after a failure before %s, the next start has every entry, and only the survivors' alarms", async (_, spyOn) => {
  const env = await prepare({}, requests);
  const spy = spyOn(env).mockRejectedValue(new Error("the disk has failed"));
  await expect(open(env).finally(() => spy.mockRestore())).rejects.toThrow("the disk has failed");
  expect([env.opened.size, await hasPlan(env.disk, member)]).toEqual([0, true]);
  const { state, log } = await open(env);
  expect([log.log.lastIndex(), state.machine.applied.index, state.mvcc.keyCount]).toEqual([5000, 5000, 1]);
  expect(state.membership.lastRecovery).toMatchObject({ source: "1", keptRevision: 1, revision: 10_000 });
  expect([state.mvcc.compactRevision(), state.mvcc.currentRevision()]).toEqual([10_000, 10_001]);
  expect(state.alarms.get(AlarmType.NONE)).toMatchObject([{ memberId: 2n }]);
  expect(env.logger.at("warn")).toEqual([expect.stringContaining("recovered the cluster from this member")]);
  expect(await hasPlan(env.disk, member)).toBe(false);
});

test.each([{ lastIndex: 6 }, { lastTerm: 1 }, { term: 2 }])(
  "a plan that the log has overtaken is discarded: %j",
  async (old) => {
    const env = await prepare(old);
    const { state, log } = await open(env);
    expect([state.machine.applied.index, log.log.initialState().hardState.commit]).toEqual([0, 4]);
    expect(env.logger.at("warn")).toEqual([expect.stringContaining("discarded the recovery plan")]);
    expect(await hasPlan(env.disk, member)).toBe(false);
  },
);

test.each([{ source: "2" }, { clusterId: "8" }])("the plan of another member is refused: %j", async (other) => {
  await expect(open(await prepare(other))).rejects.toThrow("is that of another member");
});

test("a source that has lost its database does not go back to its old cluster", async () => {
  const env = await prepare();
  const cause = new DatabaseBehindLogError("lost");
  await expect(openWithPlaceholder(env, defaults, directories, testing.storageOptions(env), cause)).rejects.toBe(cause);
});

test("a forced start removes all others, and applies what is not known to be committed above its jump", async () => {
  const env = await prepare({}, requests);
  await removePlan(env.disk, member);
  vi.spyOn(env.clock, "wallTime").mockReturnValue(Date.UTC(2020) + 1e11);
  const forced = { ...defaults, forceNewCluster: true };
  const { state } = await openStorage(env, forced, directories, testing.storageOptions(env));
  expect([state.mvcc.compactRevision(), state.mvcc.currentRevision()]).toEqual([1e13, 1e13 + 1]);
  expect(state.membership.removedIds()).toEqual([2n, 3n, 4n]);
});

test.each([
  [10_000, [10_000, 10_000]],
  [0, [1, -1]],
])("restored members with a jump to %i all stay voters, and record their restore", async (revision, revisions) => {
  const restore = { state: "ab", timeMs: 1, ...jump, revision };
  const { state } = await open(await prepare({ lastIndex: 4, kept: ["2", "3", "4"], revision, restore }, []));
  expect([state.mvcc.currentRevision(), state.mvcc.compactRevision()]).toEqual(revisions);
  expect([state.membership.lastRestore, state.membership.lastRecovery]).toEqual([restore, undefined]);
  expect(state.membership.voters().map(({ id }) => id)).toEqual(expect.arrayContaining([1n, 2n, 3n]));
});
