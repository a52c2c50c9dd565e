/** Lets programs that were written against the first release give `run` their own `Io`. */

import type { Io as CurrentIo } from "@etcd-ts/cli";

/** What etcdctl reads, writes and runs. */
export interface Io extends Omit<CurrentIo, "terminal" | "execute"> {
  /** Where progress may be shown: standard error, when it is a terminal. */
  readonly terminal?: CurrentIo["terminal"];
  /**
   * Runs a program with this one's input and output; undefined: it has succeeded. An exit code or the name of a signal
   * as the result is deprecated.
   */
  execute(
    command: readonly string[],
    environment: Readonly<Record<string, string>>,
  ): Promise<Awaited<ReturnType<CurrentIo["execute"]>> | number | string>;
}

const signalExitCode = 255;

export function toCurrentIo(io: Io): CurrentIo {
  return {
    environment: io.environment,
    get terminal() {
      return io.terminal;
    },
    get outputColumns() {
      return io.outputColumns;
    },
    out: (text) => io.out(text),
    error: (text) => io.error(text),
    readInput: (bytesMax) => io.readInput(bytesMax),
    lines: () => io.lines(),
    readPassword: (prompt, promptOn) => io.readPassword(prompt, promptOn),
    interruption: () => io.interruption(),
    async execute(command, environment) {
      const result = await io.execute(command, environment);
      if (typeof result === "string") return { exitCode: signalExitCode, text: `signal: ${result}` };
      if (typeof result !== "number") return result;
      return result === 0 ? undefined : { exitCode: result, text: `exit status ${result}` };
    },
  };
}
