import { describe, expect, test } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { Pauses } from "./leader-preference.js";
import { Takeover } from "./takeover.js";
import { trialBytesMax } from "./takeover-rules.js";

const calm = { term: 2, leader: 1n, waitMs: 0, delayMs: 0, isWaiting: false, isCutOff: false, isBusy: false };
const waiting = { ...calm, waitMs: 1500, isWaiting: true };
const cutOff = { ...waiting, isCutOff: true };

/**
 * Member 2 and its fellow 3 wait for the leader 1. It ticks every 100 ms, so it begins to probe at 300 ms and is dissatisfied
 * at 1200 ms. `state` is what it observes, and `did` is what it has done.
 */
function voter(change = {}) {
  const clock = new FakeClock();
  const state = {
    ...{ memberId: 2n, voters: [1n, 2n, 3n], term: 2, lead: 1n, priorities: {}, isUnfit: false, mayCampaign: true },
    ...{ idleMs: 100, waitMs: 1500, delayMs: 0, silenceMs: 0, receivedBytes: 0, overworkedAtMs: -1000 },
    // `responses`, `roundTripMs` and `incoming`, the probes that arrive before each tick, are by member id.
    ...{ responses: {}, roundTripMs: {}, incoming: {}, bytesPerMs: 10_000, isCopyingDatabase: false, readMs: 1 },
    ...change,
  };
  const did = { probes: [], trials: [], campaignedAt: [], askedAt: [], announcements: 0, reads: 0 };
  const handovers = { "slow-leader": 0, "cut-link": 0 };
  const begin = () => {
    did.campaignedAt.push(clock.now());
    return state.mayCampaign;
  };
  const election = { unwanted: 0n, begin };
  const takeover = new Takeover(
    {
      ...{ memberId: state.memberId, clock, logger: { log() {} }, counts: { handovers } },
      ...{ heartbeatMs: 100, electionTimeoutMs: 1000, raft: state },
      membership: { voters: () => state.voters.map((id) => ({ id })) },
      consensus: {
        waits: {
          latest: state,
          proposedAtMs: state.proposedAtMs ?? -1000,
          overworkedAtMs: state.overworkedAtMs,
          renewalWaitMs: state.renewalWaitMs,
        },
        forcedElection: election,
        isCopyingDatabase: state.isCopyingDatabase,
        linearizableRead(done) {
          did.reads++;
          clock.setTimer(state.readMs, done);
        },
        askForLead: () => did.askedAt.push(clock.now()),
      },
    },
    {
      pauses: new Pauses(),
      priorityOf: (id) => state.priorities[id] ?? 0,
      isUnfit: () => state.isUnfit,
      announce: () => did.announcements++,
      async probe(id, probe) {
        const isTrial = probe.paddedBytes > 2048;
        (isTrial ? did.trials : did.probes).push({ id, atMs: clock.now(), ...probe });
        const ms = (state.roundTripMs[id] ?? 0) + (isTrial ? probe.paddedBytes / state.bytesPerMs : 0);
        if (ms > 0) await new Promise((resolve) => clock.setTimer(ms, resolve));
        return state.responses[id] ?? (id === 1n ? "no report" : waiting);
      },
    },
  );
  const tick = () => {
    for (const [id, progress] of Object.entries(state.incoming)) takeover.probed({ from: BigInt(id), progress });
    takeover.ticked(clock.now());
    clock.setTimer(100, tick);
  };
  clock.setTimer(100, tick);
  /** Changes the state now, and runs until that time. */
  const runUntil = (atMs, next = {}) => {
    Object.assign(state, next);
    return clock.advance(atMs - clock.now());
  };
  const probedAt = (to) => did.probes.filter(({ id }) => id === to).map(({ atMs }) => atMs);
  return { takeover, did, handovers, election, runUntil, probedAt };
}

async function voterAt(atMs, change = {}) {
  const member = voter(change);
  await member.runUntil(atMs);
  return member;
}

