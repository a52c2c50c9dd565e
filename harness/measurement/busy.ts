/** Processes that use all the CPU time they get: the other work of a busy machine. */

import { type ChildProcess, spawn } from "node:child_process";

const loop = "for (;;);";

export function startBusy(count: number): readonly ChildProcess[] {
  return Array.from({ length: count }, () => spawn(process.execPath, ["-e", loop], { stdio: "ignore" }));
}

export function stopBusy(processes: readonly ChildProcess[]): void {
  for (const child of processes) child.kill("SIGKILL");
}
