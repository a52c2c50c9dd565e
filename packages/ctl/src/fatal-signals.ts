/** Cleaning up before a signal ends the program. */

import { signalListenerCount } from "@etcd-ts/cli";

const signals = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"] as const;

/** A signal that the command handles itself is left to it. Returns a function that removes the handlers. */
export function beforeFatalSignal(cleanUp: () => void): () => void {
  const release = (): void => {
    for (const signal of signals) process.off(signal, onSignal);
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    if (signalListenerCount(signal) > 1) return;
    release();
    try {
      cleanUp();
    } finally {
      process.kill(process.pid, signal);
    }
  };
  // It runs first, because a listener for a single signal is no longer counted once it has run.
  for (const signal of signals) process.prependListener(signal, onSignal);
  return release;
}
