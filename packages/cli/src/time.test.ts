import { expect, test } from "vitest";
import { parseTime } from "./time.js";

const now = Date.parse("2026-12-24T10:00:00Z");

test.each([
  ["2026-12-24T09:30:00Z", "2026-12-24T09:30:00.000Z"],
  ["2026-12-24T09:30:00.25+01:00", "2026-12-24T08:30:00.250Z"],
  ["-1h15m", "2026-12-24T08:45:00.000Z"],
])("%s is %s", (text, time) => expect(parseTime(text, now).toISOString()).toBe(time));

test.each([
  "",
  "15m",
  "-15",
  "yesterday",
  "2026-12-24",
  "2026-12-24T09:30:00",
  "2026-02-30T09:30:00Z",
  "2026-13-01T09:30:00Z",
])("%j is refused", (text) => expect(() => parseTime(text, now)).toThrow("write it like 2026-12-24T09:30:00Z"));
