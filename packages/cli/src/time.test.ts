import { expect, test } from "vitest";
import { parsePastTime, parseTime } from "./time.js";

const now = Date.parse("2026-12-24T10:00:00Z");

test.each([
  ["2026-12-24T09:30:00Z", "2026-12-24T09:30:00.000Z"],
  ["2026-12-24T09:30:00.25+01:00", "2026-12-24T08:30:00.250Z"],
  ["2026-12-24T09:30:00+0100", "2026-12-24T08:30:00.000Z"],
  ["2026-12-24T01:30:00-0530", "2026-12-24T07:00:00.000Z"],
  ["-1d", "2026-12-23T10:00:00.000Z"],
  ["-1.5d30m", "2026-12-22T21:30:00.000Z"],
  ["-1h15m", "2026-12-24T08:45:00.000Z"],
])("%s is %s", (text, time) => expect(parseTime(text, now).toISOString()).toBe(time));

test.each([
  "",
  "15m",
  "-15",
  "-",
  "-d",
  "-1d2",
  "-1d-1h",
  "-999999999999d",
  "2026-12-24T09:30:00+2500",
  "yesterday",
  "2026-12-24",
  "2026-12-24T09:30:00",
  "2026-02-30T09:30:00Z",
  "2026-13-01T09:30:00Z",
])("%j is refused", (text) => expect(() => parseTime(text, now)).toThrow("write it like 2026-12-24T09:30:00Z"));

test("a time to restore may be now, but no later", () => {
  expect(parsePastTime("2026-12-24T11:00:00+0100", now).getTime()).toBe(now);
  expect(() => parsePastTime("2026-12-24T10:00:01Z", now)).toThrow("is in the future: it is 2026-12-24T10:00:00.000Z");
});
