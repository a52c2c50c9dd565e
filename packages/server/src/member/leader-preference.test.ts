import { describe, expect, test } from "vitest";
import { everyMember, holdMs, obstacleOf, Pauses, successorAmong, takeovers, type Voter } from "./leader-preference.js";

const hourMs = 3_600_000;

describe("pauses", () => {
  test("each attempt doubles the pause of that member, also beyond a day", () => {
    const pauses = new Pauses();
    let now = 0;
    for (let attempt = 0; attempt < 20; attempt++) {
      expect(pauses.attempted(1n, now)).toBe(10_000 * 2 ** attempt);
      now += pauses.remainingMs(1n, now);
    }
    expect(pauses.attempted(2n, now)).toBe(10_000);
  });

  test.each([
    [24 * hourMs - 1, 20_000],
    [24 * hourMs, 10_000],
  ])("%i ms after a pause has ended, the next one lasts %i ms", (calmMs, pauseMs) => {
    const pauses = new Pauses();
    expect(pauses.attempted(1n, pauses.attempted(1n, 0) + calmMs)).toBe(pauseMs);
  });

  test("a member with another clock continues the count, and a member that has forgotten does not lower it", () => {
    const [first, second, restarted] = [new Pauses(), new Pauses(), new Pauses()];
    first.attempted(1n, 0);
    first.attempted(1n, 10_000);
    second.merge(first.table(15_000), [1n], 700);
    restarted.attempted(1n, 0);
    second.merge(restarted.table(0), [1n], 700);
    expect(second.remainingMs(1n, 700)).toBe(15_000);
    expect(second.attempted(1n, 20_000)).toBe(40_000);
  });

  test("a reset spreads, and an older copy does not undo it", () => {
    const [one, other] = [new Pauses(), new Pauses()];
    one.attempted(1n, 0);
    other.merge(one.table(0), [1n], 0);
    one.reset(1n, 0);
    one.merge(other.table(0), [1n], 0);
    other.merge(one.table(0), [1n], 0);
    expect([one.remainingMs(1n, 0), other.remainingMs(1n, 0), other.attempted(1n, 0)]).toEqual([0, 0, 10_000]);
  });

  test.each([
    ["a pause that is too long for its attempts", 1n, { remainingMs: 10_001 }],
    ["a hold that is too long", everyMember, { attempts: 20, remainingMs: holdMs + 1 }],
    ["too many attempts", 1n, { attempts: 26 }],
    ["a version that cannot grow", 1n, { version: Number.MAX_SAFE_INTEGER }],
  ])("%s is ignored", (_, id, fields) => {
    const pauses = new Pauses();
    pauses.merge(new Map([[id, { version: 1, attempts: 1, remainingMs: 1, ...fields }]]), [1n], 0);
    expect(pauses.table(0).size).toBe(0);
  });

  test("a pause that ended absurdly long ago can still be sent on", () => {
    const pauses = new Pauses();
    pauses.merge(new Map([[1n, { version: 1, attempts: 3, remainingMs: Number.MIN_SAFE_INTEGER }]]), [1n], 0);
    expect(pauses.table(5).get(1n)?.remainingMs).toSatisfy(Number.isSafeInteger);
    expect(pauses.attempted(1n, 5)).toBe(10_000);
  });

  test("a member that was never tried has no pause, also after a reset", () => {
    const pauses = new Pauses();
    pauses.reset(1n, 5);
    expect([pauses.remainingMs(1n, 5), pauses.table(5).size]).toEqual([0, 0]);
  });

  test("a copy that arrives late does not prolong a pause", () => {
    const pauses = new Pauses();
    pauses.attempted(1n, 0);
    pauses.merge(pauses.table(0), [1n], 3000);
    expect(pauses.remainingMs(1n, 3000)).toBe(7000);
  });

  test("the highest id, version and number of attempts are accepted", () => {
    const pauses = new Pauses();
    pauses.merge(new Map([[0xffff_ffff_ffff_ffffn, { version: 2 ** 48, attempts: 25, remainingMs: 7 }]]), [], 0);
    expect(pauses.remainingMs(takeovers, 0)).toBe(7);
  });

  test("a takeover doubles the pause of an old leader that has often failed", () => {
    const pauses = new Pauses();
    const lengths = Array.from({ length: 8 }, () => pauses.attempted(1n, 0));
    pauses.tookOver(1n, 0);
    expect(pauses.remainingMs(1n, 0)).toBe(2 * lengths[7]);
  });

  test("the later of two holds in one term wins", () => {
    const [one, other] = [new Pauses(), new Pauses()];
    for (const durationMs of [0, holdMs]) {
      one.hold({ durationMs, term: 2 }, 0);
      other.merge(one.table(0), [], 0);
    }
    expect(other.remainingMs(everyMember, 0)).toBe(holdMs);
  });

  test("the hold of a later term wins, and only members keep a pause", () => {
    const [one, restarted] = [new Pauses(), new Pauses()];
    for (const term of [2, 3]) one.hold({ durationMs: 0, term }, 0);
    one.attempted(9n, 0);
    restarted.hold({ durationMs: holdMs, term: 4 }, 0);
    one.merge(restarted.table(0), [1n], 0);
    expect(one.remainingMs(everyMember, 0)).toBe(600_000);
    expect([...one.table(0).keys()]).toEqual([everyMember]);
  });
});

const report = { unfit: undefined, appliedIndex: 10, hears: [1n, 2n, 3n] };

function voter(id: bigint, change: Partial<Voter> = {}): Voter {
  return { id, priority: 0, responds: true, keepsUp: true, isLeaving: false, pausedMs: 0, report, ...change };
}

test.each<[Partial<Voter>, string | undefined]>([
  [{}, undefined],
  [{ report: undefined }, "it does not respond"],
  [{ responds: false }, "it does not respond"],
  [{ report: { ...report, unfit: "defragmenting" } }, "it is defragmenting"],
  [{ isLeaving: true }, "it is about to be removed"],
  [{ keepsUp: false }, "it lags behind the leader"],
  [{ report: { ...report, hears: [3n] } }, "it is not connected to member 2"],
])("obstacle %#", (change, obstacle) => {
  const candidate = voter(1n, change);
  // Nobody hears from the fourth voter, so the candidate need not either.
  expect(obstacleOf(candidate, [candidate, voter(2n), voter(4n, { responds: false })])).toBe(obstacle);
});

test.each<[string, Partial<Voter>, Partial<Voter>, bigint]>([
  ["the first among equals", { priority: 1 }, { priority: 1 }, 1n],
  ["the first if it lags and has the same priority", { keepsUp: false }, {}, 1n],
  ["a preferred one", {}, { priority: 1 }, 2n],
  ["a preferred one that has not reported yet", {}, { priority: 1, report: undefined }, 2n],
  ["none that lags", {}, { priority: 1, keepsUp: false }, 1n],
  ["none that is silent", {}, { priority: 1, responds: false }, 1n],
  ["none that is paused", {}, { priority: 1, pausedMs: 1 }, 1n],
  ["any other before a paused one", { priority: 1, pausedMs: 1 }, {}, 2n],
  ["none that only the leader reaches", {}, { priority: 1, report: { ...report, hears: [] } }, 1n],
  ["none that is leaving", {}, { priority: 1, isLeaving: true }, 1n],
  ["a paused one before a quarantined one", { report: { ...report, unfit: "quarantined" } }, { pausedMs: 1 }, 2n],
])("a handover that cannot wait takes %s", (_name, first, second, id) => {
  expect(successorAmong([voter(1n, first), voter(2n, second)])?.id).toBe(id);
});
