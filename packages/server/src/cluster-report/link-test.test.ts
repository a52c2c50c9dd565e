import { expect, test } from "vitest";
import { StrangerCounts } from "../metrics/stranger-counts.js";
import { probeResponse } from "../peers/prober.js";
import { testLink } from "./link-test.js";

/** `msOf` gives the time of a request, or an error. Returns the result and the time that the test took. */
async function tested(msOf, { offsetMs = 0, sendsLarge = true } = {}) {
  let [now, count] = [0, 0];
  const post = async ({ body, timeoutMs }) => {
    const ms = msOf(body !== undefined, count++);
    if (typeof ms === "string") throw new Error(ms);
    now += Math.min(ms, timeoutMs);
    if (ms > timeoutMs) throw new Error("timed out");
    return { status: 200, body: Buffer.from(probeResponse(now - ms / 2 + offsetMs, 0)) };
  };
  const setTimer = (ms, callback) => {
    now += ms;
    callback();
  };
  const ports = { clock: { now: () => now, wallTime: () => now, setTimer }, network: { post }, isWanted: () => true };
  const link = await testLink(ports, { id: 2n, peerUrls: ["http://peer"] }, { sendsLarge });
  expect(now).toBeLessThan(2200);
  return link;
}

test.each([
  ["is near", (isLarge) => (isLarge ? 10 : 2), "quick"],
  ["is distant", (isLarge) => (isLarge ? 800 : 200), "quick"],
  ["is too distant for the test", (isLarge) => (isLarge ? 2000 : 500), "unknown"],
  ["is delayed once", (_, count) => (count === 9 ? 900 : 2), "quick"],
  ["has 2 Mbit/s", (isLarge) => (isLarge ? 550 : 2), "slow"],
  ["drops large packets", (isLarge) => (isLarge ? 60_000 : 2), "lost"],
  ["refuses connections", () => "connect ECONNREFUSED", "unknown"],
])("a peer that %s", async (_, msOf, large) => {
  expect(await tested(msOf)).toMatchObject({ id: "2", large });
});

test("lost packets show as delays of small requests", async () => {
  const link = await tested((isLarge, count) => (!isLarge && count % 5 === 4 ? 206 : 2));
  expect(link.delayedSeconds).toBeGreaterThan(1);
});

test("a learner gets no large request", async () => {
  expect(await tested((isLarge) => (isLarge ? 60_000 : 2), { sendsLarge: false })).toMatchObject({ large: "unknown" });
});

test("distance is not taken for a difference of the clocks", async () => {
  expect((await tested(() => 400)).clockOffsetSeconds).toBe(0);
  expect((await tested(() => 400, { offsetMs: -5000 })).clockOffsetSeconds).toBe(-4.8);
});

test("strangers count while they keep calling", () => {
  const counts = new StrangerCounts();
  counts.refused({ memberId: 9n, clusterId: 1n }, 0);
  for (let ms = 0; ms < 3000; ms += 100)
    for (const memberId of [7n, 8n]) counts.refused({ memberId, clusterId: 1n }, ms);
  expect(counts.view(3000)).toEqual({ memberIds: ["7", "8"], requests: 60, isSinceStart: true });
  expect(counts.view(9000)).toBeUndefined();
});
