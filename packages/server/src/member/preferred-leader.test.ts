import { describe, expect, test, vi } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { holdMs, takeovers } from "./leader-preference.js";
import { PreferredLeader } from "./preferred-leader.js";

const healthy = { appliedIndex: 10, hears: [1n, 2n, 3n], pauses: new Map() };
const pausesOf = (ids, remainingMs) => new Map(ids.map((id) => [id, { version: 1, attempts: 12, remainingMs }]));

/**
 * Member 1 leads, member 2 is preferred, and all have applied entry 10. It ticks every 500 ms from 0 on. `state` is what it
 * observes, and `did` is what it has done. Transfers end when the test calls their `done`.
 */
function leader(change = {}, morePorts = () => ({})) {
  const [clock, logger] = [new FakeClock(), new FakeLogger()];
  const state = {
    ...{ isLeader: true, isTransferring: false, term: 2, committed: 10, responseMs: 0, silent: [], unfit: undefined },
    // These are by member id.
    ...{ priorities: { 2: 5 }, responses: {}, match: {}, connectedSince: { 2: -5000, 3: -5000 } },
    ...change,
  };
  const did = { exchanges: [], transfers: [], handovers: { priority: 0 } };
  const members = [1n, 2n, 3n].map((id) => ({ id }));
  const node = Object.assign(state, {
    hasHeardFrom: (id) => !state.silent.includes(id),
    moveLeader: (to, done) => did.transfers.push({ to, atMs: clock.now(), done }),
    status: () => ({ progress: members.map(({ id }) => ({ id, match: state.match[id] ?? state.committed })) }),
  });
  const ports = {
    ...{ memberId: 1n, priority: state.priorities[1] ?? 0, electionTimeoutMs: 1000, clock, logger },
    ...{ leadership: node, raft: node, counts: did, appliedIndex: () => 10, unfit: () => state.unfit },
    membership: { members: () => members, voters: () => members },
    connectedSince: (id) => state.connectedSince[id],
    peers: {
      priorityOf: (id) => (id === 1n ? 0 : (state.priorities[id] ?? 0)),
      hears: node.hasHeardFrom,
      async exchange(id, message) {
        did.exchanges.push({ id, atMs: clock.now(), ...message });
        if (state.responseMs > 0) await new Promise((resolve) => clock.setTimer(state.responseMs, resolve));
        return state.responses[id] ?? healthy;
      },
    },
  };
  const preferred = new PreferredLeader({ ...ports, ...morePorts(ports) });
  const tick = () => {
    preferred.ticked(clock.now());
    clock.setTimer(state.tickMs ?? 500, tick);
  };
  clock.setTimer(0, tick);
  /** Changes the state now, and runs until that time. */
  const runUntil = (atMs, next = {}) => {
    Object.assign(state, next);
    return clock.advance(atMs - clock.now());
  };
  const attempts = () => members.map(({ id }) => preferred.respond(healthy).pauses.get(id)?.attempts ?? 0);
  return { preferred, logger, did, runUntil, attempts };
}

async function leaderAt(atMs, change, morePorts) {
  const member = leader(change, morePorts);
  await member.runUntil(atMs);
  return member;
}

test.each([
  ["a leader below the highest priority", {}, [0, 1000, 2000, 3000, 4000]],
  ["a leader that gets late responses", { responseMs: 1900 }, [0, 2000, 4000]],
  ["a leader with the highest priority", { priorities: { 1: 5 } }, [0, 4000]],
  ["a leader without priorities", { priorities: {} }, []],
  ["a follower", { isLeader: false }, []],
])("the rounds of %s", async (_, change, times) => {
  const { did, preferred } = await leaderAt(4000, change);
  expect(did.exchanges).toMatchObject(times.flatMap((atMs) => [2n, 3n].map((id) => ({ id, atMs }))));
  expect(preferred.view.reasons).toEqual({});
});

