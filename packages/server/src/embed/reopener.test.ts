import { expect, test, vi } from "vitest";
import { Reopener } from "./reopener.js";

/** The test settles each opening. Closing one that is not ready rejects it. */
function setUp() {
  const [openings, timers, failed] = [[], [], vi.fn()];
  const open = (opening) =>
    new Promise((ready, fail) => {
      const close = vi.fn(async () => fail(new Error("closed")));
      openings.push({ ready, fail, close, reopen: opening.reopen, run: () => opening.running(close) });
    });
  const clock = { setTimer: (_ms, callback) => timers.push(callback) && { cancel() {} } };
  const reopener = new Reopener({ clock, closeMsMax: 1, open, failed });
  const started = reopener.start();
  openings[0].run();
  const second = () => vi.waitUntil(() => openings[1], { interval: 1 });
  return { reopener, started, first: openings[0], second, timers, failed };
}

async function reopening() {
  const parts = setUp();
  parts.first.ready("first");
  await parts.started;
  parts.first.reopen();
  return { ...parts, next: await parts.second() };
}

test("a start that is reopened before it is ready ends with the second opening", async () => {
  const { reopener, started, first, second, failed } = setUp();
  first.reopen();
  const next = await second();
  next.run();
  next.ready("second");
  await started;
  await reopener.close();
  expect([reopener.current, first.close.mock.calls.length, next.close.mock.calls.length]).toEqual(["second", 1, 1]);
  expect(failed).not.toHaveBeenCalled();
});

test("a member that was ready and cannot be opened again has failed", async () => {
  const { next, failed } = await reopening();
  next.fail(new Error("no disk"));
  await vi.waitFor(() => expect(failed).toHaveBeenCalledWith(new Error("no disk")), { interval: 1 });
});

test("a close during the reopening waits for a limited time, and keeps the member from running", async () => {
  const { reopener, next, timers, failed } = await reopening();
  const closed = reopener.close();
  timers[0]();
  await closed;
  expect(next.run).toThrow("the member was closed");
  next.fail(new Error("the member was closed"));
  await reopener.close();
  expect(failed).not.toHaveBeenCalled();
});