describe("a dissatisfied follower", () => {
  test("takes over once, and tells the others of the pause", async () => {
    const { did, handovers } = await voterAt(3000);
    expect(did).toMatchObject({ campaignedAt: [1200], askedAt: [], announcements: 1 });
    expect(handovers).toEqual({ "slow-leader": 1, "cut-link": 0 });
  });

  test("tries again after an election timeout if Raft refuses its campaign", async () => {
    const { did } = await voterAt(3000, { mayCampaign: false });
    expect(did).toMatchObject({ campaignedAt: [1200, 2200], announcements: 0 });
  });

  test.each([
    ["a lower id", { memberId: 4n, voters: [1n, 3n, 4n] }, 1500],
    ["a higher priority", { priorities: { 3: 1 } }, 1500],
    ["a lower id and a lower priority", { memberId: 4n, voters: [1n, 3n, 4n], priorities: { 4: 1 } }, 1200],
  ])("takes its turn beside a fellow with %s", async (_, change, atMs) => {
    expect((await voterAt(2000, change)).did.campaignedAt).toEqual([atMs]);
  });

  test.each([
    ["its fellow is served again", { responses: { 3: calm } }],
    ["its own wait has ended", { waitMs: 0 }],
    ["the leader has fallen silent", { silenceMs: 1000 }],
    ["it has lost the leader", { lead: 0n }],
    ["it has become unfit", { isUnfit: true }],
  ])("lets its turn pass if %s", async (_, change) => {
    const { did, runUntil } = await voterAt(1200, { priorities: { 3: 1 } });
    await runUntil(2000, change);
    expect(did.campaignedAt).toEqual([]);
  });

  test.each([
    [200, []],
    [300, [1200]],
  ])("counts a fellow's report for less than an election timeout (last at %i ms)", async (atMs, campaignedAt) => {
    const { did, runUntil } = await voterAt(atMs, { incoming: { 3: waiting }, responses: { 3: "no report" } });
    await runUntil(2000, { incoming: {} });
    expect(did.campaignedAt).toEqual(campaignedAt);
  });

  test("spares a leader for three election timeouts after it was busy", async () => {
    const { did, runUntil } = await voterAt(500, { responses: { 1: { ...calm, isBusy: true } } });
    await runUntil(4000, { responses: { 1: calm } });
    expect(did.campaignedAt).toEqual([3500]);
  });

  test("helps a candidate for an election timeout after it was last dissatisfied", async () => {
    const { takeover, election, runUntil } = await voterAt(1100, { responses: { 3: calm } });
    expect(election.unwanted).toBe(0n);
    await runUntil(1200);
    await runUntil(3000, { waitMs: 0 });
    expect([takeover.report.waitMs, election.unwanted]).toEqual([1500, 1n]);
    await runUntil(3900);
    expect([takeover.report.waitMs, election.unwanted]).toEqual([0, 1n]);
    await runUntil(4000);
    expect(election.unwanted).toBe(0n);
  });

  test("holds nothing against the leader of a new term", async () => {
    const { takeover, election, runUntil } = await voterAt(1200);
    await runUntil(1300, { term: 3, lead: 3n });
    expect([takeover.report, election.unwanted]).toEqual([{ ...calm, term: 3, leader: 3n }, 0n]);
  });
});

describe("a follower without clients", () => {
  const idle = { waitMs: 0, incoming: { 3: waiting } };

  test.each([
    [150, 0],
    [450, 1],
  ])("joins a fellow that waits only if its own reads wait too (%i ms)", async (readMs, count) => {
    expect((await voterAt(3000, { ...idle, readMs })).did.campaignedAt).toHaveLength(count);
  });

  test.each([
    ["no fellow waits", { incoming: { 1: calm, 3: calm } }],
    ["it leads", { lead: 2n }],
    ["its own clients write", { proposedAtMs: 800 }],
    ["it is unfit", { isUnfit: true }],
  ])("makes no reads if %s", async (_, change) => {
    expect((await voterAt(1000, { ...idle, ...change })).did.reads).toBe(0);
  });

  test("does not blame a new leader for reads that began under the old one", async () => {
    const { takeover, runUntil } = await voterAt(500, { ...idle, readMs: 7000 });
    await runUntil(3000, { term: 3, lead: 3n, readMs: 1, incoming: { 1: waiting } });
    expect(takeover.report.isWaiting).toBe(false);
  });
});