describe("the handover to a preferred voter", () => {
  test.each([
    [{ 2: 5 }, [2n]],
    [{ 2: 5, 3: 6 }, [3n]],
    [{ 2: 5, 3: 5 }, [2n]],
    [{ 1: 5, 2: 5 }, []],
  ])("begins after ten healthy election timeouts, with priorities %j", async (priorities, ids) => {
    const { did } = await leaderAt(13_000, { priorities });
    expect(did.transfers).toMatchObject(ids.map((to) => ({ to, atMs: 10_000 })));
    expect(did.handovers.priority).toBe(ids.length);
  });

  test.each([
    ["a round without its response", { responses: { 2: "failed" } }, 14_000],
    ["its restart between two rounds", { connectedSince: { 2: 3000, 3: 0 } }, 13_000],
    ["an election", { term: 3 }, 12_500],
  ])("waits anew after %s", async (_, change, atMs) => {
    const { did, runUntil } = await leaderAt(2000);
    await runUntil(3000, change);
    await runUntil(15_000, { responses: {} });
    expect(did.transfers).toMatchObject([{ atMs }]);
  });

  test.each([
    ["a term has begun", { term: 3 }],
    ["leadership was lost", { isLeader: false }],
    ["another transfer has begun", { isTransferring: true }],
  ])("does not begin if during the last round %s", async (_, change) => {
    const { did, runUntil } = await leaderAt(10_000, { responseMs: 10 });
    await runUntil(11_000, change);
    expect(did.transfers).toEqual([]);
  });

  test("is dropped, with all further rounds, when the leader stops", async () => {
    const { did, preferred, runUntil } = await leaderAt(10_000, { responseMs: 10 });
    preferred.stopping();
    await runUntil(12_000);
    expect([did.transfers, did.exchanges.at(-1).atMs]).toEqual([[], 10_000]);
  });

  test("is tried again after a failure, with pauses that all voters learn of", async () => {
    const { did, logger, runUntil } = await leaderAt(10_000);
    expect(did.exchanges.at(-1).pauses.get(2n).remainingMs).toBe(10_000);
    for (const atMs of [21_000, 41_000]) {
      did.transfers.at(-1).done("timeout");
      await runUntil(atMs);
    }
    did.transfers.at(-1).done(undefined);
    expect(did.transfers.map(({ atMs }) => atMs)).toEqual([10_000, 21_000, 41_000]);
    expect(logger.at("warn")).toHaveLength(2);
  });
});

describe("the cluster report", () => {
  const responds = (change) => ({ responses: { 2: { ...healthy, ...change } } });

  test.each([
    ["ignores heartbeats", { silent: [2n] }, "it does not respond"],
    ["is not connected", { connectedSince: { 3: -5000 } }, "it does not respond"],
    ["is Go etcd", { responses: { 2: "unsupported" } }, "it does not respond"],
    ["stores late", { match: { 2: 9 } }, "it lags behind the leader"],
    ["applies late", responds({ appliedIndex: 9 }), "it lags behind the leader"],
    ["knows of its own long pause", responds({ pauses: pausesOf([2n], 60_000) }), "it did not take or keep leadership"],
  ])("says why a preferred voter that %s does not lead, and the log says it once", async (_, change, reason) => {
    const { preferred, logger, did, runUntil } = await leaderAt(1000, change);
    expect(preferred.view).toEqual({ priority: 0, isHeld: false, reasons: { 2: reason } });
    await runUntil(11_000);
    expect([did.transfers, logger.lines.length]).toEqual([[], 1]);
  });

  test.each([
    ["a voter that the leader does not reach either", { ...responds({ hears: [1n] }), connectedSince: { 2: -5000 } }],
    ["a pause that delays nothing", responds({ pauses: pausesOf([2n], 10_000) })],
  ])("does not name %s", async (_, change) => {
    expect((await leaderAt(0, change)).preferred.view.reasons).toEqual({});
  });

  test("names no obstacle while a voter has only just connected", async () => {
    const { preferred, runUntil } = await leaderAt(5000, {
      ...responds({ hears: [1n] }),
      connectedSince: { 2: -5000, 3: 1000 },
    });
    expect(preferred.view.reasons).toEqual({});
    await runUntil(6000);
    expect(preferred.view.reasons).toEqual({ 2: "it is not connected to member 3" });
  });

  test.each([
    [1000, { 2: "it lags behind the leader" }],
    [1500, {}],
  ])("allows half an election timeout to store an entry (committed after %i ms)", async (atMs, reasons) => {
    const { preferred, runUntil } = await leaderAt(atMs, { match: { 2: 10 } });
    await runUntil(2000, { committed: 11 });
    expect(preferred.view.reasons).toEqual(reasons);
  });
});

