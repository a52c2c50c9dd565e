/** Runs in which a fault lasts; see lasting/phase.ts. */

import { expect, test } from "vitest";
import { memberFaults, slowConditions } from "../lasting/kinds.js";
import { drawOptions } from "../options.js";
import { simulate } from "../simulation.js";

const violationOf = async (overrides) =>
  (await simulate(drawOptions(1, { members: 3, faults: [], seconds: 12, clientsAt: "all", ...overrides }))).violation;

test.each(memberFaults)("the others are served while the leader has the fault %s", async (lasting) => {
  expect(await violationOf({ mode: "one-faulty", victim: "leader", lasting })).toBeUndefined();
});

test.each(memberFaults)(
  "the only follower with clients is served while the leader has the fault %s",
  async (lasting) => {
    expect(
      await violationOf({ mode: "one-faulty", victim: "leader", lasting, clientsAt: "one follower" }),
    ).toBeUndefined();
  },
);

test.each(["large-packets-out", "packet-loss", "cut-link", "thin-link", "stopped-often", "database-hangs"])(
  "without takeovers they are not with %s",
  async (lasting) => {
    expect(await violationOf({ mode: "one-faulty", victim: "leader", lasting, takeovers: false })).toContain(lasting);
  },
);

test.each(slowConditions)("a cluster with %s keeps its leader", async (lasting) => {
  expect(await violationOf({ mode: "all-slow", lasting })).toBeUndefined();
});

test("syncs that often take longer than an election timeout on all members do not pass leadership around", async () => {
  expect(await violationOf({ mode: "all-slow", lasting: "erratic-disks", seconds: 90 })).toBeUndefined();
});
