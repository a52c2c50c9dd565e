import { type Command, type Invocation, intFlag } from "@etcd-ts/cli";
import { imageHashKv } from "@etcd-ts/server/internal";
import { withImage } from "./image.js";
import { formatOf } from "./print.js";
import type { ToolEnv } from "./tool-env.js";

const refusals = {
  compacted: "mvcc: required revision has been compacted",
  futureRev: "mvcc: required revision is a future revision",
} as const;

export function hashKvCommand(env: ToolEnv): Command<Invocation> {
  return {
    name: "hashkv",
    usage: "<filename>",
    short: "Prints the KV history hash of a given file",
    flags: [intFlag("rev", "maximum revision to hash (default: latest revision)")],
    refuse: (args) => (args.length === 1 ? undefined : `accepts 1 arg(s), received ${args.length}`),
    run: async ({ args: [file = ""], flags, io }) => {
      const format = formatOf(flags);
      const result = await withImage(env, file, flags, (image) => imageHashKv(image, env.digest, flags.number("rev")));
      if (typeof result === "string") throw new Error(refusals[result]);
      const { hash, hashRevision, compactRevision } = result;
      io.out(
        format({
          heads: ["hash", "hash revision", "compact revision"],
          row: [String(hash), String(hashRevision), String(compactRevision)],
          json: { hash, hashRevision, compactRevision },
          fields: [
            ["Hash", hash],
            ["Hash revision", hashRevision],
            ["Compact revision", compactRevision],
          ],
        }),
      );
    },
  };
}
