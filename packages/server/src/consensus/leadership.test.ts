import { RaftState } from "@etcd-ts/raft";
import type { Membership } from "@etcd-ts/store";
import { expect, test } from "vitest";
import type { LogFields } from "../env.js";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { Leadership } from "./leadership.js";
import type { RaftLoop } from "./raft-loop.js";

const electionTimeoutMs = 1000;

/** Member 1 leads 2 and 3, and is asked to stop. */
function setUp() {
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
    softState: { lead: 1n, raftState: 2 },
    transferLeader: (id: bigint) => void asked.push(id),
  };
  const leadership = new Leadership({
    memberId: 1n,
    clock,
    logger: { log: (_level, _message, fields = {}) => void lines.push(fields) },
    loop: loop as unknown as RaftLoop,
    membership: { voters: () => [{ id: 1n }, { id: 2n }, { id: 3n }], members: () => [] } as unknown as Membership,
    lessor: { demote: () => {} } as never,
    heartbeatMs: 100,
    electionTimeoutMs,
    requestTimeoutMs: 7000,
    activeSince: (id) => active.get(id),
    oldRenewalsMs: () => 0,
    tickIdleMs: () => 0,
    linearizableRead: () => {},
    askQuorum: () => {},
    heartbeatsLate: () => {},
    leaderFound: () => {},
  });
  const leads = (id: bigint): void => {
    const softState = { lead: id, raftState: RaftState.follower };
    Object.assign(loop, { isLeader: false, softState });
    leadership.softStateChanged(softState);
  };
  return { clock, active, asked, lines, leadership, leads };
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
