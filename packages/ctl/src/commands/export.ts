import { badArguments } from "@etcd-ts/cli";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

export const exportCommand: Command = {
  name: "export",
  usage: "<prefix>",
  short: "Prints the keys under a prefix as JSON",
  long: `Prints the keys under a prefix as JSON, for "etcdctl import" or the console.

The keys are those of one revision, in order and one to a line. The output has no revisions or times, so it stays the same
until a key, a value or a lease changes. Bytes that are not UTF-8 are written in base64. The prefix "" exports all keys.`,
  examples: "  etcdctl export /app/ > app.json",
  group: groups.keyValue,
  run: async (context) => {
    const [prefix, surplus] = context.args;
    if (prefix === undefined || surplus !== undefined) throw badArguments("export expects one argument <prefix>");
    const { runExport } = await import("../import-export/run-export.js");
    await runExport(context, prefix);
  },
};
