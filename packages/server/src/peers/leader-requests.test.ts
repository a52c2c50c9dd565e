import { expect, test } from "vitest";
import { reportMisdirected } from "./leader-requests.js";
import { forwardLeases } from "./lease-forwarding.js";
import { PeerRoutes } from "./peer-routes.js";
import { forwardPromotion } from "./promotion-forwarding.js";
import { FakeRequest } from "./testing/fake-network.js";

const clock = { now: () => 0, setTimer: () => ({ cancel() {} }) };
const leader = { clusterId: 0xc1n, memberId: 0xabn };
const named = { "x-etcd-cluster-id": "c1", "x-raft-to": "ab" };

function routesOf(ids, ttl, refusal) {
  const leases = {
    renewHere: (_id, done) => done({ ttl }),
    timeToLiveHere: (_id, _keys, done) => done({ ttl, grantedTtl: ttl, keys: [] }),
  };
  const member = { ...ids, clock, leases, leader: 0n, onLeaderChange() {} };
  return new PeerRoutes(member, { promote: (_member, _id, done) => done(refusal) }, 1000);
}

const first = [1, 1, "memberNotLearner"];
const second = [2, 2, "learnerNotReady"];

test.each([
  ["the leader responds at its first URL", leader, named, first],
  ["another member at that URL is passed over", { ...leader, memberId: 0xcdn }, named, second],
  ["a member of another cluster with the leader's ID is passed over", { ...leader, clusterId: 2n }, named, second],
  ["a request that names no member is served", leader, {}, first],
])("%s", async (_name, ids, leaderHeaders, expected) => {
  const routes = { first: routesOf(ids, 1, "memberNotLearner"), second: routesOf(leader, 2, "learnerNotReady") };
  const post = async ({ url, method, headers, body }) => {
    const { host, pathname } = new URL(url);
    const request = new FakeRequest(method, pathname, headers, body);
    routes[host].handle(request);
    const response = await request.response;
    return { ...response, body: Buffer.from(response.body) };
  };
  const logged = [];
  const logger = { log: (_level, _message, { url }) => logged.push(url) };
  const lookup = {
    misdirected: reportMisdirected({ clock, logger }),
    ...{ clock, network: { post }, requestTimeoutMs: 0 },
    leaderUrls: () => ["http://first", "http://second"],
    term: () => 2,
    onLeaderChange: () => undefined,
    leaderHeaders: () => leaderHeaders,
    leaderTakesBatches: () => false,
  };
  const renewed = await new Promise((done) => forwardLeases(lookup).renew(7n, done));
  const found = await new Promise((done) => forwardLeases(lookup).timeToLive(7n, false, done));
  const promoted = await forwardPromotion(lookup, { id: 9n });
  expect([renewed.ttl, found.ttl, promoted.refusal]).toEqual(expected);
  expect(logged).toEqual(expected === first ? [] : ["http://first"]);
});
