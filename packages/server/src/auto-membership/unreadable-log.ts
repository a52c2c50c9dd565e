/** Tells a bad sector in the WAL from a passing I/O error, after which the member keeps its id and its files. */

import { type Disk, DiskError } from "../env.js";
import { type JoinParts, sleep } from "./parts.js";

/** This is a minute by default, which is meant to cover a failover of network storage. */
const stableTimeCount = 6;

/** Ends an attempt to start, so that the next one opens the log again. */
export class LogReadableAgain extends Error {
  override readonly name = "LogReadableAgain";
}

/** Rejects with `LogReadableAgain` if the segment can be read. */
export async function checkUnreadable(disk: Disk, path: string): Promise<void> {
  try {
    await disk.readFile(path);
  } catch (error) {
    if (error instanceof DiskError && error.code === "EIO") return;
    throw error;
  }
  throw new LogReadableAgain();
}

/** Resolves when the error has lasted long enough to count as a bad sector. Rejects as `checkUnreadable` does. */
export async function confirmUnreadable({ env, join, intervalMs }: JoinParts, error: DiskError): Promise<void> {
  env.logger.log("warn", "automatic membership: this member cannot read its WAL, and tries again", {
    reason: error.message,
  });
  const endMs = env.clock.now() + stableTimeCount * join.stableMs;
  do {
    await sleep(env.clock, intervalMs);
    await checkUnreadable(env.disk, error.path);
  } while (env.clock.now() < endMs);
}
