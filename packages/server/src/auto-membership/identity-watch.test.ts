import { expect, test, vi } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { Callers } from "./callers.js";
import { ForceHistory } from "./force-history.js";
import { IdentityWatch } from "./identity-watch.js";

const urlOf = (id) => `http://m${id}:1`;
const urls = [1, 2, 3].map(urlOf);
const keptMs = 3000;

function response(id, voters, more = {}) {
  const members = JSON.stringify(voters.map((voter) => ({ id: voter, peerURLs: [urlOf(voter)] })));
  const claim = { id: String(id), clusterId: "a", instance: "other", appliedIndex: 10, hasLeader: true, members };
  return { kind: "member", url: urlOf(id), isSubjectRemoved: false, ...claim, ...more };
}

/** Member 1 follows member 2, and gets a response from one other process. */
function watching(contact, { isConnected = true, disk = {} } = {}) {
  const [clock, logger, refuted] = [new FakeClock(), new FakeLogger(), vi.fn()];
  const [callers, history] = [new Callers(clock, keptMs, "ours"), new ForceHistory(disk, "/data")];
  const request = (url) => new Promise((resolve) => url === contact.url && resolve(contact));
  const parts = {
    ...{ env: { clock }, config: { electionMs: 100 }, exchange: { request, timeoutMs: 1000 }, intervalMs: 500 },
    ...{ join: { target: { kind: "urls", urls } }, size: { value: 3 }, callers, history },
  };
  const own = () => ({
    ...{ id: 1n, clusterId: 0xan, instance: "self", advertisedUrls: [urlOf(1)], reachedUrls: [], appliedIndex: 10 },
    ...{ clusterName: "ours", knownUrls: urls, removedIds: [], ...history.ids },
    members: [1n, 2n, 3n].map((id) => ({ id, peerUrls: [urlOf(id)] })),
  });
  const member = { clock, logger, leader: 2n, quarantine: {}, connections: { isActive: () => isConnected } };
  const ports = { own, refuted, move: { advance: vi.fn(), stop: vi.fn() } };
  new IdentityWatch(parts, { member, peers: { connectedSince: () => undefined } }, ports).start();
  return { clock, logger, refuted, callers, history };
}

const twin = response(1, [1, 2, 3]);

test("a member in a working quorum goes on beside its copy for as long as it is reached at its URL", async () => {
  const { clock, logger, refuted, callers } = watching(twin);
  callers.noteRequest({ recipientUrl: urlOf(1) });
  await settle();
  await clock.advance(keptMs);
  expect(refuted).not.toHaveBeenCalled();
  expect([logger.at("warn").length, logger.at("error").length]).toEqual([1, 1]);
  await clock.advance(2000);
  expect(refuted.mock.calls).toMatchObject([[{ kind: "duplicate" }]]);
});

test.each([
  ["it is reached only at another URL", "http://copy:1", true],
  ["it has no working quorum", urlOf(1), false],
])("a member stops for another process with its id when %s", async (_, recipientUrl, isConnected) => {
  const { refuted, callers } = watching(twin, { isConnected });
  callers.noteRequest({ recipientUrl });
  await settle();
  expect(refuted.mock.calls).toMatchObject([[{ kind: "duplicate" }]]);
});

test("a working quorum overrules a forced member although it cannot record that", async () => {
  const disk = { remove: () => Promise.reject(new Error("EIO")) };
  const forced = response(3, [3], { isSubjectRemoved: true, forceId: "f" });
  const { clock, logger, refuted, history } = watching(forced, { disk });
  await settle();
  await clock.advance(3000);
  expect(JSON.stringify(logger.at("warn"))).toContain("failed to record a forced cluster");
  expect(history.ids.overruledIds).toEqual(["f"]);
  expect(refuted).not.toHaveBeenCalled();
});
