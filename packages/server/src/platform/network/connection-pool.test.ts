import { expect, test } from "vitest";
import { FakeClock, settle } from "../../peers/testing/fake-clock.js";
import { ConnectionPool } from "./connection-pool.js";
import { poolLimits } from "./pool-parts.js";

/** A peer with a round trip, which serves one request at a time for `serviceMs`, or all at once for `delayMs`. */
function setup(initial) {
  const peer = { roundTripMs: 1, serviceMs: 0, delayMs: 0, isRefusing: false, isSilent: false, ...initial };
  const clock = new FakeClock();
  const pool = new ConnectionPool(clock);
  const connections = [];
  const seen = { handshakes: 0, handshakesMax: 0, requests: 0 };
  let busyUntilMs = 0;
  const connect = () => {
    const connection = { isOpen: true, isForgotten: false, isReset: false, fail() {} };
    // `expired` names the certificate that is refused. The peer refuses this member's only after the handshake.
    connection.wasRefused = peer.expired === "theirs";
    connection.isDoomed = peer.expired === "ours";
    seen.handshakesMax = Math.max(seen.handshakesMax, ++seen.handshakes);
    connection.ready = new Promise((resolve, reject) => {
      connection.fail = reject;
      const end = () => (peer.isRefusing || connection.wasRefused ? reject(new Error("refused")) : resolve());
      if (!peer.isSilent) clock.setTimer(2 * peer.roundTripMs, end);
    }).finally(() => seen.handshakes--);
    connection.isUsable = () => connection.isOpen;
    connection.close = () => {
      connection.isOpen = false;
      connection.fail(new Error("closed"));
    };
    connections.push(connection);
    return connection;
  };
  const send = (connection) =>
    new Promise((resolve, reject) => {
      seen.requests++;
      connection.fail = reject;
      connection.wasRefused = connection.isDoomed;
      if (connection.isDoomed) return void clock.setTimer(2 * peer.roundTripMs, () => reject(new Error("hang up")));
      if (connection.isReset) return reject(new Error("reset"));
      if (connection.isForgotten) return;
      busyUntilMs = Math.max(busyUntilMs, clock.now()) + peer.serviceMs;
      clock.setTimer(busyUntilMs - clock.now() + peer.roundTripMs + peer.delayMs, () => resolve("ok"));
    });
  /** Returns the results so far, each with the time that it took. */
  const request = (count, options) => {
    const results = [];
    const startedAt = clock.now();
    const record = (result) => results.push({ result, ms: clock.now() - startedAt });
    for (let index = 0; index < count; index++) {
      pool
        .request({ group: "a", timeoutMs: 7000, repeatAfterMs: 2000, connect, send, ...options })
        .then(record, (error) => record(error.message));
    }
    return results;
  };
  const forget = () => {
    for (const connection of connections) connection.isForgotten = true;
  };
  return { peer, clock, pool, connections, seen, request, forget };
}

const succeeded = (results) => results.filter(({ result }) => result === "ok").length;

test("a near peer gets few connections, and keeps them", async () => {
  const { clock, connections, seen, request } = setup({ serviceMs: 0.5 });
  for (let round = 0; round < 3; round++) {
    const results = request(300);
    await clock.advance(3000);
    expect(succeeded(results)).toBe(300);
  }
  expect(connections.length).toBeLessThan(30);
  expect(connections.every(({ isOpen }) => isOpen)).toBe(true);
  expect(seen.handshakesMax).toBe(poolLimits.handshakes);
});

test("a connection that never carries a request is closed before the peer would time it out", async () => {
  const { clock, connections, request } = setup({});
  request(1);
  await clock.advance(100);
  // The first connection serves both requests while the second one is being opened.
  const results = request(2);
  await clock.advance(9000);
  expect(succeeded(results)).toBe(2);
  expect(connections.map(({ isOpen }) => isOpen)).toEqual([true, false]);
});

test("a distant peer gets more, also one that was near a moment ago", async () => {
  const { peer, clock, connections, seen, request } = setup({});
  request(1);
  await clock.advance(1100);
  peer.roundTripMs = 50;
  const results = request(600);
  await clock.advance(2500);
  expect(succeeded(results)).toBe(600);
  expect(connections.length).toBeGreaterThan(40);
  expect(seen.handshakesMax).toBe(poolLimits.handshakes);
});

test("a member whose event loop is busy spends few handshakes on each response, and still gets what it needs", async () => {
  const { clock, connections, request } = setup({ roundTripMs: 50 });
  clock.idleMs = () => 0;
  const results = request(1000);
  await clock.advance(500);
  expect(connections.length).toBeLessThan(12);
  await clock.advance(3000);
  expect(succeeded(results)).toBe(1000);
});

test("a request does not wait for the slow requests of another group", async () => {
  const { peer, clock, request } = setup({ delayMs: 1500 });
  request(100);
  await clock.advance(10);
  peer.delayMs = 0;
  const other = request(1, { group: "b" });
  await clock.advance(10);
  expect(succeeded(other)).toBe(1);
});

test("requests on forgotten connections are repeated on one new connection", async () => {
  const { clock, connections, request, forget } = setup({});
  request(6);
  await clock.advance(100);
  forget();
  const results = request(6);
  await clock.advance(1999);
  expect(results).toEqual([]);
  await clock.advance(20);
  expect(succeeded(results)).toBe(6);
  expect(connections.map(({ isOpen }) => isOpen)).toEqual([...Array(6).fill(false), true]);
});

