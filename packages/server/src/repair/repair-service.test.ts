import { expect, test, vi } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import {
  copyPath,
  headersTo,
  indexHeader,
  outvotedPath,
  requestPath,
  revisionHeader,
  tokenHeader,
} from "./protocol.js";
import { RepairService } from "./repair-service.js";

test.each([
  ["needs an alarm if it does not know the request", async () => ({ status: 404 }), false],
  ["needs no alarm if it accepts the report", async () => ({ status: 204 }), true],
  ["is left to the next check if that fails too", () => Promise.reject(new Error("reset")), true],
])("an outvoted member is tried at its second URL, and %s", async (_, second, expected) => {
  const post = vi.fn(second).mockRejectedValueOnce(new Error("reset"));
  const member = { membership: { member: () => ({ peerUrls: ["http://a:1", "http://b:1"] }) } };
  const local = { memberId: 1n, clusterId: 9n, peerUrls: () => [] };
  const service = new RepairService({ local, member, network: { post } });
  expect(await service.reportOutvoted(2n, 5)).toBe(expected);
  expect(post.mock.calls.map(([{ url }]) => new URL(url).hostname)).toEqual(["a", "b"]);
});

test.each([
  [1, "doubt"],
  [2, "outvoted"],
])("a learner that is reported as outvoted beside %i voters calls %s", async (voterCount, expected) => {
  const calls: string[] = [];
  const members = [1n, 2n, 3n].map((id) => ({ id, isLearner: id > voterCount }));
  const data = { doubt: () => calls.push("doubt"), settled: async () => {} };
  const quarantine = { data, outvoted: () => calls.push("outvoted") };
  const member = { memberId: 3n, quarantine, membership: { members: () => members } };
  const local = { memberId: 3n, clusterId: 9n, peerUrls: () => [] };
  const headers = { ...headersTo({ ...local, memberId: 1n }, 3n), [revisionHeader]: "5" };
  const lowerCase = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
  new RepairService({ local, member }).handle({
    method: "POST",
    target: outvotedPath,
    headers: lowerCase,
    respond() {},
  });
  expect(calls).toEqual([expected]);
});

/** Member 1 of the voters 1 to 3 is damaged. With `peerIds`, it has no database. */
function setUp(peerIds?: bigint[]) {
  const clock = new FakeClock();
  const members = [1n, 2n, 3n].map((id) => ({ id, peerUrls: [`http://m${id}`] }));
  const data = { doubt: vi.fn(), settled: async () => {} };
  const quarantine = {
    data,
    finding: "a bad row",
    isWithoutDatabase: peerIds !== undefined,
    may: () => false,
    outvoted: vi.fn(),
  };
  const membership = { members: () => members, member: (id) => members.find((each) => each.id === id) };
  const installer = { pauseForCopy: () => ({ indexMin: 1 }), resume() {} };
  const member = { memberId: 1n, clock, installer, membership, metrics: { repair: {} }, quarantine };
  const local = { memberId: 1n, clusterId: 9n, peerUrls: () => [] };
  const [connect, post] = [vi.fn(), vi.fn(() => Promise.reject(new Error("reset")))];
  const ports = { clock, logger: { log() {} }, network: { post }, random: { bytes: () => [] } };
  const service = new RepairService({ ...ports, local, member, peerIds, connect });
  /** Resolves with the status, or with "passed on" if the request is left to other handlers. */
  const send = async (target, { from = 2n, clusterId = 9n, urls = [], method = "POST", revision = "5" } = {}) => {
    const identity = headersTo({ memberId: from, clusterId, peerUrls: () => urls }, 1n);
    const headers = { ...identity, [revisionHeader]: revision, [tokenHeader]: "0".repeat(32), [indexHeader]: "1" };
    const respond = vi.fn();
    if (!service.handle({ method, target, headers, respond })) return "passed on";
    await settle();
    return respond.mock.lastCall?.[0];
  };
  return { service, members, quarantine, connect, post, send };
}

test.each([
  [outvotedPath, {}, 204],
  [`${outvotedPath}?a=b`, {}, 204],
  [outvotedPath, { method: "GET" }, 405],
  [outvotedPath, { clusterId: 8n }, 412],
  [outvotedPath, { from: 4n }, 403],
  [outvotedPath, { revision: "x" }, 400],
  [requestPath, {}, 409],
  [requestPath, { from: 4n }, 403],
  [copyPath, {}, 403],
  ["/members", {}, "passed on"],
])("only a member's well-formed report outvotes: %s with %o is %s", async (target, request, status) => {
  const { quarantine, send } = setUp();
  expect(await send(target, request)).toBe(status);
  expect(quarantine.outvoted).toHaveBeenCalledTimes(status === 204 ? 1 : 0);
});

test("the report of a sole voter is recorded as a dispute", async () => {
  const { members, quarantine, send } = setUp();
  for (const member of members) member.isLearner = member.id !== 2n;
  await send(outvotedPath);
  expect(quarantine.data.doubt.mock.calls).toEqual([[{ isDisputed: true }]]);
});

test("a report names the member and the revision, and a removed member needs neither a report nor an alarm", async () => {
  const { service, post } = setUp();
  await service.reportOutvoted(2n, 5);
  expect(await service.reportOutvoted(4n, 5)).toBe(true);
  expect(post.mock.calls).toMatchObject([[{ method: "POST", headers: { "x-raft-to": "2", [revisionHeader]: "5" } }]]);
});

test.each([
  ["the other members in its table", undefined, ["m2", "m3"]],
  ["the peers that have dialled it, if it has no database", [2n, 3n], ["dialled"]],
])("a member requests a copy from %s", async (_, peerIds, hosts) => {
  const { service, post, send } = setUp(peerIds);
  await send("/raft", { urls: ["http://dialled"] });
  service.repairer.start();
  await settle();
  expect(post.mock.calls.map(([{ url }]) => new URL(url).hostname)).toEqual(hosts);
});

test("a member without a database gives no member list", async () => {
  const { send } = setUp([2n]);
  expect([await send("/members"), await send("/raft")]).toEqual([503, "passed on"]);
});

test("a member without a database keeps the first valid URLs of a peer of its cluster", async () => {
  const { connect, send } = setUp([2n]);
  const peerUrls = ["http://a", "https://a", "unix://a", "unixs://a"];
  await send("/raft", { clusterId: 8n, urls: ["http://other"] });
  for (const urls of [["xhttp://a", "http://a b"], peerUrls, ["http://later"]]) await send("/raft", { urls });
  expect(connect.mock.calls).toEqual([[{ id: 2n, peerUrls }]]);
});

test("a member without a database learns 64 peers, and keeps places for those that its log names", async () => {
  const { connect, send } = setUp([2n]);
  for (let from = 100n; from >= 2n; from--) await send("/raft", { from, urls: ["http://a"] });
  expect([connect.mock.calls.length, connect.mock.lastCall[0].id]).toEqual([64, 2n]);
});
