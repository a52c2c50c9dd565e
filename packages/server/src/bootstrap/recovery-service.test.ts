import { expect, test, vi } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { MemoryDisk } from "../storage/memory/memory-disk.js";
import { RecoveryService } from "./recovery-service.js";
import { hasPlan, readPlan } from "./stored-plan.js";

const [config, directory] = [{ dataDir: "/data", maxLearners: 1 }, "/data/member"];
const log = { lastIndex: 10, lastTerm: 2, leaderlessTimeouts: 10 };
const request = { action: "apply", source: "1", lost: ["m3", "m4", "m5"], timeMs: 0 };
const unavailable = (reason) => ({ kind: "failed", code: "unavailable", reason: expect.stringContaining(reason) });

function reported(id, more) {
  const raft = { term: 2, leader: "0", committedIndex: 9, appliedIndex: 9, revision: 5, connected: [], alarms: [] };
  const view = { id, memberIds: ["1", "2", "3", "4", "5"], ...raft, log, ...more };
  const probe = more === undefined ? { kind: "failed", error: "" } : { kind: "responded", view };
  return { id, name: `m${id}`, isLearner: false, probe };
}

/** Member 1 of five has had no leader for ten election timeouts. `own` and `other` change the views of members 1 and 2. */
async function prepare({ own = {}, other = {}, backups = undefined } = {}) {
  const env = { disk: new MemoryDisk({ forgets: () => false }), clock: new FakeClock(), logger: new FakeLogger() };
  await env.disk.makeDirectory(directory);
  const demoted = [];
  const durable = { lastIndex: 10 };
  const member = {
    ...{ memberId: 1n, clusterId: 7n, leader: 0n, isLeader: false, clock: env.clock },
    ...{ electionTimeoutMs: 100, requestTimeoutMs: 700, lessor: { count: 3 }, quarantine: { isActive: false } },
    metrics: { learnerPromoteFailures: { with: () => ({}) } },
    membership: { lastRecovery: { source: "2" }, demotedIds: () => [...demoted] },
    get logView() {
      return { ...log, ...durable, ...(this.leader !== 0n && { leaderlessTimeouts: 0 }) };
    },
    moveLeader: vi.fn((_, done) => done()),
    waitApplied: vi.fn((_, done) => done(true)),
    // Member 8 has not caught up.
    forwardPromotion: vi.fn(({ id }, done) => {
      if (id !== 8n) demoted.splice(demoted.indexOf(id), 1);
      done(id === 8n ? { refusal: "learnerNotReady" } : { members: [] });
    }),
  };
  await env.clock.advance(1000);
  const members = [reported("1", own), reported("2", other), ...["3", "4", "5"].map((id) => reported(id))];
  const service = new RecoveryService(env, config, member, { report: async () => ({ members }), backups });
  return { env, member, members, demoted, durable, service };
}

test("a survey has the facts for a plan, and reads the backup store only without a leader", async () => {
  const backups = vi.fn(async () => ({ revision: 8, showsLife: false }));
  const { service, member, members } = await prepare({ backups });
  expect(await service.handle({ action: "survey" })).toEqual({
    ...{ kind: "survey", report: { members }, learnersMax: 1, leaseCount: 3, last: { source: "2" } },
    backups: { revision: 8, showsLife: false },
  });
  backups.mockRejectedValueOnce(new Error("no route"));
  expect(await service.handle({ action: "survey" })).toMatchObject({ backups: undefined, backupError: "no route" });
  member.leader = 2n;
  expect(await service.handle({ action: "survey" })).toMatchObject({ backups: undefined, backupError: undefined });
});

test("an accepted plan is stored and logged, and nothing else is served afterwards", async () => {
  const { env, service } = await prepare();
  const responses = Promise.all([service.handle(request), service.handle(request)]);
  expect(await responses).toEqual([{ kind: "accepted", revision: 1e9 + 6 }, unavailable("under way")]);
  expect(await readPlan(env.disk, directory)).toEqual({
    ...{ clusterId: "7", source: "1", lastIndex: 10, lastTerm: 2, kept: ["2"] },
    ...{ revision: 1e9 + 6, index: 5e8 + 3, term: 1002 },
  });
  expect(env.logger.lines).toMatchObject([
    { level: "warn", fields: { lost: request.lost, removed: [], kept: ["m2"] } },
  ]);
  expect(await service.handle({ action: "survey" })).toEqual(unavailable("under way"));
});

