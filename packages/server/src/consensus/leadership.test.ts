import { RaftState } from "@etcd-ts/raft";
import type { Membership } from "@etcd-ts/store";
import { describe, expect, test, vi } from "vitest";
import type { LogFields } from "../env.js";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { Leadership } from "./leadership.js";
import type { RaftLoop } from "./raft-loop.js";

const electionTimeoutMs = 1000;

/** Member 1 leads 2 and 3 in term 2. Member 9 is a learner. */
function setUp(voterIds = [1n, 2n, 3n]) {
  const clock = new FakeClock();
  const active = new Map([
    [2n, 5],
    [3n, 1],
  ]);
  const asked: bigint[] = [];
  const lines: LogFields[] = [];
  const loop = {
    isSuspended: false,
    isLeader: true,
    term: 2,
    softState: { lead: 1n, raftState: 2 },
    transferLeader: (id: bigint) => void asked.push(id),
  };
  const members = [...voterIds, 9n].map((id) => ({ id, isLearner: id === 9n }));
  const ports = {
    memberId: 1n,
    clock,
    logger: { log: (_level, _message, fields = {}) => void lines.push(fields) },
    loop: loop as unknown as RaftLoop,
    membership: {
      members: () => members,
      voters: () => members.filter(({ isLearner }) => !isLearner),
      member: (id) => members.find((each) => each.id === id),
      isRemoved: () => false,
    } as unknown as Membership,
    lessor: { demote: vi.fn() },
    heartbeatMs: 100,
    electionTimeoutMs,
    requestTimeoutMs: 7000,
    activeSince: (id) => active.get(id),
    oldRenewalsMs: () => 0,
    tickIdleMs: () => 0,
    linearizableRead: vi.fn(),
    askQuorum: vi.fn(),
    heartbeatsLate: vi.fn(),
    leaderFound: vi.fn(),
  };
  const leadership = new Leadership(Object.assign(ports, { successor: () => undefined, ...ports }));
  const leads = (id: bigint): void => {
    const softState = { lead: id, raftState: id === 1n ? RaftState.leader : RaftState.follower };
    Object.assign(loop, { isLeader: id === 1n, softState });
    leadership.softStateChanged(softState);
  };
  return { ports, loop, members, clock, active, asked, lines, leadership, leads };
}

test("a leader that stops hands over to the member connected longest", async () => {
  const { asked, lines, leadership, leads } = setUp();
  const stopping = leadership.transferBeforeStop();
  expect(asked).toEqual([3n]);
  leads(3n);
  await stopping;
  expect(lines.at(-1)).toEqual({ "transferee-member-id": "3" });
});

test("when that one goes away, the next is asked, and when all have gone, none is waited for", async () => {
  const { active, asked, lines, leadership } = setUp();
  const stopping = leadership.transferBeforeStop();
  active.delete(3n);
  leadership.ticked(100);
  await settle();
  expect(asked).toEqual([3n, 2n]);
  active.delete(2n);
  leadership.ticked(100);
  await stopping;
  const error = "the transferee went away before it led";
  expect(lines).toEqual([
    { "transferee-member-id": "3", error },
    { "transferee-member-id": "2", error },
  ]);
});

test("who does not take over has no longer than raft gives it", async () => {
  const { clock, active, lines, leadership } = setUp();
  active.delete(2n);
  const stopping = leadership.transferBeforeStop();
  await clock.advance(electionTimeoutMs);
  await stopping;
  const error = "etcdserver: request timed out, leader transfer took too long";
  expect(lines).toEqual([{ "transferee-member-id": "3", error }]);
});

describe("a member that resigns", () => {
  test("hands over to the preferred one of the connected voters", () => {
    const { ports, active, asked, leadership } = setUp([1n, 2n, 3n, 4n]);
    active.set(1n, 0).set(4n, 3).set(9n, 0);
    ports.successor = vi.fn(() => 2n);
    void leadership.resign();
    expect([ports.successor.mock.calls, asked]).toEqual([[[[3n, 4n, 2n]]], [2n]]);
  });

  test("keeps waiting for a successor that is connected", async () => {
    const { asked, leadership } = setUp();
    void leadership.resign();
    leadership.ticked(100);
    await settle();
    expect(asked).toEqual([3n]);
  });

  test.each([
    [999, 1000],
    [1000, 100],
  ])("%i ms after a forwarded write stays for another %i ms", async (agoMs, staysMs) => {
    const { clock, leadership, leads } = setUp();
    await clock.advance(5000);
    leadership.proposalForwarded();
    await clock.advance(agoMs);
    const startMs = clock.now();
    const stayedMs = leadership.resign().then(() => clock.now() - startMs);
    leads(3n);
    await clock.advance(2000);
    expect(await stayedMs).toBe(staysMs);
  });

  test.each([
    ["follows", 2n],
    ["leads and has no successor", 1n],
  ])("does not wait if it %s", async (_, leader) => {
    const { active, leadership, leads } = setUp();
    active.clear();
    leads(leader);
    expect(await Promise.race([leadership.resign().then(() => "resigned"), settle()])).toBe("resigned");
  });
});

