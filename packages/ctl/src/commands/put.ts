import { kv } from "@etcd-ts/api";
import type { PutResponse } from "@etcd-ts/api/etcdserverpb";
import type { FlagValues } from "@etcd-ts/cli";
import { badArguments, flag, intFlag, stringFlag } from "@etcd-ts/cli";
import { isEtcdError, type PutOptions, type WithHeader } from "@etcd-ts/client";
import { argumentBytes, leaseId } from "../arguments.js";
import type { Command } from "../context.js";
import type { Printer } from "../printer.js";
import { groups } from "./groups.js";

/** `put` as an operation of a transaction, which cannot grant a lease. */
export const putOperation: Command = {
  name: "put",
  usage: "[options] <key> <value> (<value> can also be given from stdin)",
  short: "Puts the given key into the store",
  group: groups.keyValue,
  flags: [
    stringFlag("lease", "lease ID (in hexadecimal) to attach to the key", "0"),
    flag("prev-kv", "return the previous key-value pair before modification"),
    flag("ignore-value", "updates the key using its current value"),
    flag("ignore-lease", "updates the key using its current lease"),
  ],
};

export const putCommand: Command = {
  ...putOperation,
  flags: [
    ...(putOperation.flags ?? []),
    intFlag("ttl", "seconds after which the key expires, with a lease of its own"),
  ],
  run: async ({ args, flags, io, connect }) => {
    const ttlSeconds = readTtl(flags);
    const needsValue = args.length === 1 && !flags.bool("ignore-value");
    const input = needsValue ? await io.readInput() : undefined;
    const { key, value, ...options } = readPut(args, flags, input);
    const { client, printer, timed } = await connect();
    const granted = ttlSeconds === undefined ? undefined : (await client.lease.grant(ttlSeconds, timed)).id;
    const response = await client.kv
      .put(key, value, { ...options, ...timed, lease: granted ?? options.lease })
      .catch(async (error: unknown) => {
        // If the put may have been applied, revoking the lease would delete the key, whose old value is gone by then.
        if (granted !== undefined && isEtcdError(error) && error.outcome === "notDone") {
          // A lease that cannot be revoked expires by itself, and the put's error is the one to report.
          await Promise.allSettled([client.lease.revoke(granted, timed)]);
        }
        throw error;
      });
    printPut(response, printer);
  },
};

function readTtl(flags: FlagValues): number | undefined {
  if (!flags.has("ttl")) return undefined;
  const other = flags.has("lease") ? "lease" : flags.bool("ignore-lease") ? "ignore-lease" : undefined;
  if (other !== undefined)
    throw badArguments(`\`--ttl\` and \`--${other}\` cannot be set at the same time, choose one`);
  // It is decimal, as for `lease grant`. The flag's own syntax would read 060 as 48.
  const seconds = Number(flags.string("ttl"));
  if (!(seconds >= 1)) throw badArguments(`--ttl must be at least 1 second, but is ${flags.string("ttl")}`);
  return seconds;
}

interface PutArguments extends PutOptions {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Also of transactions, where there is no `input` for the value. */
export function readPut(args: readonly string[], flags: FlagValues, input?: Uint8Array): PutArguments {
  const [key, value] = args;
  const ignoreValue = flags.bool("ignore-value");
  if (key === undefined) throw badArguments("put command needs 1 argument and input from stdin or 2 arguments");
  if (ignoreValue && args.length > 1) {
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set");
  }
  if (!ignoreValue && value === undefined && (input === undefined || input.length === 0)) {
    throw badArguments("put command needs 1 argument and input from stdin or 2 arguments");
  }
  return {
    key: argumentBytes(key),
    value: input ?? argumentBytes(ignoreValue ? "" : (value ?? "")),
    lease: leaseId(flags.string("lease")),
    prevKv: flags.bool("prev-kv"),
    ignoreValue,
    ignoreLease: flags.bool("ignore-lease"),
  };
}

export function printPut(response: WithHeader<PutResponse>, printer: Printer): void {
  const { header, prevKv } = response;
  printer.message(kv.put.response, response, {
    simple: () => {
      printer.out.text("OK\n");
      if (prevKv !== undefined) printer.pair(prevKv);
    },
    fields: () => {
      printer.out.text(printer.header(header));
      if (prevKv !== undefined) printer.pairFields("Prev", prevKv);
    },
  });
}