test("the idle connections and the waiting requests follow the first repeat", async () => {
  const { clock, connections, request, forget } = setup({ roundTripMs: 50 });
  request(200);
  await clock.advance(2000);
  const old = [...connections];
  forget();
  const first = request(1);
  await clock.advance(1900);
  const later = request(old.length + 20);
  await clock.advance(1000);
  expect([succeeded(first), succeeded(later)]).toEqual([1, old.length + 20]);
  expect(old.some(({ isOpen }) => isOpen)).toBe(false);
});

test("a slow peer causes no burst of connections, and its first response counts", async () => {
  const { clock, connections, request } = setup({ delayMs: 5000 });
  const results = request(500);
  await clock.advance(4999);
  expect(connections.length).toBe(poolLimits.initialConnections + 1);
  await clock.advance(100);
  expect(succeeded(results)).toBe(poolLimits.initialConnections);
  await clock.advance(3000);
  expect(results.length).toBe(500);
  expect(connections.length).toBeLessThan(15);
});

test("requests that keep timing out at a slow peer do not cost a connection each", async () => {
  const { clock, connections, request } = setup({ delayMs: 60_000 });
  for (let ms = 0; ms < 15_000; ms += 50) {
    request(1);
    await clock.advance(50);
  }
  expect(connections.length).toBeLessThan(40);
});

test("a request that may not be repeated is sent once, and its timeout closes the idle connections", async () => {
  const { clock, connections, seen, request, forget } = setup({});
  request(3);
  await clock.advance(100);
  forget();
  const results = request(1, { repeatAfterMs: undefined });
  await clock.advance(7000);
  expect(results).toEqual([{ result: "no response in 7000 ms", ms: 7000 }]);
  expect(seen.requests).toBe(4);
  expect(connections.some(({ isOpen }) => isOpen)).toBe(false);
});

test("one reset is enough to replace the idle connections", async () => {
  const { clock, connections, request } = setup({});
  request(5);
  await clock.advance(100);
  for (const connection of connections) connection.isReset = true;
  const first = request(1);
  await clock.advance(10);
  const second = request(1);
  await clock.advance(10);
  expect([first[0].result, second[0].result]).toEqual(["reset", "ok"]);
});

test("a peer that refuses connections fails all requests at once", async () => {
  const { clock, connections, request } = setup({ isRefusing: true });
  const results = request(100);
  await clock.advance(2);
  expect(results).toEqual(Array(100).fill({ result: "refused", ms: 2 }));
  expect(connections.length).toBe(poolLimits.handshakes);
});

test("a repeat whose connection is refused is tried again later", async () => {
  const { peer, clock, connections, request, forget } = setup({});
  request(1);
  await clock.advance(100);
  forget();
  peer.isRefusing = true;
  const results = request(1);
  await clock.advance(3000);
  peer.isRefusing = false;
  await clock.advance(1100);
  expect(succeeded(results)).toBe(1);
  expect(connections.length).toBe(3);
});

test("a handshake ends when nobody waits for it, or after its limit", async () => {
  const { clock, pool, request } = setup({ isSilent: true });
  const stopping = new AbortController();
  const aborted = request(2, { signal: stopping.signal });
  stopping.abort(new Error("stopped"));
  await settle();
  expect(aborted.map(({ result }) => result)).toEqual(["stopped", "stopped"]);
  expect(pool.isEmpty).toBe(true);
  const patient = request(1, { timeoutMs: 0 });
  await clock.advance(poolLimits.handshakeMs);
  expect(patient).toEqual([{ result: "closed", ms: poolLimits.handshakeMs }]);
});

test.each(["theirs", "ours"])(
  "while the certificate that is %s is refused, the groups share the open connection",
  async (expired) => {
    const { peer, clock, connections, request } = setup({ roundTripMs: 4, delayMs: 5 });
    const served = async (count, group) => {
      const results = request(count, { group });
      await clock.advance(200);
      return succeeded(results);
    };
    await served(1, "probes");
    peer.expired = expired;
    // A request that was sent before the refusal came is lost.
    expect(await served(1, "leases")).toBe(expired === "ours" ? 0 : 1);
    expect([await served(1, "leases"), await served(1, "probes")]).toEqual([1, 1]);
    const burst = request(300, { group: "leases" });
    await clock.advance(4000);
    expect([succeeded(burst), connections.length]).toEqual([expired === "ours" ? 297 : 300, 5]);
    expect([await served(1, "probes"), connections[0].isOpen]).toEqual([1, true]);
    peer.expired = undefined;
    expect(await served(10, "leases")).toBe(10);
    const opened = connections.length;
    expect([await served(1, "probes"), connections.length]).toEqual([1, opened + 1]);
  },
);

test("the requests that wait for the last working connection fail when it breaks", async () => {
  const { peer, clock, connections, request } = setup({ delayMs: 500 });
  request(1);
  await clock.advance(600);
  peer.expired = "theirs";
  const results = request(3, { group: "b" });
  await clock.advance(100);
  expect(results).toEqual([]);
  connections[0].close();
  await clock.advance(10);
  expect(results.map(({ result }) => result)).toEqual(["closed", "refused", "refused"]);
});
