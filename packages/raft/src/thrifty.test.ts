/** The rules of docs/internals/peer-messages.md that the option `thrifty` turns on. */

import { expect, test } from "vitest";
import { bytesOf, electedLeader, storageWith, TestNode, votersTo } from "./testing/group.js";
import { createMessage, MessageType } from "./types.js";

const { app, appResp, heartbeat, heartbeatResp, readIndex, readIndexResp } = MessageType;
const names = { [app]: "app", [heartbeat]: "heartbeat", [readIndexResp]: "index" };
const shown = (messages) => messages.map(({ type, to }) => `${names[type]}>${to}`).join(" ");

/** A leader whose first entry all members have. */
function leaderOf(voters, confState = votersTo(voters), thrifty = true) {
  const leader = electedLeader(voters, { thrifty }, storageWith(confState));
  for (let id = 2; id <= voters; id++) leader.receive(appResp, { from: BigInt(id), index: 1 });
  return leader;
}

function request(leader, from, logTerm = leader.raft.term) {
  const entries = [{ type: 0, term: 0, index: 0, data: bytesOf("r") }];
  return leader.receive(readIndex, { from, term: 0, logTerm, entries });
}

function read(leader) {
  leader.node.readIndex(bytesOf("own"));
  return leader.work();
}

test("a follower writes its term into its request", () => {
  const follower = new TestNode(storageWith(votersTo(3)), { thrifty: true });
  follower.node.step(createMessage({ type: heartbeat, from: 2n, to: 1n, term: 7 }));
  follower.work();
  expect(read(follower)).toMatchObject([{ type: readIndex, from: 1n, to: 2n, term: 0, logTerm: 7 }]);
});

test("among three voters a follower's request confirms its own reads, and no others", () => {
  const leader = leaderOf(3);
  read(leader);
  expect(shown(request(leader, 2n))).toBe("index>2");
  expect(leader.reads).toEqual([]);
});

test.each([
  ["without a term, as Go's", () => request(leaderOf(3), 2n, 0)],
  ["of another term", () => request(leaderOf(3), 2n, 9)],
  ["of a learner", () => request(leaderOf(3, { ...votersTo(3), learners: [4n] }), 4n)],
  ["of a stranger", () => request(leaderOf(3), 9n)],
  ["among four voters", () => request(leaderOf(4), 2n)],
  ["of a voter of only one half", () => request(leaderOf(3, { ...votersTo(3), votersOutgoing: [1n, 2n, 4n] }), 3n)],
  ["to a leader without the option", () => request(leaderOf(3, votersTo(3), false), 2n)],
])("a request %s needs heartbeats", (_, sent) => {
  expect(new Set(sent().map(({ type }) => type))).toEqual(new Set([heartbeat]));
});

test("a leader asks the quorum that confirmed the previous read, and the others when it is told to", () => {
  const leader = leaderOf(3);
  const confirm = (from, [{ context }]) => leader.receive(heartbeatResp, { from, context });
  const first = read(leader);
  expect([shown(first), leader.node.hasUnaskedVoters]).toEqual(["heartbeat>2 heartbeat>3", false]);
  confirm(3n, first);
  confirm(2n, first);
  expect([shown(read(leader)), leader.node.hasUnaskedVoters, leader.reads]).toEqual(["heartbeat>3", true, [1]]);
  leader.node.askAllVoters();
  const again = leader.work();
  expect([shown(again), leader.node.hasUnaskedVoters]).toEqual(["heartbeat>2 heartbeat>3", false]);
  confirm(2n, again);
  expect([shown(read(leader)), leader.reads]).toEqual(["heartbeat>2", [1, 1]]);
});

test("a leader probes for a lost append once it has been unacknowledged for a whole heartbeat interval", () => {
  const leader = leaderOf(3);
  leader.node.propose(bytesOf("lost"));
  leader.work();
  const afterBeat = () => leader.tick() && shown(leader.receive(heartbeatResp));
  expect([afterBeat(), afterBeat()]).toEqual(["", "app>2"]);
});

test("a heartbeat tells a follower up to which index all members have the log", () => {
  const leader = leaderOf(3);
  leader.node.propose(bytesOf("second"));
  leader.work();
  leader.receive(appResp, { from: 2n, index: 2 });
  const follower = new TestNode(storageWith(votersTo(3), [1, 1]), { id: 2n });
  const told = () => follower.receive(heartbeat, leader.tick()[0]) && follower.node.replicatedIndex;
  expect(told()).toBe(1);
  leader.receive(appResp, { from: 3n, index: 2 });
  expect(told()).toBe(2);
});

test("a follower whose commits are held gets entries at once, and the commit index with `sendHeld`", () => {
  const leader = leaderOf(2);
  leader.node.hold(2n, "commits");
  for (const index of [2, 3]) {
    leader.node.propose(bytesOf("w"));
    expect(leader.work()).toMatchObject([{ entries: [{ index }], commit: 1 }]);
    expect(leader.receive(appResp, { index })).toEqual([]);
  }
  leader.node.sendHeld(2n);
  expect(leader.work()).toMatchObject([{ entries: [], commit: 3 }]);
});

test("large entries are sent once, after a probe without them has been acknowledged", () => {
  const leader = leaderOf(2);
  leader.node.reportUnreachable(2n);
  leader.node.propose(new Uint8Array(5000));
  const probes = [...leader.work(), ...leader.receive(heartbeatResp), ...leader.receive(heartbeatResp)];
  expect(probes).toMatchObject(Array(3).fill({ type: app, index: 1, entries: [], commit: 0 }));
  expect(leader.receive(appResp, { index: 1 })).toMatchObject([{ entries: [{ index: 2 }] }]);
  expect(leader.receive(appResp, { index: 1 })).toEqual([]);
});
