import { expect, test, vi } from "vitest";
import { headersTo, outvotedPath, revisionHeader } from "./protocol.js";
import { RepairService } from "./repair-service.js";

test.each([
  ["needs an alarm if it does not know the request", async () => ({ status: 404 }), false],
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
