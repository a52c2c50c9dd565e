/**
 * Lines with etcd's field names, so that what reads etcd's log reads ours: level, ts, caller, msg, then the fields.
 *
 * Source: etcd client/pkg/logutil/zap.go.
 */

import { printable, shortened, withoutSecrets } from "@etcd-ts/cli";
import { pino } from "pino";
import type { LogFields, LogLevel } from "../../env.js";

/** `fields` begin with `caller` and `msg`. */
export type LineFormat = (level: LogLevel, fields: LogFields) => string;

/** A field may hold a client's text, so its length is limited, with all that is nested in it. */
const fieldLengthMax = 32 * 1024;
/** Each value counts for so much besides its text, which also limits the number of items and their depth. */
const valueLength = 32;

/** `secrets` are the credentials in the configured URLs, which any error about such a URL may repeat. */
export function lineFormat(format: "json" | "console", secrets: readonly string[]): LineFormat {
  let json = "";
  const lines = pino(
    {
      level: "debug",
      base: null,
      timestamp: () => `,"ts":"${timestamp()}"`,
      formatters: { level: (label: string) => ({ level: label }) },
    },
    {
      write(line: string): void {
        json = line;
      },
    },
  );
  return (level, fields) => {
    const line: Record<string, unknown> = {};
    for (const [name, value] of Object.entries(fields)) line[name] = plain(value, { left: fieldLengthMax, secrets });
    lines[level](line);
    return format === "json" ? json : consoleLine(json);
  };
}

interface Field {
  /** How many characters may still be written. */
  left: number;
  readonly secrets: readonly string[];
}

/** Shortens a value, and converts what JSON has no form for: ids become decimal text, and errors their message. */
function plain(value: unknown, field: Field): unknown {
  field.left -= valueLength;
  if (typeof value === "string") {
    const text = shortened(value, Math.max(field.left, valueLength));
    field.left -= text.length;
    return field.secrets.reduce((rest, secret) => rest.replaceAll(secret, () => withoutSecrets(secret)), text);
  }
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Error) return plain(value.message, field);
  if (value instanceof Uint8Array) return plain(Buffer.from(value).toString("base64"), field);
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  const items: unknown[] = [];
  const all: readonly unknown[] = Array.isArray(value) ? value : Object.values(value);
  while (items.length < all.length && field.left > 0) items.push(plain(all[items.length], field));
  if (Array.isArray(value))
    return items.length < all.length ? [...items, `and ${all.length - items.length} more`] : items;
  return Object.fromEntries(Object.keys(value).map((name, i) => [name, items[i]]));
}

/** As in zap's console encoder, a line has time, level, caller and message between tabs, then the fields as JSON. */
function consoleLine(json: string): string {
  const { level, ts, caller, msg, ...fields } = JSON.parse(json) as Record<string, unknown>;
  const rest = Object.keys(fields).length === 0 ? "" : `\t${spacedJson(fields)}`;
  return `${String(ts)}\t${String(level)}\t${String(caller)}\t${printable(String(msg))}${rest}\n`;
}

/** Writes JSON with a space behind each colon and comma, as in zap's console format. */
function spacedJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(spacedJson).join(", ")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const members = Object.entries(value).map(([name, member]) => `${JSON.stringify(name)}: ${spacedJson(member)}`);
  return `{${members.join(", ")}}`;
}

/** The wall time at which the monotonic clock was zero. It moves when the wall clock is set or the machine has slept. */
let originMs = performance.timeOrigin;
const driftMsMax = 2;

/** RFC 3339 with microseconds, as etcd prints it. Only the monotonic clock has those. */
function timestamp(): string {
  const [wallMs, monotonicMs] = [Date.now(), performance.now()];
  if (Math.abs(originMs + monotonicMs - wallMs) > driftMsMax) originMs = wallMs - monotonicMs;
  const now = originMs + monotonicMs;
  const micros = Math.floor((now % 1) * 1000);
  return `${new Date(now).toISOString().slice(0, -1)}${String(micros).padStart(3, "0")}Z`;
}
