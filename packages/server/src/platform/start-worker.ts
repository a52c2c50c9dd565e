/** Starts the program of a storage thread. */

import { Worker, type WorkerOptions } from "node:worker_threads";

export function startWorker(file: string, given: WorkerOptions): Worker {
  // Options of the process such as --input-type, or conditions that select sources, do not apply to this file.
  const options = { ...given, execArgv: [] };
  if (file.endsWith(".cjs") || process.features.require_module !== true) return new Worker(file, options);
  // Node reads an imported ES module on its pool, which may be full, and a required one on the thread itself.
  return new Worker(`require(${JSON.stringify(file)})`, { ...options, eval: true });
}
