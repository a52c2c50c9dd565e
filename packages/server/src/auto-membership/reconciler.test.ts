import { addMemberChange, promoteMemberChange, removeMemberChange } from "@etcd-ts/store";
import { expect, test, vi } from "vitest";
import { Reconciler } from "./reconciler.js";
import { applying, leading, running, urlOf } from "./testing/join-parts.js";

/** By default the leader has one voter too many, which it may remove in its third round, after 300 ms. */
function reconciling(cluster = {}, statuses = {}) {
  const leader = leading(
    { 2: running(2), 3: running(3), 4: running(4), ...statuses },
    { voters: [1, 2, 3, 4], ...cluster },
  );
  const { parts, opened, member } = leader;
  const withdraw = vi.fn();
  Object.assign(member, {
    ...{ metrics: { autoMembership: {} }, preferredLeader: { successor: vi.fn() }, requestTimeoutMs: 500 },
    linearizableRead: vi.fn((done) => done()),
    waitForIndex: vi.fn((_index, _timeoutMs, done) => done(true)),
    proposeConfChange: vi.fn(() => withdraw),
    onLeaderChange: vi.fn(() => () => {}),
    moveLeader: vi.fn(),
  });
  const reconciler = new Reconciler(parts, opened);
  reconciler.start();
  const proposedAfter = async (ms) => {
    await parts.env.clock.advance(ms);
    expect(parts.env.logger.at("error")).toEqual([]);
    return member.proposeConfChange.mock.calls.map(([proposed]) => proposed);
  };
  return { ...leader, reconciler, withdraw, proposedAfter };
}

test("a surplus voter is removed after the stable time, once the leader has applied its whole log", async () => {
  const { member, raft, reconciler, proposedAfter } = reconciling();
  raft.progress = raft.progress.with(0, { id: 1n, next: 15 }).reverse();
  expect(await proposedAfter(250)).toEqual([]);
  expect(member.linearizableRead).not.toHaveBeenCalled();
  expect(reconciler.waiting).toEqual({ waitingFor: expect.stringContaining("too recently"), waitingCode: "other" });
  expect(await proposedAfter(50)).toEqual([removeMemberChange(4n)]);
  expect([member.waitForIndex.mock.lastCall[0], member.preferredLeader.leavingIds, reconciler.waiting]).toEqual([
    14,
    [4n],
    {},
  ]);
});

test("a stable learner is promoted", async () => {
  const { opened, proposedAfter } = reconciling({ voters: [1, 2], learners: [3] });
  const [isExpectedVoter] = opened.peers.expectVoters.mock.lastCall;
  expect(isExpectedVoter(3n)).toBe(false);
  expect(await proposedAfter(300)).toEqual([promoteMemberChange(3n)]);
  expect([3n, 9n].filter(isExpectedVoter)).toEqual([3n]);
});

test.each([
  [
    "responds",
    applying(3),
    [addMemberChange({ id: 3n, peerUrls: [urlOf(3)], isLearner: true, name: "", clientUrls: [] }, 1)],
    undefined,
  ],
  ["is silent", undefined, [], "A new member does not respond at its peer URL."],
])("an applicant becomes a learner only if the leader reaches it: it %s", async (_, status, changes, reason) => {
  const { reconciler, proposedAfter } = reconciling({ voters: [1, 2] }, { 3: status });
  for (const expected of [
    [[], undefined],
    [changes, reason],
  ]) {
    reconciler.noteApplicant({ id: "3", url: urlOf(3) });
    expect([await proposedAfter(100), reconciler.waiting.waitingFor]).toEqual(expected);
  }
});

test.each([
  [undefined, 2n],
  [4n, 4n],
])("a surplus leader hands over instead of removing itself: preferred %s, chosen %s", async (preferred, chosen) => {
  const { member, proposedAfter } = reconciling({ founders: [2, 3, 4] });
  member.preferredLeader.successor.mockReturnValue(preferred);
  expect(await proposedAfter(300)).toEqual([]);
  expect(member.preferredLeader.successor).toHaveBeenCalledWith([2n, 3n, 4n]);
  expect(member.moveLeader.mock.calls).toEqual([[chosen, expect.any(Function)]]);
});

