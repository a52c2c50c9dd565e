import { expect, test } from "vitest";
import { QueueMetrics } from "../metrics/queue-metrics.js";
import { Overload } from "../scheduler/overload.js";
import { Passwords } from "./passwords.js";

const compareMs = 100;

/** Sign-ins arrive for 20 s, in steps of 50 ms of virtual time. Returns their calls. */
async function signIns(perStep, timeoutMs, { refusesOthers, isShort } = {}) {
  let nowMs = 0;
  let running;
  const verify = () =>
    new Promise((resolve) => {
      running = { untilMs: nowMs + compareMs, resolve };
    });
  const timers = new Map();
  const setTimer = (delayMs, callback) => timers.set(nowMs + delayMs, callback);
  let refusals = 0;
  const overload = {
    clock: { now: () => nowMs, setTimer, isShortOfCpu: () => isShort },
    rule: new Overload("sign-ins"),
    otherRefusals: () => refusals,
  };
  const passwords = new Passwords({ parallelMax: 1, verify }, 4, undefined, overload);
  const calls = [];
  for (; nowMs < 20_000; nowMs += 50) {
    for (const call of calls) if (nowMs - call.arrivedMs >= timeoutMs) call.end("timeout");
    if (refusesOthers?.(nowMs)) refusals++;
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
  ["other calls are refused", 3, { refusesOthers: () => true, isShort: true }],
  ["the member has CPU time to spare", 10, { refusesOthers: () => true, isShort: false }],
  ["nothing else is refused", 10, { isShort: true }],
  ["the refusals have ended", 10, { refusesOthers: (nowMs) => nowMs < 9900, isShort: true }],
])("if %s, %i sign-ins are served in a second", async (_case, perSecond, options) => {
  const served = (await signIns(1, 30_000, options)).filter(({ result }) => result === "ok");
  expect(Math.round(served.filter(({ endedMs }) => endedMs >= 10_000).length / 10)).toBe(perSecond);
});

test.each([
  ["writes", 2000, true],
  ["writes", 200, false],
  ["sign-ins", 2000, false],
])("refused %s with a deadline of %i ms slow sign-ins down: %s", (kind, timeoutMs, isCounted) => {
  const metrics = new QueueMetrics();
  const rule = new Overload(kind, metrics);
  const isRefused = [2, 2.5, 3].map((deadlines) => {
    const arrivedMs = deadlines * timeoutMs;
    return rule.refusesEarly({ timeoutMs, arrivedMs, startedMs: arrivedMs - timeoutMs, refuse: () => {} }, 0);
  });
  expect([isRefused, metrics.eventLoopRefusals > 0]).toEqual([[false, true, true], isCounted]);
});