describe("the test of a follower's bandwidth", () => {
  /** The leader sends each follower 100 bytes per millisecond. */
  const loaded = { receivedBytes: 10_000 };
  const ofFive = { voters: [1n, 2n, 3n, 4n, 5n], responses: { 5: calm }, roundTripMs: { 3: 10, 4: 90 } };

  test.each([
    [{ bytesPerMs: 800 }, 0],
    [{ bytesPerMs: 810 }, 1],
    [{ bytesPerMs: 790, ...ofFive }, 0],
    [{ bytesPerMs: 810, ...ofFive }, 1],
  ])(
    "requires more than four times what the leader sends to all followers, at any distance (%#)",
    async (change, count) => {
      expect((await voterAt(2000, { ...loaded, ...change })).did.campaignedAt).toHaveLength(count);
    },
  );

  test("is not eased by one slow probe", async () => {
    const { did, runUntil } = await voterAt(300, { ...loaded, bytesPerMs: 790, roundTripMs: { 3: 90 } });
    await runUntil(2000, { roundTripMs: {} });
    expect(did.campaignedAt).toEqual([]);
  });

  test("sends a third of the bytes over a link like the leader's, ever more rarely", async () => {
    const { did } = await voterAt(10_000, { ...loaded, bytesPerMs: 200 });
    expect(did.trials).toMatchObject([1200, 2600, 5000, 9400].map((atMs) => ({ atMs, paddedBytes: 66_667 })));
    expect(did.campaignedAt).toEqual([]);
  });

  test("has a limited size", async () => {
    const { did } = await voterAt(1500, { receivedBytes: 100_000 });
    expect(did.trials[0].paddedBytes + did.trials[1].paddedBytes).toBe(trialBytesMax);
  });

  test("is left out if an ordinary probe is as large", async () => {
    expect((await voterAt(1500, { receivedBytes: 102.4, roundTripMs: { 3: 10 } })).did.campaignedAt).toEqual([1200]);
  });

  test.each([
    ["a request fails", 10_000, { responses: { 3: "failed" } }],
    ["a term has begun since the last tick", 10_000, { term: 3 }],
    ["another member has taken over", 900, { term: 3, lead: 3n }],
    ["the fellow is served again", 900, { responses: { 3: calm } }],
  ])("leads to nothing if meanwhile %s", async (_, bytesPerMs, change) => {
    const { did, runUntil } = await voterAt(1200, { ...loaded, bytesPerMs });
    expect(did.trials).toHaveLength(1);
    await runUntil(2000, change);
    expect(did.campaignedAt).toEqual([]);
  });
});

describe("a follower that is served, and whose fellow cannot reach the leader,", () => {
  const served = { waitMs: 0, incoming: { 3: cutOff }, responses: { 3: cutOff } };

  test("asks for leadership once the link between them has proved steady", async () => {
    const { did, handovers } = await voterAt(4000, served);
    expect(did).toMatchObject({ campaignedAt: [], askedAt: [2700], announcements: 1 });
    expect(handovers).toEqual({ "slow-leader": 0, "cut-link": 1 });
  });

  test("lets only those go first that are served too", async () => {
    const responses = { 2: calm, 3: cutOff, 4: calm, 5: calm, 6: "no report" };
    const { did } = await voterAt(4000, { ...served, responses, memberId: 7n, voters: [1n, 2n, 3n, 4n, 5n, 6n, 7n] });
    expect(did.askedAt).toEqual([3600]);
  });

  test("does nothing once that fellow's probes have stopped for an election timeout", async () => {
    const { did, runUntil } = await voterAt(1700, served);
    await runUntil(4000, { incoming: { 1: calm } });
    expect(did.askedAt).toEqual([]);
  });
});

