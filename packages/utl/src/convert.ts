import { badArguments, type Command, type FlagSpec, type Invocation, stringFlag } from "@etcd-ts/cli";
import type { OfflineEnv } from "@etcd-ts/server/internal";
import { convertToGo, isOlderLine, previousLine } from "@etcd-ts/server/internal";
import { directoriesOf } from "./data-directory.js";

/** Where a member that does not run has its data. */
export const directoryFlags: readonly FlagSpec[] = [
  stringFlag("data-dir", "Path to the data directory", "", { required: true }),
  stringFlag("wal-dir", "Path to the WAL directory (use --data-dir if none given)"),
];

const downgradeFirst = `Go etcd 3.6 refuses this directory, because the cluster version is 3.7. To go back to 3.6, start etcd-ts on it again,
run "etcdctl downgrade enable 3.6", and convert it once more. If this is a learner whose only voter already runs 3.6,
remove it instead, and add it again with an empty data directory; see docs/operations/move.md
`;

/** Not among etcd's: the way back to Go etcd. */
export function convertCommand(env: OfflineEnv): Command<Invocation> {
  return {
    name: "convert",
    short: "Converts a stopped member's data directory to one that Go etcd starts from",
    flags: directoryFlags,
    run: async ({ args, flags, io }) => {
      if (args.length > 0) throw badArguments("convert takes no arguments");
      const config = directoriesOf(flags.string("data-dir"), flags.string("wal-dir"));
      const clusterVersion = await convertToGo(env, config);
      io.out(`Go etcd, or an earlier release of etcd-ts, may start from ${config.dataDir}\n`);
      if (isOlderLine(previousLine, clusterVersion ?? previousLine)) io.error(downgradeFirst);
    },
  };
}
