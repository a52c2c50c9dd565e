/** The writers for what is not the log itself. */

import type { Logger } from "../../env.js";
import { LineWriter } from "./line-writer.js";
import { openOutput } from "./open-output.js";
import { type StreamName, streamOutput } from "./stream-output.js";

/** `name` is `stderr` or a path. Throws when the path is wrong. */
export function openAuditWriter(name: string, logger: Logger): LineWriter {
  return new LineWriter(openOutput(name), {
    waitingBytesMax: 16 * 2 ** 20,
    delayMs: 100,
    gapLine: (count) => `{"dropped":${count}}\n`,
    // It is logged later, because the log may have the same output.
    onFailure: (error) => queueMicrotask(() => logger.log("warn", "failed to write the audit log", { error })),
  });
}

/** Prints one message of a server, which `process.stdout` would block for when a terminal is stopped. */
export function printText(stream: StreamName, text: string): void {
  const writer = new LineWriter(streamOutput(stream), { waitingBytesMax: 0, delayMs: 0, gapLine: () => "\n" });
  writer.writeBeyondLimit(text);
}