describe("a handover that cannot wait", () => {
  test.each([
    ["the preferred voter, and counts the attempt", {}, [], 2n, [0, 1, 0]],
    ["the first voter if the preferred one lags", { match: { 2: 9 } }, [], 3n, [0, 0, 0]],
    ["the first voter without priorities", { priorities: {} }, [], 3n, [0, 0, 0]],
    ["the first that is not paused, even if it lags", { priorities: {}, match: { 2: 9 } }, [3n], 2n, [0, 0, 12]],
    ["the first if all are paused", { priorities: {} }, [2n, 3n], 3n, [0, 12, 12]],
  ])("chooses %s", (_, change, paused, id, counts) => {
    const { preferred, attempts } = leader(change);
    preferred.respond({ pauses: pausesOf(paused, 1000) });
    expect([preferred.successor([]), preferred.successor([3n, 2n]), attempts()]).toEqual([undefined, id, counts]);
  });

  test("does not prefer a voter that Raft does not track yet", () => {
    const { preferred } = leader({}, () => ({ raft: { committed: 10, status: () => ({ progress: [] }) } }));
    expect(preferred.successor([3n, 2n])).toBe(3n);
  });

  test("disregards what a voter reported before its restart", async () => {
    const { preferred, runUntil } = await leaderAt(0, { responses: { 2: { ...healthy, unfit: "stopping" } } });
    expect(preferred.successor([3n, 2n])).toBe(3n);
    await runUntil(100, { connectedSince: { 2: 100, 3: 0 } });
    expect(preferred.successor([3n, 2n])).toBe(2n);
  });
});

describe("an operator's move", () => {
  test.each([
    ["to a lower priority", 3n, {}, [undefined, { durationMs: holdMs }], [0, 12, 0]],
    ["to Go etcd", 3n, { responses: { 3: "unsupported" } }, [undefined, "unlimited"], [0, 12, 0]],
    ["to the highest priority", 2n, {}, [undefined], [0, 0, 12]],
    ["without priorities", 3n, { priorities: {} }, [undefined], [12, 12, 12]],
    ["that fails", 3n, {}, ["timeout"], [12, 12, 12]],
  ])("%s: its hold, and the attempts that it leaves", async (_, to, change, result, counts) => {
    const [{ preferred, did, attempts }, done] = [leader(change), vi.fn()];
    const [refusal, hold] = result;
    preferred.respond({ pauses: pausesOf([1n, 2n, 3n], 1000) });
    preferred.moveLeader(to, done);
    did.transfers[0].done(refusal);
    await settle();
    expect([done.mock.calls, preferred.view.isHeld, attempts()]).toEqual([[result], hold !== undefined, counts]);
  });

  test("suspends the priorities while it is under way, and during its hold", async () => {
    const { preferred, did, runUntil } = leader();
    preferred.moveLeader(1n, () => {});
    await runUntil(11_000);
    did.transfers[0].done(undefined);
    await runUntil(12_000);
    expect([did.transfers.length, preferred.view.reasons]).toEqual([1, { 2: "an operator has moved the leader" }]);
  });
});

