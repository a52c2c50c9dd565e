import { badArguments } from "./exit.js";
import { parseDurationMs } from "./go-text.js";

const rfc3339 = /^(\d{4}-\d\d-\d\d)T([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/** A time in RFC 3339, with its zone, or a negative duration from now. Throws `ExitError`. */
export function parseTime(text: string, nowMs: number): Date {
  const time = text.startsWith("-") ? before(text, nowMs) : absolute(text);
  if (!Number.isNaN(time.getTime())) return time;
  throw badArguments(`invalid time ${JSON.stringify(text)}: write it like 2026-12-24T09:30:00Z, or like -15m`);
}

function before(text: string, nowMs: number): Date {
  try {
    return new Date(nowMs + parseDurationMs(text));
  } catch {
    return new Date(Number.NaN);
  }
}

function absolute(text: string): Date {
  const day = rfc3339.exec(text)?.[1];
  // `Date` takes February 30 for a day in March.
  const exists = day !== undefined && new Date(day).toJSON()?.startsWith(day);
  return new Date(exists ? text : Number.NaN);
}
