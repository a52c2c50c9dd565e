import { expect, test } from "vitest";
import { FakeClock, settle } from "../peers/testing/fake-clock.js";
import { TurnShare } from "./iteration-budget.js";
import { Scheduler } from "./scheduler.js";

test("an idle member runs a program's work at once, and deferred work later", async () => {
  const share = new TurnShare(new Scheduler(new FakeClock()));
  const order: string[] = [];
  share.defer(() => order.push("deferred"));
  share.run(() => order.push("run"));
  expect([share.isFull, order]).toEqual([false, ["run"]]);
  await settle();
  expect(order).toEqual(["run", "deferred"]);
});
