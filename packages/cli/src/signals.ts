/** Signals that Go programs ignore. Node would open its debugger on a port for SIGUSR1, and end for the others. */

const ignored = ["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGVTALRM", "SIGIO", "SIGPWR", "SIGXCPU"] as const;

/** For programs only: a library leaves signals to the program that uses it. Source: Go runtime/sigtab_linux_generic.go. */
export function ignoreUnusedSignals(): void {
  for (const signal of ignored) process.on(signal, () => {});
}
