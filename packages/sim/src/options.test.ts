import { expect, test } from "vitest";
import { checkOverrides } from "./options.js";
import { bugs } from "./regression/bugs.js";

test.each([
  [{ secnds: 1 }, "no option is named secnds"],
  [{ seconds: 0 }, "seconds must be a number above 0"],
  [{ seconds: Number.NaN }, "seconds must be a number above 0"],
  [{ faults: ["kill", "kil"] }, "faults has no kind kil;"],
  [{ incidents: ["wype"] }, "incidents has no kind wype;"],
  [{ clients: 0 }, "clients must be a number above 0"],
])("the overrides %j are refused", (overrides, message) => {
  expect(() => checkOverrides(overrides)).toThrow(message);
});

test("the overrides of every recorded run are accepted", () => {
  for (const { replay } of bugs) expect(() => checkOverrides(replay?.overrides ?? {})).not.toThrow();
});
