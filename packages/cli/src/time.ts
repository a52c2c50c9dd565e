import { badArguments } from "./exit.js";
import { parseDurationMs } from "./go-text.js";

const rfc3339 = /^(\d{4}-\d\d-\d\d)T([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d+)?(Z|[+-]\d\d:?\d\d)$/;

const dayMs = 86_400_000;

/** A time in RFC 3339, with its zone, or a negative duration from now, which may begin with days. Throws `ExitError`. */
export function parseTime(text: string, nowMs: number): Date {
  const time = text.startsWith("-") ? before(text, nowMs) : absoluteTime(text);
  if (!Number.isNaN(time.getTime())) return time;
  throw badArguments(`invalid time ${JSON.stringify(text)}: write it like 2026-12-24T09:30:00Z, or like -15m`);
}

/** As `parseTime`, of a time to restore. A time in the future is a mistake, most often one of the zone. */
export function parsePastTime(text: string, nowMs: number): Date {
  const time = parseTime(text, nowMs);
  if (time.getTime() <= nowMs) return time;
  throw badArguments(`the time ${time.toISOString()} is in the future: it is ${new Date(nowMs).toISOString()} now`);
}

function before(text: string, nowMs: number): Date {
  const [, days, rest = ""] = /^-(?:(\d+(?:\.\d+)?)d)?(.*)$/s.exec(text) ?? [];
  try {
    return new Date(
      nowMs - Number(days ?? 0) * dayMs + (days !== undefined && rest === "" ? 0 : parseDurationMs(`-${rest}`)),
    );
  } catch {
    return new Date(Number.NaN);
  }
}

/** An invalid date unless the text is a time with its zone. */
export function absoluteTime(text: string): Date {
  const day = rfc3339.exec(text)?.[1];
  // `Date` takes February 30 for a day in March.
  const exists = day !== undefined && new Date(day).toJSON()?.startsWith(day);
  return new Date(exists ? text.replace(/([+-]\d\d)(\d\d)$/, "$1:$2") : Number.NaN);
}