test.each([
  ["another survivor's term", { other: { term: 50 } }, { term: 1050 }],
  [
    "the index and the unapplied entries of a survivor that cannot be the source",
    { other: { log: undefined, committedIndex: 2e9, appliedIndex: 2e9 - 30, revision: 70 } },
    { index: 2e9 + 1000, revision: 1e9 + 100 },
  ],
  ["the backups", { backups: async () => ({ revision: 400, showsLife: false }) }, { revision: 1e9 + 400 }],
])("without a usable clock, the jump begins above %s", async (_, given, expected) => {
  const { env, service } = await prepare(given);
  await service.handle(request);
  expect(await readPlan(env.disk, directory)).toMatchObject(expected);
});

test("the clock of etcdctl is used if that of the source is behind", async () => {
  const { service } = await prepare();
  expect(await service.handle({ ...request, timeMs: Date.UTC(2020) + 1e10 })).toMatchObject({ revision: 1e12 });
});

test.each([
  ["is for another source", {}, { source: "2" }, unavailable("another member than the source")],
  ["leaves out a lost member", {}, { lost: ["m3"] }, { kind: "refused", code: "lost" }],
  ["passes over a better log", { other: { log: { ...log, lastIndex: 11 } } }, {}, unavailable("m2 has a better log")],
])("a request that %s stores nothing, and may be repeated", async (_, given, more, expected) => {
  const { env, service } = await prepare(given);
  for (let n = 0; n < 2; n++) expect(await service.handle({ ...request, ...more })).toMatchObject(expected);
  expect(await hasPlan(env.disk, directory)).toBe(false);
});

test.each([
  ["gets a leader", ({ member }) => Object.assign(member, { leader: 2n })],
  ["gets an entry", ({ durable }) => Object.assign(durable, { lastIndex: 11 })],
  ["is quarantined", ({ member }) => Object.assign(member.quarantine, { isActive: true })],
])("a source that %s during the survey stores nothing", async (_, change) => {
  const parts = await prepare();
  const response = parts.service.handle(request);
  change(parts);
  expect(await response).toEqual(unavailable("state has changed"));
  expect(await hasPlan(parts.env.disk, directory)).toBe(false);
});

test("a plan whose directory cannot be synced is removed, so that no later start acts on it", async () => {
  const { env, service } = await prepare();
  env.disk.syncDirectory = () => Promise.reject(new Error("EIO"));
  const reason = expect.stringMatching(/cannot store the plan: .*EIO/);
  expect(await service.handle(request)).toEqual({ kind: "failed", code: "invalid", reason });
  expect(await hasPlan(env.disk, directory)).toBe(false);
});

test("a promotion needs a leader, passes over a member that is behind, and makes one voter at a time", async () => {
  const { service, member, demoted } = await prepare();
  demoted.push(8n, 2n, 3n);
  expect(await service.handle({ action: "promote" })).toEqual(unavailable("no leader"));
  member.leader = 4n;
  for (const waiting of [["8", "3"], ["8"], ["8"]]) {
    expect(await service.handle({ action: "promote" })).toEqual({ kind: "promoted", waiting });
  }
});

test("a promotion that takes longer than a request is given up", async () => {
  const { env, service, member, demoted } = await prepare();
  demoted.push(2n);
  Object.assign(member, { leader: 4n, waitApplied: vi.fn() });
  const response = service.handle({ action: "promote" });
  await env.clock.advance(member.requestTimeoutMs);
  expect(await response).toEqual({ kind: "promoted", waiting: ["2"] });
  member.waitApplied.mock.calls[0][1](true);
  expect(member.forwardPromotion).not.toHaveBeenCalled();
});

const joins = { autoMembership: {} };

test.each([
  ["the source lacks --join, and a voter has it", {}, [2n]],
  ["the source has it too", { source: joins }, []],
  ["the source does not lead", { source: { isLeader: false } }, []],
  ["no member has it", { other: {} }, []],
  ["only a learner has it", { isLearner: true }, []],
  ["a former voter still waits", { waiting: [8n] }, []],
])("the leadership after a promotion if %s", async (_, given, expected) => {
  const { other = joins, source = {}, isLearner = false, waiting = [] } = given;
  const { service, member, members, demoted } = await prepare({ other });
  demoted.push(2n, ...waiting);
  member.leader = 1n;
  members[1].isLearner = isLearner;
  const response = service.handle({ action: "promote" });
  // The promotion has been forwarded by now, so that this member needs no Raft.
  Object.assign(member, { isLeader: true }, source);
  await response;
  expect(member.moveLeader.mock.calls.map(([id]) => id)).toEqual(expected);
});
