/**
 * Loaded into a process by `--import`, counts how often each function is called between two SIGUSR2, and then writes
 * the counts as `FunctionCalls[]` to the file that `CALL_COUNTS` names, a process id behind it.
 */

import { renameSync, writeFileSync } from "node:fs";
import { type Profiler, Session } from "node:inspector";
import { isMainThread } from "node:worker_threads";

export interface FunctionCalls {
  /** Path or URL of the script. */
  readonly url: string;
  readonly name: string;
  readonly calls: number;
}

if (isMainThread) {
  const session = new Session();
  session.connect();
  let isCounting = false;
  process.on("SIGUSR2", () => {
    if (isCounting) {
      session.post("Profiler.takePreciseCoverage", (_, { result }) => write(result));
      return;
    }
    isCounting = true;
    session.post("Profiler.enable");
    session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
  });
}

function write(scripts: readonly Profiler.ScriptCoverage[]): void {
  const counts = scripts.flatMap(({ url, functions }): FunctionCalls[] =>
    functions.map(({ functionName, ranges }) => ({ url, name: functionName, calls: ranges[0]?.count ?? 0 })),
  );
  const file = `${process.env["CALL_COUNTS"]}.${process.pid}`;
  writeFileSync(`${file}.tmp`, JSON.stringify(counts));
  renameSync(`${file}.tmp`, file);
}
