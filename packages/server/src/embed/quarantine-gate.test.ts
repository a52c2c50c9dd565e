import { expect, it } from "vitest";
import { type GatedMember, QuarantineGate } from "./quarantine-gate.js";

function gateOf(state: Partial<GatedMember["quarantine"]>, hasAlarm = false) {
  const world = { hasAlarm, timers: [] as (() => void)[], dismissals: 0 };
  const quarantine = { isActive: true, isOnlyVoter: false, repairState: undefined, onChange: () => () => {}, ...state };
  const gate = new QuarantineGate({
    quarantine,
    alarms: { has: () => world.hasAlarm },
    logger: { log: () => {} },
    clock: {
      setTimer: (_delayMs, callback) => {
        world.timers.push(callback);
        return { cancel: () => {} };
      },
    },
  });
  gate.start(() => world.dismissals++);
  return { gate, world };
}

it.each([undefined, "waiting", "copying", "unsupported"] as const)("refuses while the repair is %s", (repairState) => {
  expect(gateOf({ repairState }).gate.refusal).toContain("quarantined");
});

it.each([{ isActive: false }, { isOnlyVoter: true }, { repairState: "no-healthy-peer" } as const])(
  "serves with %o",
  (state) => {
    const { gate, world } = gateOf(state);
    expect([gate.refusal, world.dismissals]).toEqual([undefined, 0]);
  },
);

it("serves while the alarm is raised, and ends the connections when it is disarmed", () => {
  const { gate, world } = gateOf({}, true);
  expect([gate.refusal, world.dismissals]).toEqual([undefined, 0]);
  world.hasAlarm = false;
  world.timers.pop()!();
  expect(world.dismissals).toBe(1);
});
