import { expect, test } from "vitest";
import { Leases } from "../member/leases.js";
import { PeerRoutes } from "./peer-routes.js";
import { RenewalForwarder } from "./renewal-forwarder.js";
import { FakeClock, settle } from "./testing/fake-clock.js";
import { FakeRequest } from "./testing/fake-network.js";

const unknown = 404n;

/** A follower's forwarder, and the routes and lease rules of a leader whose lessor knows all leases but one. */
function setup() {
  const clock = new FakeClock();
  const leader = { takesBatches: true, isPrimary: true, revoking: new Set(), applied: [], respond: undefined };
  const renew = (id) => {
    if (!leader.isPrimary) return { kind: "notPrimary" };
    return id === unknown || leader.revoking.has(id) ? { kind: "leaseNotFound" } : { kind: "renewed", ttl: 10 };
  };
  const leases = new Leases({
    ...{ clock, expiryClock: clock, counts: { leasesRenewed: 0 }, confirmLeadership: (done) => done(true) },
    lessor: { isPrimary: true, exists: (id) => id !== unknown, renew, extend() {} },
    isBeingRevoked: (id) => leader.revoking.has(id),
    waitApplied: (_ms, done) => (leader.revoking.size > 0 ? leader.applied.push(done) : done(true)),
  });
  const routes = new PeerRoutes(
    { clock, leases, memberId: 1n, clusterId: 9n, leader: 0n, onLeaderChange() {} },
    {},
    1000,
  );
  const paths = [];
  const post = ({ url, method, headers, body }) =>
    new Promise((resolve) => {
      const { pathname } = new URL(url);
      paths.push(pathname);
      const respond = (status, _headers, bytes) =>
        clock.setTimer(1, () => resolve({ status, body: Buffer.from(bytes) }));
      const instead = leader.respond?.(pathname);
      if (instead !== undefined) return respond(instead.status, {}, instead.body ?? "");
      routes.handle(Object.assign(new FakeRequest(method, pathname, headers, body), { respond }));
    });
  const forwarder = new RenewalForwarder({
    ...{ clock, network: { post }, requestTimeoutMs: 7000, repeatAfterMs: 2000, gatherMs: 20 },
    leaderUrls: () => (leader.takesBatches === undefined ? [] : ["http://leader"]),
    term: () => 2,
    onLeaderChange: () => undefined,
    misdirected: () => {},
    leaderHeaders: () => ({}),
    leaderTakesBatches: () => leader.takesBatches,
  });
  const results = [];
  const send = (id, isUrgent = true) => forwarder.renew(id, (result) => results.push([id, result]), { isUrgent });
  return { clock, leader, paths, results, send, routes, forwarder };
}

const renewed = { ttl: 10 };
const notFound = { refusal: "leaseNotFound" };

test("renewals that arrive together travel together, and each gets its own result", async () => {
  const { clock, paths, results, send } = setup();
  const ids = [-(2n ** 63n), 2n ** 63n - 1n, ...Array.from({ length: 1500 }, (_, index) => BigInt(index + 1))];
  for (const id of ids) send(id);
  await clock.advance(10);
  expect(new Map(results)).toEqual(new Map(ids.map((id) => [id, id === unknown ? notFound : renewed])));
  expect(paths.toSorted()).toEqual(["/leases/batch", "/leases/batch", "/leases/batch/waiting"]);
});

test("a renewal waits for others only if its client does not wait for it", async () => {
  const { clock, paths, results, send } = setup();
  for (let id = 1n; id <= 10n; id++) {
    send(id, false);
    await clock.advance(2);
  }
  await clock.advance(1);
  expect([paths.length, results.length]).toEqual([1, 10]);
  send(11n);
  await clock.advance(1);
  expect(results.length).toBe(11);
});

test("a renewal does not share the response to an earlier request for its lease", async () => {
  const { clock, leader, results, send } = setup();
  send(1n);
  await settle();
  leader.revoking.add(1n);
  send(1n);
  await clock.advance(10);
  for (const done of leader.applied) done(true);
  await clock.advance(10);
  expect(results.map(([, result]) => result)).toEqual([renewed, notFound]);
});

test("a renewal that has to wait at the leader delays no other", async () => {
  const { clock, leader, results, send } = setup();
  leader.revoking = new Set([1n, 2n]);
  for (const id of [1n, 2n, 3n]) send(id);
  await clock.advance(1);
  send(4n);
  await clock.advance(1);
  expect(results.map(([id]) => id)).toEqual([3n, 4n]);
  leader.applied[1](true);
  await clock.advance(1);
  expect(results.slice(2)).toEqual([[2n, notFound]]);
  leader.revoking.clear();
  await clock.advance(60);
  expect(results.slice(3)).toEqual([[1n, renewed]]);
});

