import { expect, test } from "vitest";
import { Scheduler } from "../scheduler/scheduler.js";
import { guarding } from "./guarded-exchange.js";
import { scheduled } from "./scheduled.js";
import { ask } from "./testing/fake-exchange.js";

test("each request has an iteration of its own; too many, and those without room, are refused", async () => {
  let turn = 0;
  const deferLast = (callback: () => void): unknown =>
    setImmediate(() => {
      turn++;
      callback();
    });
  const paced = scheduled(
    new Scheduler({ now: () => 0, defer: setImmediate, deferLast }).queues.console,
    () => turn !== 2,
    (exchange) => {
      if (turn === 3) throw new Error("a bug");
      exchange.respond(200, {}, `turn ${turn}`);
    },
  );
  const handler = guarding(paced, { log: () => undefined });
  const answers = await Promise.all(Array.from({ length: 257 }, () => ask(handler, "/")));
  const told = answers.map(({ status, body }) => (status === 200 ? body : status));
  expect(told.slice(0, 4)).toEqual(["turn 1", 503, 500, "turn 4"]);
  expect(told.slice(255)).toEqual(["turn 256", 503]);
});
