/** Directories for the copies that a command makes on its way. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ToolEnv } from "../tool-env.js";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export const withScratch: ToolEnv["withScratch"] = async (parents, use) => {
  const directory = makeScratch([...parents, tmpdir()]);
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  const interrupted = (signal: NodeJS.Signals): void => {
    remove();
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };
  for (const signal of signals) process.prependOnceListener(signal, interrupted);
  try {
    return await use(directory);
  } finally {
    for (const signal of signals) process.off(signal, interrupted);
    remove();
  }
};

function makeScratch(parents: readonly string[]): string {
  const failures: string[] = [];
  for (const parent of parents) {
    try {
      return mkdtempSync(join(parent, "etcdutl-"));
    } catch (error) {
      failures.push(`${parent} (${(error as NodeJS.ErrnoException).code})`);
    }
  }
  throw new Error(`cannot write a temporary copy to ${failures.join(" or ")}; set TMPDIR to a writable directory`);
}
