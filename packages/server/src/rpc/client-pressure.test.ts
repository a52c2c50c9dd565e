import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Clock } from "../env.js";
import { limitMessages } from "../metrics/limit-log.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { ClientPressure } from "./client-pressure.js";
import { Context, type ContextMember } from "./context.js";
import { FakeCall, LogLines } from "./testing/fake-call.js";

test("what is done to clients is counted each time and logged once a minute", () => {
  const metrics = new MemberMetrics({ extensive: false });
  const logger = new LogLines();
  let now = 0;
  const clock = { now: () => now } as Clock;
  const pressure = new ClientPressure({ clock, logger }, metrics, 1 << 30);
  for (let n = 0; n < 3; n++) pressure.dismissed("10.0.0.1");
  pressure.refused("10.0.0.2", "server");
  expect(metrics).toMatchObject({ connectionsDismissed: 3, connectionsRefused: 1 });
  expect(logger.lines).toHaveLength(2);
  now = 60_000;
  pressure.dismissed("10.0.0.1");
  expect(logger.lines[2]?.fields).toEqual({
    limit: "idle-connections",
    "remote-ip": "10.0.0.1",
    "not-logged-before": 2,
  });
});

test("a limit of the transport is counted under its name, and logged with the client's address", () => {
  const metrics = new MemberMetrics({ extensive: false });
  const logger = new LogLines();
  const { onLimit } = new ClientPressure({ clock: { now: () => 0 } as Clock, logger }, metrics, 1 << 30).observers;
  for (let n = 0; n < 2; n++) onLimit("pings", "10.0.0.3");
  const counted = [...metrics.clientLimitsReached.cells()].filter(({ value }) => value > 0);
  expect(counted).toEqual([{ labels: ["pings"], value: 2 }]);
  expect(logger.lines).toMatchObject([{ fields: { limit: "pings", "remote-ip": "10.0.0.3" } }]);
});

test("a request that a full queue refuses is counted", () => {
  const metrics = new MemberMetrics({ extensive: false });
  const room = new ClientPressure({ clock: { now: () => 0 } as Clock, logger: new LogLines() }, metrics, 1 << 30);
  for (const refusal of ["requestTooManyRequests", "noLeader"] as const) {
    new Context(new FakeCall(), { room } as unknown as ContextMember).refuse(refusal);
  }
  expect(metrics.clientLimitsReached.with("request-queue").value).toBe(1);
});

test("the reference lists every limit that is counted", () => {
  const page = readFileSync("docs/reference/limits.md", "utf8");
  expect(Object.keys(limitMessages).filter((limit) => !page.includes(`\`${limit}\``))).toEqual([]);
});

test("answers that a client leaves unread are told at a scrape", () => {
  const metrics = new MemberMetrics({ extensive: false });
  const clock = { now: () => 0 } as Clock;
  const pressure = new ClientPressure({ clock, logger: new LogLines() }, metrics, 1 << 30);
  const call = Object.assign(new FakeCall(), { unsentBytes: 1000, connectionUnsentBytes: 1000 });
  pressure.responseGate.admits(call);
  pressure.refreshMetrics();
  expect(metrics.answerBytesHeld).toBe(pressure.responseGate.heldBytes);
});