test.each([
  ["it steps down", ({ member }) => Object.assign(member, { isLeader: false })],
  ["it is quarantined", ({ member }) => Object.assign(member.quarantine, { isActive: true })],
  ["it begins to hand over", ({ raft }) => Object.assign(raft, { leadTransferee: 2n })],
  ["it is elected anew", ({ raft }) => raft.hardState.term++],
  ["it is stopped", ({ reconciler }) => reconciler.stop()],
  ["it leaves Raft's configuration", ({ raft }) => raft.progress.shift()],
  [
    "it cannot apply its log",
    ({ member }) => member.waitForIndex.mockImplementation((_index, _ms, done) => done(false)),
  ],
  ["its observations become old", ({ parts }) => parts.env.clock.advance(1001)],
  ["the voter is removed by somebody else", ({ member }) => member.membership.members().pop()],
  [
    "an unobserved voter is added",
    ({ member }) => member.membership.members().push({ id: 5n, name: "", peerUrls: [] }),
  ],
  ["no quorum confirms it", () => {}, "timeout"],
])("a leader proposes nothing if, while it confirms its table, %s", async (_, event, refusal = undefined) => {
  const leader = reconciling();
  leader.member.linearizableRead.mockImplementation(() => {});
  await leader.proposedAfter(300);
  await event(leader);
  leader.member.linearizableRead.mock.lastCall[0](refusal);
  expect(await leader.proposedAfter(0)).toEqual([]);
});

test("a new term starts all durations again, and a follower plans nothing", async () => {
  const { member, raft, reconciler, proposedAfter } = reconciling();
  await proposedAfter(250);
  raft.hardState.term++;
  expect(await proposedAfter(200)).toEqual([]);
  member.isLeader = false;
  expect([await proposedAfter(500), member.preferredLeader.leavingIds, reconciler.waiting]).toEqual([[], [], {}]);
});

test.each([
  ["is applied", 1, 0, ({ member }) => member.proposeConfChange.mock.lastCall[1]({ kind: "applied" })],
  [
    "is refused",
    0,
    0,
    ({ member }) => member.proposeConfChange.mock.lastCall[1]({ kind: "refused", reason: "timeout" }),
  ],
  ["outlasts its leader", 0, 1, ({ member }) => member.onLeaderChange.mock.lastCall[0]()],
  ["times out", 0, 1, ({ parts }) => parts.env.clock.advance(500)],
])("a proposal that %s is counted %i times and withdrawn %i times", async (_, steps, withdrawals, event) => {
  const leader = reconciling();
  await leader.proposedAfter(300);
  await event(leader);
  expect(await leader.proposedAfter(100)).toHaveLength(2);
  expect(leader.parts.steps.record).toHaveBeenCalledTimes(steps);
  expect(leader.withdraw).toHaveBeenCalledTimes(withdrawals);
});

test("observations still count after two request timeouts", async () => {
  const { member, proposedAfter } = reconciling();
  member.linearizableRead.mockImplementation((done) => member.clock.setTimer(1000, done));
  expect(await proposedAfter(1300)).toHaveLength(1);
});

test("a stop during a round ends that round and all later ones", async () => {
  const { parts, opened, member, reconciler, proposedAfter } = reconciling();
  expect(() => new Reconciler(parts, opened).stop()).not.toThrow();
  await proposedAfter(250);
  const refresh = vi.spyOn(parts.size, "refresh");
  parts.exchange.request.mockImplementationOnce(async () => {
    reconciler.stop();
    return running(2);
  });
  expect(await proposedAfter(500)).toEqual([]);
  expect([refresh.mock.calls.length, member.linearizableRead.mock.calls.length]).toEqual([1, 0]);
});
