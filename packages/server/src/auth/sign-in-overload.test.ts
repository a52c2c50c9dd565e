import { expect, test } from "vitest";
import { Overload } from "../scheduler/overload.js";
import { Passwords } from "./passwords.js";

const compareMs = 100;

/** Sign-ins arrive for 20 s, in steps of 50 ms of virtual time. Returns their calls. */
async function signIns(perStep, timeoutMs, clockParts = {}) {
  let nowMs = 0;
  let running;
  const verify = () =>
    new Promise((resolve) => {
      running = { untilMs: nowMs + compareMs, resolve };
    });
  const timers = new Map();
  const setTimer = (delayMs, callback) => timers.set(nowMs + delayMs, callback);
  const overload = { clock: { now: () => nowMs, setTimer, ...clockParts }, rule: new Overload("sign-ins") };
  const passwords = new Passwords({ parallelMax: 1, verify }, 4, undefined, overload);
  const calls = [];
  for (; nowMs < 20_000; nowMs += 50) {
    for (const call of calls) if (nowMs - call.arrivedMs >= timeoutMs) call.end("timeout");
    timers.get(nowMs)?.();
    if (running?.untilMs === nowMs) running.resolve(true);
    await new Promise((resolve) => setImmediate(resolve));
    for (let i = 0; i < perStep; i++) {
      const end = (result) => call.ended || Object.assign(call, { ended: true, result });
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
  [true, true, 67],
  [true, false, 199],
  [false, true, 199],
])("with other calls overloaded: %s, and CPU time short: %s, %d are compared", async (isOverloaded, isShort, count) => {
  const calls = await signIns(1, undefined, { budget: { isOverloaded }, isShortOfCpu: () => isShort });
  expect(calls.filter(({ result }) => result === "ok")).toHaveLength(count);
});
