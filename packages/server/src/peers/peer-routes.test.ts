import { expect, test, vi } from "vitest";
import { termHeader } from "./identity.js";
import { PeerRoutes } from "./peer-routes.js";

test.each([
  ["a follower", 5000, false],
  ["a follower that has missed some elections", 4990, false],
  ["Go etcd", undefined, false],
  ["a follower of the original, at a forced copy", 7, true],
  ["a follower of a forced copy, at the original", 220_000_000, true],
])("a renewal from %s", (_, term, isRefused) => {
  const routes = new PeerRoutes({ memberId: 1n, clusterId: 2n, term: 5000, leader: 0n, onLeaderChange() {} }, {}, 1000);
  const headers = { "x-raft-to": "1", "x-etcd-cluster-id": "2", ...(term && { [termHeader]: String(term) }) };
  const respond = vi.fn();
  routes.handle({ method: "GET", target: "/leases", headers, respond });
  // A request that passes is refused for its method.
  expect(respond.mock.calls[0][0]).toBe(isRefused ? 412 : 405);
});
