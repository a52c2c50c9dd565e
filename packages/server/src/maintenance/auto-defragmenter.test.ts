import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { AutoDefragmenter } from "./auto-defragmenter.js";

const [minute, mib] = [60_000, 2 ** 20];
beforeEach(() => vi.useFakeTimers({ now: 0 }));
afterEach(() => vi.useRealTimers());

/** Each defragmentation takes five minutes, which is longer than the lease lasts. */
function cluster(...differences) {
  const events = [];
  let expiresAt = 0;
  const clock = {
    now: () => Date.now(),
    setTimer: (ms, callback) => {
      const timer = setTimeout(callback, ms);
      return { cancel: () => clearTimeout(timer) };
    },
  };
  const members = differences.map((difference, id) => {
    const state = { total: 900 * mib, inUse: 100 * mib, quota: 2048 * mib, isHealthy: true, ...difference };
    const defragmenter = new AutoDefragmenter({
      ...{ clock, logger: { log: () => {} }, sizes: () => state, isHealthy: () => state.isHealthy },
      isLearner: () => state.isLearner === true,
      grant: async (_, ttl) => {
        if (state.hasNoLeader) throw new Error("no leader");
        if (Date.now() < expiresAt) return false;
        expiresAt = Date.now() + ttl * 1000;
        return true;
      },
      renew: async () => {
        if (state.hasNoLeader) throw new Error("no leader");
        expiresAt = Date.now() + minute;
      },
      revoke: async () => {
        expiresAt = 0;
      },
      defragment: async () => {
        events.push(`start ${id}`);
        await new Promise((resolve) => clock.setTimer(5 * minute, resolve));
        events.push(`end ${id}`);
        if (state.fails) throw new Error("ENOSPC");
        state.total = state.inUse;
      },
    });
    defragmenter.start();
    return { state, defragmenter };
  });
  return { members, after: (minutes) => vi.advanceTimersByTimeAsync(minutes * minute).then(() => events.join(", ")) };
}

test("members wait ten minutes and take turns, also after a failure", async () => {
  const { after } = cluster({ fails: true }, {}, {});
  expect(await after(9)).toBe("");
  expect(await after(50)).toMatch(/^start 0, end 0, start (\d), end \1, start (\d), end \2$/);
});

test("the turn of a member that stops passes on", async () => {
  const { members, after } = cluster({}, {});
  expect(await after(11)).toBe("start 0");
  members[0].defragmenter.stop();
  expect(await after(2)).toBe("start 0, start 1");
});

test("nothing happens with little to gain, without a peer, or on a full disk", async () => {
  const { after } = cluster(
    { inUse: 500 * mib },
    { total: 90 * mib, inUse: mib },
    { isHealthy: false },
    { diskFree: 200 * mib },
  );
  expect(await after(120)).toBe("");
});

test("space that is written to again is not returned", async () => {
  const { members, after } = cluster({});
  for (const inUse of [100, 800, 100, 800]) {
    members[0].state.inUse = inUse * mib;
    expect(await after(8)).toBe("");
  }
});

test("without a leader no defragmentation begins, and one that has begun goes on", async () => {
  const { members, after } = cluster({ hasNoLeader: true });
  expect(await after(12)).toBe("");
  members[0].state.hasNoLeader = false;
  expect(await after(1)).toBe("start 0");
  members[0].state.hasNoLeader = true;
  expect(await after(5)).toBe("start 0, end 0");
});

test("a voter does not wait for a learner that defragments", async () => {
  const { after } = cluster({ isLearner: true }, {});
  expect(await after(11)).toBe("start 0, start 1");
});