describe("probes", () => {
  const five = [1n, 2n, 3n, 4n, 5n];

  test.each([
    ["only this follower's renewals are overdue", { renewalWaitMs: 1000 }, true],
    ["its renewals are not overdue", { renewalWaitMs: 0 }, false],
    ["its fellow waits too", { renewalWaitMs: 1000, incoming: { 3: waiting } }, false],
    ["two of four wait", { renewalWaitMs: 1000, voters: [1n, 2n, 3n, 4n], incoming: { 3: waiting } }, true],
    ["two of five wait", { renewalWaitMs: 1000, voters: five, incoming: { 3: waiting, 4: calm } }, true],
    ["three of five wait", { renewalWaitMs: 1000, voters: five, incoming: { 3: waiting, 4: waiting } }, false],
  ])("keep or close their connections when %s", async (_, change, closes) => {
    const { did } = await voterAt(300, { responses: { 3: calm, 4: calm, 5: calm }, ...change });
    expect(new Set(did.probes.map(({ closesConnection }) => closesConnection))).toEqual(new Set([closes]));
  });

  test.each([
    ["a follower that is served", { waitMs: 200 }],
    ["a leader that keeps nobody waiting", { lead: 2n, waitMs: 200, incoming: { 3: waiting } }],
    ["one of two voters", { voters: [1n, 2n] }],
    ["a learner", { voters: [1n, 3n, 4n] }],
    ["a follower that is probed by a non-voter", { waitMs: 0, incoming: { 9: waiting } }],
    ["a follower that is probed by voters that do not wait", { waitMs: 0, incoming: { 1: calm, 3: calm } }],
  ])("are not sent by %s", async (_, change) => {
    expect((await voterAt(1000, change)).did.probes).toEqual([]);
  });

  test("begin after a single report of the leader that entries wait", async () => {
    const { runUntil, probedAt } = await voterAt(200, { waitMs: 0, incoming: { 1: { ...calm, waitMs: 1500 } } });
    await runUntil(400, { incoming: {} });
    expect(probedAt(3n)).toEqual([400]);
  });

  test("are at first padded only between followers", async () => {
    const probe = { from: 2n, timeoutMs: 2000, progress: { term: 2 } };
    const sized = (...sizes) => sizes.map((paddedBytes) => ({ ...probe, paddedBytes }));
    expect((await voterAt(300)).did.probes).toMatchObject(sized(0, 2048));
    expect((await voterAt(100, { lead: 2n })).did.probes).toMatchObject(sized(0, 0));
  });

  test.each([
    ["waits alone", {}, 2048],
    ["waits with a quorum", { incoming: { 3: waiting } }, 0],
    ["waits only because of its distance", { waitMs: 300, roundTripMs: { 1: 100 } }, 0],
    ["has had no response", { responses: { 1: "failed", 3: calm } }, 0],
  ])("of the leader are padded from the second on only by a minority: a follower that %s", async (_, change, bytes) => {
    const { did } = await voterAt(500, { responses: { 3: calm }, ...change });
    expect(did.probes.filter(({ id }) => id === 1n).map(({ paddedBytes }) => paddedBytes)).toEqual([0, bytes]);
  });

  test("are returned to a fellow that waits, for an election timeout", async () => {
    const { runUntil, probedAt } = await voterAt(200, { waitMs: 0, incoming: { 1: calm, 3: waiting } });
    await runUntil(2000, { incoming: { 1: calm } });
    expect([probedAt(1n), probedAt(3n)]).toEqual([[], [200, 400, 600, 800, 1000]]);
  });

  test("follow a late response at once only if it is the leader's", async () => {
    const { probedAt } = await voterAt(500, { roundTripMs: { 1: 150, 3: 150 } });
    expect([probedAt(1n), probedAt(3n)]).toEqual([
      [300, 450],
      [300, 500],
    ]);
  });

  test.each([
    ["it has failed", { responses: { 1: "failed" } }],
    ["the term is over", { term: 3 }],
    ["this member is stopping", { isUnfit: true }],
  ])("do not follow a late probe of the leader at once if %s", async (_, change) => {
    const { runUntil, probedAt } = await voterAt(300, { roundTripMs: { 1: 150 } });
    await runUntil(499, change);
    expect(probedAt(1n)).toEqual([300]);
  });
});

