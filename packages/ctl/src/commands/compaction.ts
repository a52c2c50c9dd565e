import { badArguments, flag, parseInt64 } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

export const compactionCommand: Command = {
  name: "compaction",
  usage: "[options] <revision>",
  short: "Compacts the event history in etcd",
  group: groups.keyValue,
  flags: [
    flag("physical", "'true' to wait for compaction to physically remove all old revisions"),
    flag("at-least", "succeed if the history has already been compacted up to this revision"),
  ],
  run: async ({ args, flags, connect, io }) => {
    const [text] = args;
    if (text === undefined || args.length > 1) throw badArguments("compaction command needs 1 argument");
    const revision = Number(parseInt64(text));
    const { client, timed } = await connect();
    try {
      await client.kv.compact(revision, { ...timed, physical: flags.bool("physical") });
      io.out(`compacted revision ${revision}\n`);
    } catch (error) {
      if (!flags.bool("at-least") || !isEtcdError(error) || error.reason !== "compacted") throw error;
      io.out(`revision ${revision} has already been compacted\n`);
    }
  },
};
