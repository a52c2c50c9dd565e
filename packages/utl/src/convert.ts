import { badArguments, type Command, type FlagSpec, type Invocation, stringFlag } from "@etcd-ts/cli";
import type { OfflineEnv } from "@etcd-ts/server/internal";
import { convertToGo } from "@etcd-ts/server/internal";
import { directoriesOf } from "./data-directory.js";

/** Where a member that does not run has its data. */
export const directoryFlags: readonly FlagSpec[] = [
  stringFlag("data-dir", "Path to the data directory", "", { required: true }),
  stringFlag("wal-dir", "Path to the WAL directory (use --data-dir if none given)"),
];

/** Not among etcd's: the way back to Go etcd. */
export function convertCommand(env: OfflineEnv): Command<Invocation> {
  return {
    name: "convert",
    short: "Converts a stopped member's data directory to one that Go etcd starts from",
    flags: directoryFlags,
    run: async ({ args, flags, io }) => {
      if (args.length > 0) throw badArguments("convert takes no arguments");
      const config = directoriesOf(flags.string("data-dir"), flags.string("wal-dir"));
      await convertToGo(env, config);
      io.out(`Go etcd, or an earlier release of etcd-ts, may start from ${config.dataDir}\n`);
    },
  };
}