describe("the report", () => {
  test.each([
    ["waits", {}, waiting],
    ["is slow and unfit itself", { delayMs: 40, isUnfit: true }, { ...waiting, delayMs: 40 }],
    ["cannot reach the leader", { responses: { 1: "failed" } }, cutOff],
    ["does not know the leader's distance yet", { roundTripMs: { 1: 1900 } }, { ...waiting, waitMs: 0 }],
    ["is far from the leader", { roundTripMs: { 1: 500 } }, calm],
    ["hears from the leader that entries wait", { waitMs: 0, incoming: { 1: { ...calm, waitMs: 1500 } } }, waiting],
    ["hears that of another term", { waitMs: 0, incoming: { 1: { ...waiting, term: 1 } } }, calm],
    ["hears that of another leader", { waitMs: 0, incoming: { 1: { ...waiting, leader: 3n } } }, calm],
  ])("of a follower that %s", async (_, change, report) => {
    expect((await voterAt(2000, change)).takeover.report).toEqual(report);
  });

  test.each([
    [900, 0],
    [1000, 1500],
  ])("counts the leader's wait for three more ticks (last heard at %i ms)", async (atMs, waitMs) => {
    const { takeover, runUntil } = await voterAt(atMs, { waitMs: 0, incoming: { 1: { ...calm, waitMs: 1500 } } });
    await runUntil(2000, { incoming: {} });
    expect(takeover.report.waitMs).toBe(waitMs);
  });

  test("allows for an election timeout that the leader was further away", async () => {
    const { takeover, runUntil } = await voterAt(2000, { roundTripMs: { 1: 100 } });
    await runUntil(3000, { roundTripMs: {} });
    expect(takeover.report.waitMs).toBe(1200);
    await runUntil(3200);
    expect(takeover.report.waitMs).toBe(1500);
  });

  test.each([
    ["at once beside a fellow that is served", calm, 3300],
    ["an election timeout after a fellow last waited", waiting, 4000],
  ])("forgets a failed probe when the waits are over, %s", async (_, progress, atMs) => {
    const { takeover, runUntil } = await voterAt(500, { responses: { 1: "failed" }, incoming: { 3: progress } });
    await runUntil(3000, { waitMs: 0 });
    await runUntil(atMs - 100, { incoming: {} });
    expect(takeover.report.isCutOff).toBe(true);
    await runUntil(atMs);
    expect(takeover.report.isCutOff).toBe(false);
  });

  test.each([
    ["is taken from a fellow if it is unknown", 0n, calm, 1n],
    ["is not taken from an earlier term", 0n, { ...calm, term: 1 }, 0n],
    ["is never this member on a fellow's word", 0n, { ...calm, leader: 2n }, 0n],
    ["is remembered after it was lost", 1n, { ...calm, leader: 3n }, 1n],
  ])("names a leader, which %s", async (_, lead, progress, leader) => {
    const { takeover, runUntil } = await voterAt(100, { lead });
    await runUntil(200, { lead: 0n, incoming: { 3: progress } });
    expect(takeover.report.leader).toBe(leader);
  });

  test.each([
    ["copies its database", { isCopyingDatabase: true }, true],
    ["defragments", { isUnfit: true }, true],
    ["was just delayed by large requests", { overworkedAtMs: 1 }, true],
    ["was so delayed an election timeout ago", { overworkedAtMs: 0 }, false],
  ])("of a leader that %s", async (_, change, isBusy) => {
    const { takeover, election } = await voterAt(1000, { lead: 2n, delayMs: 40, ...change });
    expect([takeover.report, election.unwanted]).toEqual([{ ...calm, leader: 2n, waitMs: 1500, isBusy }, 0n]);
  });
});
