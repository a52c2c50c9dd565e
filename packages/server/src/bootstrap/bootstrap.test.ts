import { MessageType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { DatabaseFileError } from "../storage/backend/database-file-error.js";
import { DatabaseDamagedError } from "../storage/checksums/damage.js";
import { WalError } from "../storage/wal/errors.js";
import { openMember } from "./bootstrap.js";
import {
  adding,
  checks,
  defaults,
  emptyEntries,
  failWith,
  logOptions,
  member,
  memberEnv,
  storageOptions,
  writeDatabase,
  writeLog,
} from "./testing/memory-member.js";

/** Starts member 1, which applies the entries. */
async function started(entries, flags, checkDatabase) {
  const env = { ...memberEnv(), process: {} };
  env.random.integer = () => 0;
  await writeLog(env, { entries });
  const failed = vi.fn();
  const options = {
    metrics: new MemberMetrics({ extensive: false }),
    limits: logOptions,
    failed,
    checkDatabase,
    checks,
  };
  const opened = await openMember(env, { ...defaults, ...flags }, options);
  opened.member.start();
  await env.clock.advance(10);
  const namesAfterStop = async () => {
    await Promise.all([opened.member.stop(), env.clock.advance(100)]);
    await opened.lock.release();
    return env.disk.list(member);
  };
  return { env, opened, failed, namesAfterStop };
}

const asVoter = [adding(2n), adding(1n)];
const asLearner = [adding(2n), adding(1n, { isLearner: true })];

test.each([
  ["has a peer", true, asVoter],
  ["is alone", false, [adding(1n)]],
])("a member that %s records the end of its log when it stops: %s", async (_, isRecorded, entries) => {
  const { namesAfterStop } = await started(entries);
  expect((await namesAfterStop()).includes("WAL_END")).toBe(isRecorded);
});

test.each([
  ["a voter", true, asVoter, {}, "--unsafe-rejoin"],
  ["a learner", false, asLearner, {}, "--learner"],
  ["a learner with --join", true, asLearner, { join: {} }, "--unsafe-rejoin"],
  ["a replica that does not know itself yet", false, [adding(2n)], { replica: true }, "--replica"],
])(
  "%s stops if it lacks entries that it has acknowledged, and stays out for good: %s",
  async (_, staysOut, entries, flags, advice) => {
    const { env, opened, failed, namesAfterStop } = await started(entries, flags);
    opened.member.receive({ type: MessageType.heartbeat, from: 2n, to: 1n, term: 2, commit: 20, entries: [] });
    await env.clock.advance(10);
    expect(failed.mock.calls).toMatchObject([[{ message: expect.stringContaining(advice) }]]);
    expect((await namesAfterStop()).includes("WAL_LOST")).toBe(staysOut);
  },
);

test("a member that runs without its database records a loss too", async () => {
  const damage = new DatabaseFileError("data.mdb", "is damaged");
  const { env, opened, namesAfterStop } = await started(asVoter, {}, () => Promise.reject(damage));
  opened.member.receive({ type: MessageType.heartbeat, from: 2n, to: 1n, term: 2, commit: 20, entries: [] });
  await env.clock.advance(10);
  expect(await namesAfterStop()).toContain("WAL_LOST");
});

/** Member 2 leads term 3, and sends the entry at `index`. */
function append(index) {
  const entries = [{ ...emptyEntries(1)[0], index, term: 3 }];
  return { type: MessageType.app, from: 2n, to: 1n, term: 3, index: index - 1, logTerm: 2, commit: index, entries };
}

test("a member whose committed entry a leader contradicts stops without a record, so that its writes can be saved", async () => {
  const { env, opened, failed, namesAfterStop } = await started(asVoter);
  opened.member.receive(append(2));
  await env.clock.advance(10);
  expect(failed.mock.calls).toMatchObject([[{ message: expect.stringContaining("Save them") }]]);
  expect(await namesAfterStop()).not.toContain("WAL_LOST");
});

test.each([
  ["truncated", true],
  ["removed", false],
])("a member whose log is %s stops, and records where it had ended: %s", async (code, isRecorded) => {
  const { env, opened, failed, namesAfterStop } = await started(asVoter);
  const error = new WalError(code, code, "wal");
  const fail = () => {
    throw error;
  };
  for (const file of env.opened) Object.assign(file, { writeAndSync: async () => fail(), writeAndSyncNow: fail });
  opened.member.receive(append(3));
  await env.clock.advance(10);
  expect(failed.mock.lastCall[0]).toBe(error);
  expect((await namesAfterStop()).includes("WAL_END")).toBe(isRecorded);
});

test("a member stops if its database cannot commit", async () => {
  const { env, failed } = await started(asVoter);
  (await env.openDatabase(`${member}/lmdb-1`)).commit = failWith("EIO");
  await env.clock.advance(2000);
  expect(failed.mock.lastCall).toMatchObject([{ code: "EIO" }]);
});

test.each([
  ["has a peer to repair it", false, asVoter],
  ["is alone", true, [adding(1n)]],
])("damage that a commit finds stops a member that %s: %s", async (_, stops, entries) => {
  const { env, failed } = await started(entries);
  const commit = vi.spyOn(await env.openDatabase(`${member}/lmdb-1`), "commit");
  commit.mockRejectedValue(new DatabaseDamagedError("data.mdb", "a block is wrong"));
  await env.clock.advance(2000);
  expect([commit.mock.calls.length, failed.mock.calls.length > 0]).toEqual([1, stops]);
});

test("a start that is refused releases the data directory", async () => {
  const env = { ...memberEnv(), process: {} };
  await writeDatabase(env, "lmdb-1", { index: 5, isLive: true });
  const metrics = new MemberMetrics({ extensive: false });
  await expect(openMember(env, defaults, { metrics, checks })).rejects.toThrow("has no write-ahead log");
  expect(await env.disk.lock(`${member}/LOCK`)).toBeDefined();
});

test("a second release writes nothing, since another process may have the directory by then", async () => {
  const { env, opened, namesAfterStop } = await started(asVoter);
  await namesAfterStop();
  await env.disk.remove(`${member}/WAL_END`);
  await opened.lock.release();
  expect(await env.disk.list(member)).not.toContain("WAL_END");
});

test("damage in a database that has been replaced does not stop the member", async () => {
  const { env, opened, failed } = await started([adding(1n)]);
  const replaced = opened.member.backend;
  const commit = vi.spyOn(await env.openDatabase(`${member}/lmdb-1`), "commit");
  commit.mockRejectedValue(new DatabaseDamagedError("data.mdb", "a block is wrong"));
  const { backend } = storageOptions(env).makeLive(await env.openDatabase(`${member}/lmdb-2`));
  Object.defineProperty(opened.member, "backend", { value: backend });
  await expect(replaced.flush()).rejects.toThrow("a block is wrong");
  expect(failed).not.toHaveBeenCalled();
});

test("a member whose database cannot be opened starts in quarantine", async () => {
  const { opened } = await started(asVoter, {}, () => Promise.reject(new DatabaseFileError("data.mdb", "is damaged")));
  expect(opened.member.quarantine).toMatchObject({ isActive: true, isWithoutDatabase: true });
});

test("a leader that hears from no quorum steps down", async () => {
  const { env, opened } = await started(asVoter, { preVote: false });
  await env.clock.advance(defaults.electionMs + defaults.heartbeatMs);
  const { term } = opened.member.raftStatus().hardState;
  opened.member.receive({ type: MessageType.voteResp, from: 2n, to: 1n, term, entries: [] });
  await env.clock.advance(10);
  expect(opened.member.isLeader).toBe(true);
  await env.clock.advance(3 * defaults.electionMs);
  expect(opened.member.isLeader).toBe(false);
});

test("a founder begins with the committed entry that adds it", async () => {
  const env = { ...memberEnv({ forgets: (path) => /\.wal|\/\d\.tmp$/.test(path) }), process: {} };
  env.random.integer = () => 0;
  const options = { metrics: new MemberMetrics({ extensive: false }), limits: logOptions, failed: vi.fn(), checks };
  const opened = await openMember(env, defaults, options);
  expect(opened.member.raftStatus().hardState).toMatchObject({ term: 1, commit: 1 });
});