test.each([
  ["for two hours forgets its attempts, and those whose pause is over", 7_200_000, [0, 0, 12]],
  ["for less than that forgets nothing", 7_199_999, [12, 12, 12]],
])("a member that stops after it has led %s", async (_, ledMs, counts) => {
  const tickMs = 3_600_000;
  const { preferred, runUntil, attempts } = await leaderAt(0, { priorities: { 1: 5 }, isLeader: false, tickMs });
  await runUntil(tickMs + ledMs, { isLeader: true });
  preferred.respond({ pauses: new Map([...pausesOf([1n, 3n], 1000), ...pausesOf([2n], 0)]) });
  preferred.stopping();
  await runUntil(tickMs + ledMs + 1);
  preferred.stopping();
  expect(attempts()).toEqual(counts);
});

test("a voter responds with its state and with the members that it hears", () => {
  const { preferred } = leader({ isLeader: false, unfit: "quarantined", silent: [3n] });
  const request = { pauses: new Map(), probe: { from: 2n } };
  expect(preferred.respond(request)).toEqual({ ...healthy, unfit: "quarantined", hears: [2n] });
  preferred.stopping();
  expect(preferred.respond(request).unfit).toBe("stopping");
});

test("a member that cannot have peers hears nobody and keeps leadership", async () => {
  const { preferred, did } = await leaderAt(12_000, { priorities: { 1: 5 } }, () => ({ peers: undefined }));
  expect([preferred.respond(healthy).hears, did.transfers]).toEqual([[], []]);
});

describe("with takeovers", () => {
  const progress = { term: 2, leader: 3n, waitMs: 1500, delayMs: 0, isWaiting: true, isCutOff: false, isBusy: false };

  /** Members 1 and 2 wait for the leader 3. */
  function follower(change = {}) {
    const latest = { idleMs: 100, waitMs: 1500, delayMs: 0, silenceMs: 0, receivedBytes: 0 };
    const consensus = { waits: { latest }, forcedElection: { begin: () => true } };
    const state = { isLeader: false, lead: 3n, tickMs: 100, responses: { 2: { ...healthy, progress } }, ...change };
    return leader(state, (ports) => ({ takeover: { ...ports, heartbeatMs: 100, consensus } }));
  }

  test.each([
    ["takes over, and announces the pause", { priorities: {} }, 1100],
    ["lets a preferred fellow go first", {}, 1400],
    ["does not take over in quarantine", { unfit: "quarantined" }, undefined],
  ])("a follower %s", async (_, change, atMs) => {
    const { did, runUntil } = follower(change);
    await runUntil(2000);
    expect(did.exchanges.find(({ pauses, probe }) => !probe && pauses.has(takeovers))?.atMs).toBe(atMs);
  });

  test.each([
    ["failed", true],
    ["unsupported", false],
  ])("whether a follower is cut off if its probe of the leader ends as %s", async (result, isCutOff) => {
    const { preferred, runUntil } = follower({ responses: { 3: result } });
    await runUntil(500);
    expect(preferred.respond({ ...healthy, probe: { from: 2n, progress } }).progress.isCutOff).toBe(isCutOff);
  });

  test.each([
    [400, 10, []],
    [400, 100, [2n]],
    [200, 10, [2n]],
  ])("the handover to a preferred voter with delays of %i ms, beside one with %i ms", async (own, other, expected) => {
    const [second, third] = [own, other].map((delayMs) => ({ ...healthy, progress: { ...progress, delayMs } }));
    const { did, runUntil } = follower({ isLeader: true, lead: 1n, responses: { 2: second, 3: third } });
    await runUntil(12_000);
    expect(did.transfers.map(({ to }) => to)).toEqual(expected);
  });

  test("a report uses what the probe says", () => {
    const { preferred } = follower({ lead: 0n });
    expect(preferred.respond(healthy).progress.leader).toBe(0n);
    expect(preferred.respond({ ...healthy, probe: { from: 2n, progress } }).progress.leader).toBe(3n);
  });
});
