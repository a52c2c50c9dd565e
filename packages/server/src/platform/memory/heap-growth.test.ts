import { expect, test } from "vitest";
import { HeapGrowth } from "./heap-growth.js";

function setUp({ mayGiveRoom = true } = {}) {
  const state = { mayYoungGrow: true, percent: undefined, youngBytes: 8 << 20, isShortOfCpu: false };
  const timers = [];
  let nowMs = 0;
  const growth = new HeapGrowth({
    youngBytes: () => state.youngBytes,
    isShortOfCpu: () => state.isShortOfCpu,
    allowYoungGrowth: (isAllowed) => Object.assign(state, { mayYoungGrow: isAllowed }),
    giveOldRoom: mayGiveRoom ? (percent) => Object.assign(state, { percent }) : undefined,
    setTimer: (_, callback) => timers.push(callback),
  });
  const collect = (kind, count, everyMs) => {
    for (let i = 1; i <= count; i++) growth.collected(kind, nowMs + i * everyMs);
    nowMs += count * everyMs;
  };
  return { state, collect, timers };
}

test("the young generation grows only while its collections are frequent", () => {
  const { state, collect } = setUp();
  collect("minor", 100, 200);
  expect(state.mayYoungGrow).toBe(false);
  collect("minor", 100, 10);
  expect(state.mayYoungGrow).toBe(true);
  collect("minor", 1, 5000);
  expect(state.mayYoungGrow).toBe(false);
});

test("the old generation has more room from frequent full collections until a calm period", () => {
  const { state, collect, timers } = setUp();
  collect("major", 10, 8000);
  expect(state.percent).toBe(undefined);
  collect("major", 9, 3000);
  timers.shift()();
  expect(state.percent).toBe(150);
  collect("major", 2, 25_000);
  timers.shift()();
  expect([state.percent, timers]).toEqual([undefined, []]);
});

test("a heavy load gets the largest room, which the end of an earlier period does not take away", () => {
  const { state, collect, timers } = setUp();
  collect("major", 3, 5000);
  collect("major", 2, 200);
  timers.shift()();
  collect("major", 3, 3000);
  timers.shift()();
  expect(state.percent).toBe(300);
  timers.shift()();
  expect([state.percent, timers]).toEqual([undefined, []]);
});

test("where V8 decides about the old generation, no timer runs", () => {
  const { collect, timers } = setUp({ mayGiveRoom: false });
  collect("major", 10, 10);
  expect(timers).toEqual([]);
});

test("a small young generation grows at a moderate load too, but only until it is no longer small", () => {
  const { state, collect } = setUp();
  state.youngBytes = 2 << 20;
  collect("minor", 20, 1000);
  expect(state.mayYoungGrow).toBe(false);
  collect("minor", 13, 200);
  expect(state.mayYoungGrow).toBe(true);
  state.youngBytes = 8 << 20;
  collect("minor", 8, 200);
  expect(state.mayYoungGrow).toBe(false);
});

test("the room does not end while the member is short of CPU time", () => {
  const { state, collect, timers } = setUp();
  collect("major", 3, 200);
  const percents = [true, true, false].map((isShortOfCpu) => {
    Object.assign(state, { isShortOfCpu });
    timers.shift()();
    return state.percent;
  });
  expect(percents).toEqual([300, 300, undefined]);
});
