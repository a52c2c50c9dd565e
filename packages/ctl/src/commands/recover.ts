/** `etcdctl recover`: makes a cluster of the survivors when a majority of the voters is lost for good. */

import { badArguments, ExitCode, ExitError, flag } from "@etcd-ts/cli";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

export const recoverCommand: Command = {
  name: "recover",
  needsWholeName: true,
  short: "Recovers a cluster whose quorum is lost for good",
  long: `Recovers a cluster whose quorum is lost for good.

Without --apply it prints the plan, and changes nothing. With --apply, the survivor with the best log removes the lost
members and leads, and the other survivors get its data. The revision jumps ahead, so that no client sees one twice.
If the command is interrupted, run it again. With authentication it needs the root role, by password or certificate.`,
  examples: `  etcdctl recover
  etcdctl recover --lost=m2,m3 --apply`,
  group: groups.maintenance,
  flags: [
    { name: "lost", type: "strings", default: "", help: "names or IDs of all members that are lost for good" },
    {
      name: "stopped",
      type: "strings",
      default: "",
      help: "lost members that are stopped, although something responds at their peer URLs",
    },
    flag("apply", "carry the plan out"),
  ],
  run: async (context) => {
    if (context.args.length > 0) throw badArguments("recover command accepts no arguments");
    const namesIn = (name: string): string[] => context.flags.strings(name).flatMap((word) => word.trim() || []);
    const lost = namesIn("lost");
    const connected = await context.connect();
    const { printer, timed } = connected;
    if (timed.timeoutMs <= 0) throw badArguments("--command-timeout must be positive");
    if (printer.format !== "simple") {
      throw new ExitError(ExitCode.badFeature, `${printer.format} not supported as output format`);
    }
    const { Recovery } = await import("../recover/recovery.js");
    const recovery = new Recovery(context.io, { ...connected, timed: { timeoutMs: Math.ceil(timed.timeoutMs) } });
    await recovery.run({
      lost: lost.length > 0 ? lost : undefined,
      stopped: namesIn("stopped"),
      applies: context.flags.bool("apply"),
    });
  },
};
