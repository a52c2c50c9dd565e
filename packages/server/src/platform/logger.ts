import { escapeControls, printable, withoutSecrets } from "@etcd-ts/cli/internal";
import { type Level, pino } from "pino";
import type { LogOutput, LogRotation } from "../config/log-settings.js";
import type { LogFields, Logger, LogLevel } from "../env.js";
import { JournalOutput } from "./journal.js";
import { LineFile, writeAll } from "./line-file.js";

export interface LoggerOptions {
  readonly level: Exclude<LogLevel, "fatal">;
  readonly format: "json" | "console";
  readonly outputs: readonly LogOutput[];
  readonly rotation: LogRotation | undefined;
}

interface Output {
  write(line: string, level: string): void;
}

/** Of lines with the same message and level in a second so many are written, and of more one in so many. */
const alikeMax = 100;

const descriptors: Readonly<Record<string, number>> = { stdout: 1, stderr: 2 };

/**
 * Lines with etcd's field names, so that what reads etcd's log reads ours: level, ts, caller, msg, then the fields. Throws when
 * a file of the log cannot be opened.
 *
 * Source: etcd client/pkg/logutil/zap.go; go.uber.org/zap/zapcore/sampler.go.
 */
export function createNodeLogger({ level, format, outputs, rotation }: LoggerOptions): Logger {
  const opened = outputs.map((output) => openOutput(output, rotation));
  let current: LogLevel = "info";
  const stream = {
    write(json: string): void {
      const line = escapeControls(format === "json" ? json : consoleLine(json));
      for (const output of opened) output.write(line, current);
    },
  };
  const lines = pino(
    {
      level,
      base: null,
      timestamp: () => `,"ts":"${timestamp()}"`,
      formatters: { level: (label: string) => ({ level: label }) },
    },
    stream,
  );
  const sampler = new LogSampler();
  const log = (level: LogLevel, message: string, fields: LogFields = {}): void => {
    if (!lines.isLevelEnabled(level) || !sampler.takes(`${level} ${message}`)) return;
    const line: Record<string, unknown> = { caller: callerOf(log), msg: withoutSecrets(message) };
    for (const [name, value] of Object.entries(fields)) line[name] = plain(value);
    current = level;
    lines[level satisfies Level](line);
  };
  return { log };
}

/** `directory/file:line` of the code that has called `callee`. */
function callerOf(callee: Logger["log"]): string {
  const trace: { stack?: unknown } = {};
  // V8 parses each function on a stack again to find its positions, the first time that it appears in one.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 1;
  Error.captureStackTrace(trace, callee);
  Error.stackTraceLimit = stackTraceLimit;
  const [, place = "unknown:0"] = /([^/\\\s(]+[/\\][^/\\\s]+:\d+):\d+\)?$/m.exec(String(trace.stack)) ?? [];
  return place;
}

/** Samples log lines, so that logging a burst of failing or slow requests does not cost more than serving them. */
class LogSampler {
  readonly #counts = new Map<string, number>();
  #second = 0;

  takes(kind: string): boolean {
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#second) this.#counts.clear();
    this.#second = second;
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    return count <= alikeMax || count % alikeMax === 0;
  }
}

function openOutput(output: LogOutput, rotation: LogRotation | undefined): Output {
  const fd = descriptors[output];
  if (fd !== undefined) return { write: (line) => writeAll(fd, Buffer.from(line)) };
  return output === "journal" ? new JournalOutput() : new LineFile(output, rotation);
}

/** As zap's console encoder: time, level, caller and message between tabs, then the fields as JSON. */
function consoleLine(json: string): string {
  const { level, ts, caller, msg, ...fields } = JSON.parse(json) as Record<string, unknown>;
  const rest = Object.keys(fields).length === 0 ? "" : `\t${spacedJson(fields)}`;
  return `${String(ts)}\t${String(level)}\t${String(caller)}\t${printable(String(msg))}${rest}\n`;
}

/** With a space behind each colon and comma, as in zap's console format. */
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

/** What JSON has no form for: ids are printed as decimal text, errors as their message. Texts lose their secrets. */
function plain(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (typeof value === "string") return withoutSecrets(value);
  if (value instanceof Error) return withoutSecrets(value.message);
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (Array.isArray(value)) return value.map(plain);
  return value;
}
