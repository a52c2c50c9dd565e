/** A container's command is PID 1, which the kernel does not end for a signal. Go's programs exit by themselves then. */

import { closeSync } from "node:fs";

/** What a shell reports of a program that the signal has ended. */
const exitCodes = { SIGHUP: 129, SIGINT: 130, SIGQUIT: 131, SIGTERM: 143 } as const;

/** Call it before any other listener is added. A listener that only cleans up is prepended, and removes itself. */
export function exitOnSignalsAsFirstProcess(): void {
  if (process.pid !== 1) return;
  for (const signal of Object.keys(exitCodes)) process.on(signal, exitUnlessHandled);
}

/** Leaves out the listener that stands for the signal's default action. */
export function signalListenerCount(signal: NodeJS.Signals): number {
  return process.listenerCount(signal) - process.listenerCount(signal, exitUnlessHandled);
}

function exitUnlessHandled(signal: keyof typeof exitCodes): void {
  if (signalListenerCount(signal) > 0) return;
  // At its exit Node 20 restores the settings of a terminal, and aborts if that has hung up. It skips closed descriptors.
  if (signal === "SIGHUP") process.once("exit", closeStandardStreams);
  process.exit(exitCodes[signal]);
}

function closeStandardStreams(): void {
  for (const descriptor of [0, 1, 2]) closeSync(descriptor);
}
