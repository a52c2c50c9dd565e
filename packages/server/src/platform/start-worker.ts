/** Starts the program of a thread. */

import { Worker, type WorkerOptions } from "node:worker_threads";

/** By default V8 reserves up to 512 MiB of address space for each thread's code, and aborts where `ulimit -v` leaves less. */
const codeRangeSizeMb = 32;

/** Adds the options that every thread needs. */
export function workerOptions(given: WorkerOptions): WorkerOptions {
  // Options of the process such as --input-type, or conditions that select sources, do not apply to a thread's program.
  return { ...given, execArgv: [], resourceLimits: { codeRangeSizeMb, ...given.resourceLimits } };
}

export function startWorker(file: string, given: WorkerOptions): Worker {
  const options = workerOptions(given);
  if (file.endsWith(".cjs") || process.features.require_module !== true) return new Worker(file, options);
  // Node reads an imported ES module on its pool, which may be full, and a required one on the thread itself.
  return new Worker(`require(${JSON.stringify(file)})`, { ...options, eval: true });
}
