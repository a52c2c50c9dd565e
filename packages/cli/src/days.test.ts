import { expect, test } from "vitest";
import { FlagValues } from "./flags.js";

function hoursOf(text, takesDays) {
  const values = new FlagValues([{ name: "retention", type: "duration", default: "0", help: "", takesDays }]);
  values.set("retention", text);
  return values.durationMs("retention") / 3_600_000;
}

test("a flag that takes days counts 24 hours for each, and other flags refuse them as in Go", () => {
  expect(["30d", "1d12h", "0.5d", "2h"].map((text) => hoursOf(text, true))).toEqual([720, 36, 12, 2]);
  expect(() => hoursOf("30days", true)).toThrow('invalid argument "30days"');
  expect(() => hoursOf("30d")).toThrow('invalid argument "30d"');
});
