import { expect, test } from "vitest";
import { HistoryLimiter } from "./history-limiter.js";

/** A store with a quota of 10,000 whose writes overwrite one key. `history` has the size of each revision that is kept. */
function store({ live = 0, history = [] as number[], isLeader = true } = {}) {
  const state = { live, history, compacted: 0, written: 0, alarm: "none", compactions: 0, peak: 0 };
  const used = () => state.live + state.history.reduce((sum, size) => sum + size, 0);
  let fire = () => {};
  new HistoryLimiter({
    clock: {
      now: () => state.nowMs ?? 0,
      setTimer: (_, callback) => {
        fire = callback;
      },
    },
    logger: { log: () => {} },
    quotas: () => ({ storage: { used: used(), limit: 10_000, written: state.written } }),
    revisions: () => ({ current: state.compacted + state.history.length, compacted: state.compacted }),
    mayCompact: () => isLeader,
    alarm: () => state.alarm,
    compact: async (revision) => {
      if (state.timesOut) throw new Error("timed out");
      state.history.splice(0, revision - state.compacted);
      state.compacted = revision;
      state.compactions++;
    },
    disarm: async () => {
      state.alarm = "none";
    },
  }).start();
  const write = async (count, size) => {
    for (let i = 0; i < count; i++) {
      if (size > 0) state.history.push(size);
      state.written += size;
      state.peak = Math.max(state.peak, used());
      fire();
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { state, write };
}

test("history is left alone below 60% of the quota, and by a follower", async () => {
  const [leader, follower] = [store(), store({ isLeader: false })];
  await leader.write(590, 10);
  await follower.write(900, 10);
  expect([leader.state.compactions, follower.state.compactions]).toEqual([0, 0]);
});

test.each([
  [0, 150],
  [5000, 100],
  [9000, 20],
])("beside %d of live data, history never fills the quota, and %d revisions stay", async (live, kept) => {
  const { state, write } = store({ live });
  await write(2000, 10);
  expect(state.peak).toBeLessThan(9700);
  expect(state.history.length).toBeGreaterThan(kept);
  expect(state.compactions).toBeLessThan(100);
});

test("large writes after many small ones are compacted by their size", async () => {
  const { state, write } = store();
  await write(1000, 1);
  await write(100, 500);
  expect(state.peak).toBeLessThan(7000);
});

test("history from before the start is compacted", async () => {
  const { state, write } = store({ history: new Array(80).fill(100) });
  await write(1, 0);
  expect(state.history).toEqual([]);
});

test("the alarm stays while live data fill the quota, and goes once they are deleted", async () => {
  const { state, write } = store({ live: 9990 });
  state.alarm = "own";
  await write(3, 0);
  expect(state.alarm).toBe("own");
  Object.assign(state, { live: 990, history: [9000] });
  await write(2, 0);
  expect(state).toMatchObject({ alarm: "none", history: [] });
  // One that comes back at once is left on for a while.
  state.alarm = "own";
  await write(3, 0);
  expect(state.alarm).toBe("own");
});

test("a compaction that has failed is tried again after five seconds", async () => {
  const { state, write } = store();
  state.timesOut = true;
  await write(90, 100);
  Object.assign(state, { timesOut: false, nowMs: 4999 });
  await write(1, 100);
  expect(state.compactions).toBe(0);
  state.nowMs = 5001;
  await write(1, 100);
  expect(state.compactions).toBe(1);
});
