/**
 * Stops a command together with the processes that it has started. A process group of its own would take the terminal from
 * it, and would let it outlive a signal to our group.
 */

import type { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";

const graceMs = 5000;
const pollMs = 100;

/**
 * Sends SIGTERM, and SIGKILL to what still runs five seconds later. Outside Linux only the command itself is reached.
 * `variables` are those that only this command was given. They identify a process whose parent has already ended.
 */
export async function stopProcessTree(child: ChildProcess, variables: Readonly<Record<string, string>>): Promise<void> {
  const entries = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
  let descendants: readonly number[] = [];
  // Those that are known stay known when their parent ends.
  const refresh = (): void => {
    const roots = isRunning() && child.pid !== undefined ? [child.pid, ...descendants] : descendants;
    descendants = runningFrom(roots, entries).filter((pid) => pid !== child.pid);
  };
  const send = (signal: NodeJS.Signals): void => {
    refresh();
    child.kill(signal);
    for (const pid of descendants) {
      try {
        process.kill(pid, signal);
      } catch {
        // It has just ended, or it belongs to another user.
      }
    }
  };
  send("SIGTERM");
  for (const endMs = performance.now() + graceMs; performance.now() < endMs; refresh()) {
    if (!isRunning() && descendants.length === 0) return;
    await delay(pollMs);
  }
  send("SIGKILL");
}

/** Those of `roots` that still run, the processes with `entries` in their environment, and all their descendants. */
function runningFrom(roots: readonly number[], entries: readonly string[]): readonly number[] {
  const parents = runningProcesses();
  const found = new Set([...parents.keys()].filter((pid) => roots.includes(pid) || hasEnvironment(pid, entries)));
  for (const ancestor of found) {
    for (const [pid, parent] of parents) if (parent === ancestor) found.add(pid);
  }
  return [...found];
}

/** Source: proc_pid_environ(5). */
function hasEnvironment(pid: number, entries: readonly string[]): boolean {
  try {
    const environment = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    return entries.length > 0 && entries.every((entry) => environment.includes(entry));
  } catch {
    // It has just ended, or it belongs to another user.
    return false;
  }
}

/** The parent of each process that is no zombie. Source: proc_pid_stat(5). */
function runningProcesses(): ReadonlyMap<number, number> {
  const parents = new Map<number, number>();
  if (process.platform !== "linux") return parents;
  for (const name of readdirSync("/proc").filter((each) => /^\d+$/.test(each))) {
    try {
      const stat = readFileSync(`/proc/${name}/stat`, "latin1");
      const [state, parent] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
      if (state !== "Z") parents.set(Number(name), Number(parent));
    } catch {
      // It has just ended.
    }
  }
  return parents;
}
