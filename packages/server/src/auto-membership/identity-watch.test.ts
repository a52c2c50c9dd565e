import { MessageType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { Callers } from "./callers.js";
import { ForceHistory } from "./force-history.js";
import { IdentityWatch } from "./identity-watch.js";

const urlOf = (id) => `http://m${id}:1`;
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
      membership: { members: () => [] },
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