test.each([
  ["404", { status: 404, body: "404 page not found" }],
  ["405", { status: 405 }],
  ["a page of a proxy", { status: 200, body: "sixteen bytes..." }],
])("a leader that responds to a batch with %s gets single requests", async (_name, response) => {
  const { clock, leader, paths, results, send } = setup();
  leader.respond = (path) => (path === "/leases" ? undefined : response);
  send(1n);
  await clock.advance(10);
  expect(results).toEqual([[1n, renewed]]);
  expect(paths).toEqual(["/leases/batch", "/leases"]);
});

test("a batch that fails, or reaches a member that no longer leads, says nothing about its leases", async () => {
  const { clock, leader, results, send } = setup();
  leader.respond = () => ({ status: 500 });
  send(1n);
  await clock.advance(1000);
  Object.assign(leader, { respond: undefined, isPrimary: false });
  await clock.advance(1000);
  expect(results).toEqual([]);
  leader.isPrimary = true;
  await clock.advance(100);
  leader.isPrimary = false;
  send(2n);
  await clock.advance(7000);
  expect(results).toEqual([
    [1n, renewed],
    [2n, { refusal: "timeout" }],
  ]);
});

test("a leader that takes no batches is sent none, also of the renewals that waited for its election", async () => {
  const { clock, leader, paths, results, send } = setup();
  leader.takesBatches = undefined;
  send(1n);
  await clock.advance(500);
  leader.takesBatches = false;
  send(2n);
  await clock.advance(100);
  expect(paths).toEqual(["/leases", "/leases"]);
  expect(results.length).toBe(2);
});

test.each([0, 7])("a batch of %d bytes is refused", async (size) => {
  const request = new FakeRequest("POST", "/leases/batch", {}, new Uint8Array(size));
  setup().routes.handle(request);
  expect((await request.response).status).toBe(400);
});

test("renewals of one lease share a single request only until it is sent", async () => {
  const posts = [];
  const post = ({ onQueued }) =>
    new Promise((resolve) => {
      onQueued(true);
      posts.push({ send: () => onQueued(false), respond: () => resolve({ status: 404 }) });
    });
  const forwarder = new RenewalForwarder({
    ...{ clock: new FakeClock(), network: { post }, requestTimeoutMs: 7000, repeatAfterMs: 2000 },
    term: () => 2,
    misdirected: () => {},
    ...{ leaderUrls: () => ["http://leader"], leaderHeaders: () => ({}), leaderTakesBatches: () => false },
    onLeaderChange: () => undefined,
  });
  const ended = [];
  const renew = (name, id) => forwarder.renew(id, () => ended.push(name));
  renew("first", 1n);
  renew("other lease", 2n);
  renew("second", 1n);
  posts[0].send();
  renew("after the sending", 1n);
  posts[0].respond();
  await settle();
  expect([posts.length, ended]).toEqual([3, ["first", "second"]]);
});

test("batches count as unanswered until any of them gets a response", async () => {
  const { clock, leader, send, forwarder } = setup();
  leader.respond = () => ({ status: 503 });
  await clock.advance(100);
  send(1n);
  await clock.advance(6000);
  send(2n, false);
  await clock.advance(2000);
  expect(forwarder.unanswered.batchesSinceMs).toBe(100);
  leader.respond = undefined;
  await clock.advance(100);
  expect(forwarder.unanswered.batchesSinceMs).toBeUndefined();
});

test("a lost batch does not count for longer than the leader has been silent", async () => {
  const { clock, leader, send, forwarder } = setup();
  leader.respond = () => ({ status: 503 });
  send(1n);
  await clock.advance(10);
  send(2n, false);
  leader.respond = undefined;
  await clock.advance(25);
  expect(forwarder.unanswered.batchesSinceMs).toBe(31);
});

test("a renewal that waits at the leader for an entry does not count as an unanswered batch", async () => {
  const { clock, leader, results, send, forwarder } = setup();
  leader.revoking.add(1n);
  send(1n);
  await clock.advance(500);
  expect([results, forwarder.unanswered.batchesSinceMs]).toEqual([[], undefined]);
  expect(forwarder.unanswered.sinceMs).toBe(0);
});
