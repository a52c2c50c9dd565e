import { expect, test } from "vitest";
import { Overload } from "../scheduler/overload.js";
import { Passwords } from "./passwords.js";

const compareMs = 100;

/** Sign-ins arrive for 20 s, in steps of 50 ms of virtual time. Returns their calls. */
async function signIns(perStep, timeoutMs, { refusedKind, isShort } = {}) {
  let nowMs = 0;
  let running;
  const verify = () =>
    new Promise((resolve) => {
      running = { untilMs: nowMs + compareMs, resolve };
    });
  const timers = new Map();
  const setTimer = (delayMs, callback) => timers.set(nowMs + delayMs, callback);
  const metrics = { overloadedAtMs: new Map(), overloadRefusals: { with: () => ({ value: 0 }) } };
  const overload = {
    clock: { now: () => nowMs, setTimer, isShortOfCpu: () => isShort },
    rule: new Overload("sign-ins", metrics),
  };
  const passwords = new Passwords({ parallelMax: 1, verify }, 4, undefined, overload);
  const calls = [];
  for (; nowMs < 20_000; nowMs += 50) {
    for (const call of calls) if (nowMs - call.arrivedMs >= timeoutMs) call.end("timeout");
    if (refusedKind !== undefined) metrics.overloadedAtMs.set(refusedKind, nowMs);
    timers.get(nowMs)?.();
    if (running?.untilMs === nowMs) running.resolve(true);
    await new Promise((resolve) => setImmediate(resolve));
    for (let i = 0; i < perStep; i++) {
      const end = (result) => call.ended || Object.assign(call, { ended: true, result, endedMs: nowMs });
      const call = { timeoutMs, arrivedMs: nowMs, ended: false, end, refuse: ({ message }) => end(message) };
      calls.push(call);
      void passwords.compare(`user ${calls.length}`, "secret", Uint8Array.of(1), call).then(() => end("ok"));
    }
  }
  return calls;
}

test("sign-ins at four times the capacity keep the capacity", async () => {
  const late = (await signIns(2, 2000)).filter(({ arrivedMs }) => arrivedMs >= 8000 && arrivedMs < 18_000);
  expect(late.filter(({ result }) => result === "ok").length).toBeGreaterThan((0.95 * 10_000) / compareMs);
  expect(new Set(late.map(({ result }) => result))).toEqual(new Set(["ok", "etcdserver: too many requests"]));
});

test("sign-ins without a deadline are never refused", async () => {
  expect(new Set((await signIns(2, undefined)).map(({ result }) => result))).toEqual(new Set(["ok", undefined]));
});

test.each([
  { timeoutMs: 2000, refusedKind: "writes", isShort: true, perSecond: 3 },
  { timeoutMs: 2000, refusedKind: "writes", isShort: false, perSecond: 10 },
  { timeoutMs: 2000, refusedKind: "sign-ins", isShort: true, perSecond: 10 },
  { timeoutMs: 30_000, refusedKind: "writes", isShort: true, perSecond: 10 },
])("sign-ins leave CPU time to other calls only if both are overloaded: %j", async ({ perSecond, ...each }) => {
  const served = (await signIns(1, each.timeoutMs, each)).filter(({ result }) => result === "ok");
  expect(Math.round(served.filter(({ endedMs }) => endedMs >= 10_000).length / 10)).toBe(perSecond);
});
