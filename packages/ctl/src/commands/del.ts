import { kv } from "@etcd-ts/api";
import type { DeleteRangeResponse } from "@etcd-ts/api/etcdserverpb";
import type { FlagValues } from "@etcd-ts/cli";
import { badArguments, flag, quote } from "@etcd-ts/cli";
import type { DeleteOptions, WithHeader } from "@etcd-ts/client";
import { argumentBytes, checkRangeFlags } from "../arguments.js";
import type { Command } from "../context.js";
import type { Printer } from "../printer.js";
import { groups } from "./groups.js";

/** Time to think better of it. */
const warningMs = 2000;

export const delCommand: Command = {
  name: "del",
  usage: "[options] <key> [range_end]",
  short: "Removes the specified key or range of keys [key, range_end)",
  group: groups.keyValue,
  flags: [
    flag("prefix", "delete keys with matching prefix"),
    flag("prev-kv", "return deleted key-value pairs"),
    flag("from-key", "delete keys that are greater than or equal to the given key using byte compare"),
    flag("range", "delete range of keys"),
  ],
  run: async ({ args, flags, io, connect }) => {
    const { key, ...options } = readDel(args, flags);
    const [first, end] = args;
    if (end !== undefined && !flags.bool("range")) {
      const keys = `Keys between ${quote(first ?? "")} and ${quote(end)} will be deleted.`;
      const seconds = `Please interrupt the command within next ${warningMs / 1000} seconds to cancel.`;
      io.error(`Warning: ${keys} ${seconds} You can provide \`--range\` flag to avoid the delay.\n`);
      await new Promise((resolve) => setTimeout(resolve, warningMs));
    }
    const { client, printer, timed } = await connect();
    printDel(await client.kv.delete(key, { ...options, ...timed }), printer);
  },
};

/** Also of transactions. */
export function readDel(args: readonly string[], flags: FlagValues): { key: Uint8Array } & DeleteOptions {
  const [key, rangeEnd] = args;
  if (key === undefined || args.length > 2) {
    throw badArguments("del command needs one argument as key and an optional argument as range_end");
  }
  const [prefix, fromKey] = [flags.bool("prefix"), flags.bool("from-key")];
  checkRangeFlags(prefix, fromKey, rangeEnd);
  const end = rangeEnd === undefined ? undefined : argumentBytes(rangeEnd);
  return { key: argumentBytes(key), prefix, fromKey, rangeEnd: end, prevKv: flags.bool("prev-kv") };
}

export function printDel(response: WithHeader<DeleteRangeResponse>, printer: Printer): void {
  const { header, deleted, prevKvs } = response;
  printer.message(kv.deleteRange.response, response, {
    simple: () => {
      printer.out.text(`${deleted}\n`);
      for (const pair of prevKvs) printer.pair(pair);
    },
    fields: () => {
      printer.out.text(`${printer.header(header)}"Deleted" : ${deleted}\n`);
      for (const pair of prevKvs) printer.pairFields("Prev", pair);
    },
  });
}