describe("move-leader", () => {
  test.each([
    ["on a follower", { isLeader: false }, 1n, "notLeader"],
    ["on a leader with a hung disk", { isSuspended: true }, 2n, "notLeader"],
    ["to an unknown member", {}, 8n, "badLeaderTransferee"],
    ["to a learner", {}, 9n, "badLeaderTransferee"],
    ["to the leader", {}, 1n, undefined],
  ])("%s ends without a transfer", (_, change, to, refusal) => {
    const [{ loop, asked, leadership }, done] = [setUp(), vi.fn()];
    Object.assign(loop, change);
    leadership.moveLeader(to, done);
    expect([done.mock.calls, asked]).toEqual([[[refusal]], []]);
  });

  test("succeeds only when the named member leads", async () => {
    const [{ clock, loop, leadership, leads }, done] = [setUp(), vi.fn()];
    leadership.moveLeader(2n, done);
    loop.isTransferring = true;
    expect(leadership.isTransferring).toBe(true);
    await clock.advance(6999);
    leads(3n);
    expect(done).not.toHaveBeenCalled();
    leads(2n);
    await clock.advance(1);
    expect(done.mock.calls).toEqual([[undefined]]);
  });

  test.each([
    ["begins", 1n, [2n], []],
    ["fails if leadership is lost", 3n, [], [["notLeader"]]],
  ])(
    "waits after an early election until the usual lease extension is enough, and then %s",
    async (_, leader, ids, results) => {
      const [{ ports, clock, asked, leadership, leads }, done] = [setUp(), vi.fn()];
      ports.oldRenewalsMs = () => 2300;
      leadership.moveLeader(2n, done);
      await clock.advance(1299);
      expect(asked).toEqual([]);
      leads(leader);
      await clock.advance(1);
      expect([asked, done.mock.calls]).toEqual([ids, results]);
    },
  );
});

describe("a change of the leader", () => {
  test("is announced once, also when a hung disk causes it", () => {
    const { ports, loop, leadership, leads } = setUp();
    const seen = [];
    const unsubscribe = leadership.onLeaderChange(() => seen.push(leadership.leader));
    for (const id of [0n, 2n, 2n, 0n, 1n]) leads(id);
    expect(ports.leaderFound).toHaveBeenCalledTimes(2);
    for (const isSuspended of [true, true, false]) {
      loop.isSuspended = isSuspended;
      leadership.ticked(100);
    }
    unsubscribe();
    leads(3n);
    expect(seen).toEqual([2n, 0n, 1n, 0n, 1n]);
  });

  test("is followed by the beginning of its term", () => {
    const [{ leadership }, listener] = [setUp(), vi.fn()];
    const unsubscribe = leadership.onTermBegan(listener);
    leadership.termBegan();
    unsubscribe();
    leadership.termBegan();
    expect(listener).toHaveBeenCalledOnce();
  });

  test("stops the old leader from expiring leases", () => {
    const { ports, leads } = setUp();
    leads(1n);
    expect(ports.lessor.demote).not.toHaveBeenCalled();
    leads(0n);
    expect(ports.lessor.demote).toHaveBeenCalledOnce();
  });

  test.each([
    ["a candidate has begun a term", {}, true],
    ["the leader was removed", { term: 2, removed: 2n }, true],
    ["the leader has fallen silent", { term: 2 }, false],
    ["an election timeout has passed", { afterMs: 1000 }, false],
    ["a removed leader has a successor", { removed: 2n, softState: { lead: 3n } }, false],
    ["this member's disk hangs", { isSuspended: true }, false],
  ])("whether it is worth waiting for when %s", async (_, { afterMs = 999, removed, ...change }, expected) => {
    const { ports, clock, loop, leadership, leads } = setUp();
    ports.membership.isRemoved = (id) => id === removed;
    leads(2n);
    await clock.advance(5000);
    leads(0n);
    Object.assign(loop, { term: 3 }, change);
    await clock.advance(afterMs);
    expect(leadership.isChangingLeader).toBe(expected);
  });
});

