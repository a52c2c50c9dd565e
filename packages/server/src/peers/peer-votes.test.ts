import { expect, test } from "vitest";
import { compareDigests } from "./peer-digests.js";
import { askPeerHashes } from "./peer-hashes.js";
import { PeerRoutes } from "./peer-routes.js";
import { FakeRequest } from "./testing/fake-network.js";

const standing = { state: "confirmed", sharesVoteWith: [] };
const peer = { id: 0xabn, peerUrls: ["http://first", "http://second"] };
const memberOf = (memberId) => ({
  ...{ memberId, clusterId: 1n, leader: 0n, onLeaderChange() {} },
  clock: { now: () => 0, setTimer: () => ({ cancel() {} }) },
  membership: { member: () => peer },
  mvcc: { compactRevision: () => 0, currentRevision: () => 5, hasStableHash: () => true },
  quarantine: { data: { standing }, may: () => true },
  database: { digest: () => ({ rows: 4 }) },
  backend: { flush() {} },
  hashKv: (hashRevision, done) => done({ hash: 7, compactRevision: 0, hashRevision }),
});

test.each([
  ["the member that is asked votes", { first: peer.id }, {}, 1],
  ["another member at its address does not vote", { first: 0xcdn }, {}, 0],
  ["the member votes at its next URL", { first: 0xcdn, second: peer.id }, {}, 1],
  ["a request that names no member gets a vote", { first: peer.id }, { "x-raft-to": undefined }, 1],
])("%s", async (_name, responders, changedHeaders, votes) => {
  const post = async ({ url, method, headers, body }) => {
    const { host, origin } = new URL(url);
    if (!(host in responders)) throw new Error("connection refused");
    const request = new FakeRequest(method, url.replace(origin, ""), { ...headers, ...changedHeaders }, body);
    new PeerRoutes(memberOf(responders[host]), {}, 1000).handle(request);
    const response = await request.response;
    return { ...response, body: Buffer.from(response.body) };
  };
  const ports = { network: { post }, clusterId: 1n, standing: () => standing, failed() {} };
  expect(await askPeerHashes(ports, [peer], 5)).toHaveLength(votes);
  expect((await compareDigests({ post }, memberOf(1n), 5, [peer.id])).ballots.size).toBe(votes);
});
