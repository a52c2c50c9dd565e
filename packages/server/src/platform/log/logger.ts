/** The log of a member, a proxy or a tool: it filters by level, samples, and gives each line to the writer of each output. */

import type { LogOutput, LogRotation } from "../../config/log-settings.js";
import type { LogFields, Logger, LogLevel } from "../../env.js";
import { type LineFormat, lineFormat } from "./line-format.js";
import { LineWriter } from "./line-writer.js";
import { openJournal, openOutput } from "./open-output.js";
import type { Output } from "./output.js";
import { streamOutput } from "./stream-output.js";

export interface LoggerOptions {
  readonly level: Exclude<LogLevel, "fatal">;
  readonly format: "json" | "console";
  readonly outputs: readonly LogOutput[];
  readonly rotation: LogRotation | undefined;
  readonly secrets?: readonly string[];
}

const levels: readonly LogLevel[] = ["debug", "info", "warn", "error", "fatal"];
/** Of lines with the same message and level in a second so many are written, and of more one in so many. */
const alikeMax = 100;
const waitingBytesMax = 2 * 2 ** 20;
const journalSocket = "/run/systemd/journal/stdout";

/** Throws when the path of a file is wrong. */
export function createNodeLogger(options: LoggerOptions): Required<Logger> {
  const format = lineFormat(options.format, options.secrets ?? []);
  const writers: LineWriter[] = [];
  const close = async (): Promise<void> => void (await Promise.all(writers.map((writer) => writer.close())));
  const stderr = logWriter(streamOutput("stderr"), format);
  try {
    for (const name of options.outputs) {
      const output = outputOf(name, options.rotation);
      const report = (error: string): void =>
        stderr.write(ownLine(format, "failed to write the log", { output: name, error }));
      const usesStderr = name === "journal" || output === streamOutput("stderr");
      writers.push(logWriter(output, format, usesStderr ? undefined : report));
    }
  } catch (error) {
    void close();
    throw error;
  }
  const enabled = new Set(levels.slice(levels.indexOf(options.level)));
  const sampler = new LogSampler();
  const log = (level: LogLevel, message: string, fields: LogFields = {}): void => {
    if (!enabled.has(level) || !sampler.takes(`${level} ${message}`)) return;
    const line = format(level, { caller: callerOf(log), msg: message, ...fields });
    for (const writer of writers) {
      if (level === "fatal") writer.writeBeyondLimit(line);
      else writer.write(line);
    }
  };
  return { log, close };
}

function outputOf(name: LogOutput, rotation: LogRotation | undefined): Output {
  if (name === "journal") return openJournal(journalSocket, streamOutput("stderr"));
  return name === "stdout" ? streamOutput(name) : openOutput(name, rotation);
}

function logWriter(output: Output, format: LineFormat, onFailure?: (error: string) => void): LineWriter {
  const gapLine = (dropped: number): string => ownLine(format, "dropped log lines", { dropped });
  return new LineWriter(output, { waitingBytesMax, delayMs: 0, gapLine, onFailure });
}

/** A line about the log itself is written at every level. */
function ownLine(format: LineFormat, msg: string, fields: LogFields): string {
  return format("warn", { caller: callerOf(ownLine), msg, ...fields });
}

/** Returns `directory/file:line` of the code that has called `callee`. */
function callerOf(callee: (...parameters: never[]) => unknown): string {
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
