/** Runs a command so that the data directories which it names keep their owner and mode, however it ends. */

import type { Invocation } from "@etcd-ts/cli";
import type { Disk } from "@etcd-ts/server/internal";
import { Ownership } from "./ownership.js";

const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export class OwnershipKeeper {
  #ownership: Ownership | undefined;

  /** A rename makes a new database the live one, so its files get their owner before: the command may be killed. */
  guard(disk: Pick<Disk, "rename">): void {
    const rename = disk.rename.bind(disk);
    disk.rename = async (from, to) => {
      this.#ownership?.restore();
      await rename(from, to);
    };
  }

  async run(command: (invocation: Invocation) => Promise<void>, invocation: Invocation): Promise<void> {
    const roots = directoriesNamedBy(invocation);
    if (roots.length === 0) return command(invocation);
    const ownership = new Ownership(roots);
    this.#ownership = ownership;
    const interrupted = (signal: NodeJS.Signals): void => {
      ownership.restore();
      process.kill(process.pid, signal);
    };
    for (const signal of signals) process.prependOnceListener(signal, interrupted);
    try {
      await command(invocation);
    } finally {
      for (const signal of signals) process.off(signal, interrupted);
      this.#ownership = undefined;
      ownership.restore();
    }
  }
}

/** By a flag, or as an argument: a data directory, or the place of Go etcd's database in one. */
function directoriesNamedBy({ args, flags }: Invocation): readonly string[] {
  const flagged = ["data-dir", "wal-dir"].filter((name) => flags.has(name)).map((name) => flags.string(name));
  return [...flagged, ...args.map((arg) => arg.replace(/\/member\/snap\/db$/, ""))].filter((path) => path !== "");
}
