import { MessageType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { change } from "../bootstrap/testing/memory-member.js";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { Callers } from "./callers.js";
import { ForceHistory } from "./force-history.js";
import { IdentityWatch } from "./identity-watch.js";
import { readRecord } from "./join-record.js";
import { ownIdentity } from "./own-identity.js";
import { askedHosts, hangs, joinParts, openedMember, running, urlOf } from "./testing/join-parts.js";

const urls = [1, 2, 3].map(urlOf);
const keptMs = 3000;
/** No record can be written. */
const disk = { remove: () => Promise.reject(new Error("EIO")) };

function response(id, voters, more = {}) {
  const members = JSON.stringify(voters.map((voter) => ({ id: voter, peerURLs: [urlOf(voter)] })));
  const claim = { id: String(id), clusterId: "a", instance: "other", appliedIndex: 10, hasLeader: true, members };
  return { kind: "member", url: urlOf(id), isSubjectRemoved: false, ...claim, ...more };
}

/** Member 1 follows member 2, and gets a response from one other process. */
function watching(contact, { isConnected = true, voterIds } = {}) {
  const [clock, logger, stopMember] = [new FakeClock(), new FakeLogger(), vi.fn()];
  const [callers, history] = [new Callers(clock, keptMs, "ours"), new ForceHistory(disk, "/data")];
  const request = (url) => new Promise((resolve) => url === contact.url && resolve(contact));
  const parts = {
    ...{
      env: { clock, disk, logger },
      config: { electionMs: 100 },
      exchange: { request, timeoutMs: 1000 },
      intervalMs: 500,
    },
    ...{ join: { target: { kind: "urls", urls } }, size: { value: 3 }, callers, history },
  };
  const own = () => ({
    ...{ id: 1n, clusterId: 0xan, instance: "self", advertisedUrls: [urlOf(1)], reachedUrls: [], appliedIndex: 10 },
    ...{
      clusterName: "ours",
      knownUrls: urls,
      removedIds: [],
      ...history.ids,
      log: voterIds && { voterIds, learnerIds: [] },
    },
    members: [1n, 2n, 3n].map((id) => ({ id, peerUrls: [urlOf(id)] })),
  });
  const member = {
    ...{ clock, logger, leader: 2n, quarantine: {}, connections: { isActive: () => isConnected } },
    ...{
      memberId: 1n,
      membership: { members: () => [], member: () => undefined },
      appliedTerm: 5,
      raftStatus: () => ({ hardState: { term: 5 } }),
    },
  };
  const ports = { own, stopMember, move: { advance: vi.fn(), stop: vi.fn() } };
  const watch = new IdentityWatch(parts, { member, peers: { connectedSince: () => undefined } }, ports);
  watch.start();
  return { watch, clock, logger, stopMember, callers, history };
}

const twin = response(1, [1, 2, 3]);

test("a member in a working quorum goes on beside its copy for as long as it is reached at its URL", async () => {
  const { clock, logger, stopMember, callers } = watching(twin);
  callers.noteRequest({ recipientUrl: urlOf(1) });
  await settle();
  await clock.advance(keptMs);
  expect(stopMember).not.toHaveBeenCalled();
  expect([logger.at("warn").length, logger.at("error").length]).toEqual([1, 1]);
  await clock.advance(2000);
  expect(stopMember.mock.calls).toEqual([[expect.stringContaining("its files are a copy")]]);
});

test.each([
  ["it is reached only at another URL", "http://copy:1", true],
  ["it has no working quorum", urlOf(1), false],
])("a member stops for another process with its id when %s", async (_, recipientUrl, isConnected) => {
  const { stopMember, callers } = watching(twin, { isConnected });
  callers.noteRequest({ recipientUrl });
  await settle();
  expect(stopMember.mock.calls).toEqual([[expect.stringContaining("its files are a copy")]]);
});

test("a working quorum overrules a forced member although it cannot record that", async () => {
  const forced = response(3, [3], { isSubjectRemoved: true, forceId: "f" });
  const { clock, logger, stopMember, history } = watching(forced);
  await settle();
  await clock.advance(3000);
  expect(JSON.stringify(logger.at("warn"))).toContain("failed to record a forced cluster");
  expect(history.ids.overruledIds).toEqual(["f"]);
  expect(stopMember).not.toHaveBeenCalled();
});

test.each([
  ["heartbeat", 5, [1n], { isIgnored: true, stops: 1 }],
  ["vote", 6, [1n], { isIgnored: true, stops: 0 }],
  ["vote", 5, [1n], { isIgnored: false, stops: 0 }],
  ["heartbeat", 6, [1n, 2n, 3n], { isIgnored: false, stops: 0 }],
])(
  "asking about another member's %s of term %i stops nobody, and handling it may (%#)",
  async (type, term, voterIds, outcome) => {
    const { watch, stopMember } = watching({}, { voterIds });
    const message = { type: MessageType[type], from: 3n, term };
    const isIgnored = watch.mustIgnore(message);
    await settle();
    expect(stopMember).not.toHaveBeenCalled();
    if (isIgnored) watch.handleIgnored(message);
    await settle();
    expect({ isIgnored, stops: stopMember.mock.calls.length }).toEqual(outcome);
  },
);

/** A watch that has not been started, of a member that can write its records. It is connected to any `state.leader`. */
function watchOf(statuses, { state, isMoving = false, ...files } = {}) {
  const parts = joinParts(statuses, { founders: [9] });
  const opened = openedMember(parts, files);
  const member = Object.assign(opened.member, state);
  opened.peers.connectedSince = (id) => (id === 0n ? undefined : 0);
  const ports = {
    own: () => ownIdentity(parts, opened, []),
    stopMember: vi.fn(),
    move: { advance: vi.fn(), stop: vi.fn(), isPending: isMoving },
  };
  const outcome = async (ms = 50) => {
    await parts.env.clock.advance(ms);
    return { stops: ports.stopMember.mock.calls.length, record: await readRecord(parts.env.disk, "/data") };
  };
  return { watch: new IdentityWatch(parts, opened, ports), parts, member, outcome };
}

const following = { state: { leader: 2n } };
const remover = (id) => running(id, [2, 3, 4], { isSubjectRemoved: true });

test.each([
  ["a follower", following, [1, 9]],
  ["a follower that is moving", { ...following, isMoving: true }, [9]],
  ["a quarantined follower", { state: { leader: 2n, quarantine: { isActive: true } } }, [1, 2, 3, 9]],
  ["a leader", { state: { leader: 1n, isLeader: true } }, [1, 2, 3, 9]],
  ["a member without a leader", {}, [1, 2, 3, 9]],
  ["a member whose log removes another", { entries: [change("removeNode", 3n)], commit: 11 }, [1, 2, 9]],
])("%s asks the founders, and those members that would not call it", async (_, given, hosts) => {
  const { watch, parts, outcome } = watchOf({}, given);
  watch.start();
  expect(await outcome()).toEqual({ stops: 0 });
  expect([askedHosts(parts), parts.env.logger.lines]).toEqual([hosts, []]);
  expect(parts.exchange.request).toHaveBeenCalledWith(urlOf(9), expect.objectContaining({ subjectId: "1" }));
  expect(watch.reports).toEqual({ rivals: [], mismatches: [] });
});

test.each([
  ["one of two voters", 0, { ...following, voters: [1, 2] }],
  ["a learner", 1, { ...following, voters: [2, 3], learners: [1] }],
  ["a sole voter", 1, { state: { leader: 1n, isLeader: true }, voters: [1] }],
])("only a working quorum outweighs a peer's claim of a removal: %s stops %i times", async (_, stops, given) => {
  const { watch, outcome } = watchOf({ 9: remover(9) }, given);
  watch.start();
  expect((await outcome()).stops).toBe(stops);
});

test("a member that has lost its leader waits for an election before it yields, and records where the cluster is", async () => {
  const { watch, parts, member, outcome } = watchOf({ 9: remover(9) }, following);
  watch.start();
  member.leader = 0n;
  expect(await outcome(700)).toEqual({ stops: 0 });
  parts.callers.noteRequest({ senderUrl: urlOf(8) });
  const record = { kind: "removed", finding: expect.any(String), contacts: expect.arrayContaining([urlOf(8)]) };
  expect(await outcome(100)).toMatchObject({ stops: 1, record });
});

test("a member stops without a record if another cluster has the machines of its quorum", async () => {
  const { watch, outcome } = watchOf({ 2: running(2, [2], { clusterId: "b" }) }, { voters: [1, 2] });
  watch.start();
  expect(await outcome()).toEqual({ stops: 1 });
});

test.each([
  ["start", "stop", 4],
  ["stop", "start", 0],
])("after %s and %s, a watch neither asks again nor acts", async (first, second, requests) => {
  const { watch, parts, outcome } = watchOf({ 2: remover(2) });
  watch[first]();
  watch[second]();
  expect(await outcome(300)).toEqual({ stops: 0 });
  expect(parts.exchange.request).toHaveBeenCalledTimes(requests);
});

test.each([
  ["it has applied the removal", { 2: running(2) }, { removed: [1], ...following }],
  ["nobody disputes it", {}, {}],
])(
  "reports of a removal stop a member once, and leave the proof to its next start, if %s",
  async (_, statuses, given) => {
    const { watch, parts, outcome } = watchOf(statuses, given);
    parts.callers.noteRequest({ senderUrl: urlOf(8) });
    for (let i = 0; i < 2; i++) void watch.handleRemovalReport();
    expect(await outcome()).toEqual({ stops: 1, record: { kind: "removed", id: "1", contacts: urls } });
  },
);

test("a disputed report of a removal is checked at most once in a round", async () => {
  const statuses = { 2: running(2) };
  const { watch, parts, outcome } = watchOf(statuses);
  for (const stops of [0, 0, 1]) {
    void watch.handleRemovalReport();
    expect((await outcome(60)).stops).toBe(stops);
    statuses[2] = remover(2);
  }
  expect(parts.exchange.request).toHaveBeenCalledWith(urlOf(2), expect.objectContaining({ subjectId: "1" }));
});

test("a removal that the lost leader confirms does not wait for other members", async () => {
  const { watch, member, outcome } = watchOf({ 2: remover(2), 3: hangs }, following);
  watch.start();
  member.leader = 0n;
  void watch.handleRemovalReport();
  expect((await outcome()).stops).toBe(1);
});

test.each([
  ["entries from its own leader", false, { type: MessageType.app, from: 2n }],
  ["entries from a leader that it has removed", true, { type: MessageType.app, from: 3n }],
  ["a vote request of its current term", false, { type: MessageType.vote, from: 3n }],
])("a sole voter goes on after %s, and ignores the message: %s", async (_, isIgnored, message) => {
  const { watch, outcome } = watchOf({}, { ...following, voters: [1], removed: [2, 3] });
  expect(watch.mustIgnore({ ...message, term: 6 })).toBe(isIgnored);
  if (isIgnored) watch.handleIgnored(message);
  expect(await outcome()).toEqual({ stops: 0 });
});
