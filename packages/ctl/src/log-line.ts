/** Lines as etcd's client logs them, on standard error: scripts and people look for them there. */

import type { Io } from "@etcd-ts/cli";

export function logLine(
  io: Io,
  level: "warn" | "fatal",
  message: string,
  fields: Readonly<Record<string, string | number>>,
): void {
  io.error(`${JSON.stringify({ level, ts: new Date().toISOString(), msg: message, ...fields })}\n`);
}