describe("the confirmation of leadership", () => {
  /** Member 1 leads five voters. At 5000 ms, members 3 and 5 respond to a heartbeat. */
  async function leaderOfFive(lastResponse = {}) {
    const member = setUp([1n, 2n, 3n, 4n, 5n]);
    const { clock, leadership } = member;
    await clock.advance(5000);
    for (const change of [{ from: 3n }, lastResponse]) {
      const { sentAtMs, ...message } = { from: 5n, term: 2, sentAtMs: 5000, ...change };
      leadership.followerResponded(message, sentAtMs);
    }
    const confirm = () => {
      let result = "asks a quorum";
      leadership.confirm((leads) => (result = leads));
      return result;
    };
    return { ...member, confirm };
  }

  test("needs no request for half an election timeout after a quorum was sent the heartbeats it responded to", async () => {
    const { clock, confirm } = await leaderOfFive({ sentAtMs: 4900 });
    await clock.advance(399);
    expect([confirm(), confirm()]).toEqual([true, true]);
    await clock.advance(1);
    expect(confirm()).toBe("asks a quorum");
  });

  test.each([
    ["of another term", { term: 1 }],
    ["of a learner", { from: 9n }],
    ["without a stamp", { sentAtMs: undefined }],
    ["with a stamp from the future", { sentAtMs: 5001 }],
  ])("does not count a response %s", async (_, response) => {
    expect((await leaderOfFive(response)).confirm()).toBe("asks a quorum");
  });

  test("does not count responses from before the last election", async () => {
    const { leads, confirm } = await leaderOfFive();
    confirm();
    leads(1n);
    expect(confirm()).toBe("asks a quorum");
  });

  test("fails at once while the disk hangs", async () => {
    const [{ loop, leadership, confirm }, done] = [await leaderOfFive(), vi.fn()];
    loop.isSuspended = true;
    leadership.confirmByQuorum(done);
    expect([confirm(), done.mock.calls]).toEqual([false, [[false]]]);
  });

  test("asks a quorum while a tick is overdue", async () => {
    const { ports, confirm } = await leaderOfFive();
    ports.tickIdleMs = () => 300;
    expect(confirm()).toBe("asks a quorum");
  });

  test.each([
    ["the quorum agrees", undefined, 299, true],
    ["the request fails", "timeout", 299, "asks a quorum"],
    ["another tick is late before the quorum agrees", undefined, 300, "asks a quorum"],
  ])("asks a quorum after a late tick: %s", async (_, refusal, idleMs, next) => {
    const { ports, leadership, confirm } = await leaderOfFive();
    leadership.ticked(300);
    expect(confirm()).toBe("asks a quorum");
    leadership.ticked(idleMs);
    ports.askQuorum.mock.lastCall[0](refusal);
    expect(confirm()).toBe(next);
  });

  test.each([1n, 2n])("by a read holds only if this member still leads afterwards (leader %s)", (leader) => {
    const [{ ports, leadership, leads }, done] = [setUp(), vi.fn()];
    leadership.confirmByQuorum(done);
    leads(leader);
    ports.linearizableRead.mock.lastCall[0](undefined);
    expect(done.mock.calls).toEqual([[leader === 1n]]);
  });
});

test("a member counts as heard for an election timeout after its response, and an unknown one never", async () => {
  const { clock, leadership } = setUp();
  const heard = () => [2n, 3n, 8n, 9n].filter((id) => leadership.hasHeardFrom(id));
  await clock.advance(5000);
  for (const from of [2n, 8n, 9n]) leadership.followerResponded({ from, term: 2 }, undefined);
  await clock.advance(999);
  expect(heard()).toEqual([2n, 9n]);
  await clock.advance(1);
  expect(heard()).toEqual([]);
});

test.each([
  { idleMs: 201, leader: 1n, memberCount: 2, count: 1 },
  { idleMs: 200, leader: 1n, memberCount: 2, count: 0 },
  { idleMs: 201, leader: 2n, memberCount: 2, count: 0 },
  { idleMs: 201, leader: 1n, memberCount: 1, count: 0 },
])("heartbeats are late after two intervals, on a leader of others: %o", ({ idleMs, leader, memberCount, count }) => {
  const { ports, members, leadership, leads } = setUp();
  members.length = memberCount;
  leads(leader);
  leadership.ticked(idleMs);
  expect(ports.heartbeatsLate).toHaveBeenCalledTimes(count);
});

test.each([
  ["shortly before this member was elected", 1n, 3001, "timeoutDueToLeaderFail"],
  ["two election timeouts before that", 1n, 3000, "timeout"],
  ["when this member was elected", 1n, 5000, "timeout"],
  ["while this leader reached only half of the voters", 1n, 5, "timeoutDueToConnectionLost"],
  ["while this follower reached the leader", 3n, 5, "timeout"],
  ["shortly before another member was elected", 3n, 3001, "timeout"],
  ["for a leader that is not connected", 4n, 5000, "timeoutDueToConnectionLost"],
  ["without a leader", 0n, 5000, "timeout"],
])("the timeout of a proposal made %s", async (_, leader, startedAt, reason) => {
  const { clock, leadership, leads } = setUp([1n, 2n, 3n, 4n]);
  await clock.advance(5000);
  leads(leader);
  expect(leadership.timeoutReason(startedAt)).toBe(reason);
});
