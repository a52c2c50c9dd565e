import { expect, test, vi } from "vitest";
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
