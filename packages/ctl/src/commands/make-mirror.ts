/**
 * Copies keys to another cluster and keeps the copy up to date, until it fails or is ended. Source: etcdctl's
 * `make-mirror`, client/v3/mirror/syncer.go. The flags for failover, which Go's lacks, are served by `../mirror/`.
 */

import { errorSpecs, prefixRangeEnd } from "@etcd-ts/api";
import { type Event, Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import type { FlagValues } from "@etcd-ts/cli";
import { badArguments, ExitCode, ExitError, flag, intFlag, stringFlag } from "@etcd-ts/cli";
import { type EtcdClient, type Op, op } from "@etcd-ts/client";
import { argumentBytes } from "../arguments.js";
import type { Command, Context } from "../context.js";
import { clientOptions, makeClient, readUser } from "../globals.js";
import { Mirror } from "../mirror/mirror.js";
import { readTls } from "../tls-files.js";
import { groups } from "./groups.js";

/** Keys that are read at a time, and puts that are under way at a time. */
const batchKeys = 1000;
const putsMax = 64;
const reportIntervalMs = 30_000;

export const makeMirrorCommand: Command = {
  name: "make-mirror",
  usage: "[options] <destination>",
  short: "Makes a mirror at the destination etcd cluster",
  group: groups.utility,
  flags: [
    stringFlag("prefix", "Key-value prefix to mirror"),
    intFlag("rev", "Specify the kv revision to start to mirror"),
    {
      name: "max-txn-ops",
      type: "uint",
      default: "128",
      help: "Maximum number of operations permitted in a transaction during syncing updates.",
    },
    stringFlag("dest-prefix", "destination prefix to mirror a prefix to a different prefix in the destination cluster"),
    flag("no-dest-prefix", "mirror key-values to the root of the destination cluster"),
    stringFlag("dest-cert", "Identify secure client using this TLS certificate file for the destination cluster"),
    stringFlag("dest-key", "Identify secure client using this TLS key file"),
    stringFlag("dest-cacert", "Verify certificates of TLS enabled secure servers using this CA bundle"),
    flag("dest-insecure-transport", "Disable transport security for client connections", { default: "true" }),
    stringFlag("dest-user", "Destination username[:password] for authentication (prompt if password is not supplied)"),
    stringFlag(
      "dest-password",
      "Destination password for authentication (if this option is used, --user option shouldn't include password)",
    ),
    stringFlag("checkpoint-key", "Key at the destination that records the mirror's progress, so that it can resume"),
    flag(
      "prune",
      "Delete keys under the destination prefix that the source does not have, whenever all keys are copied",
    ),
    flag("leases", "Mirror leases under their IDs, and renew them for as long as the source has them"),
  ],
  run: async (context) => {
    const { args, flags, io, connect } = context;
    const [destination] = args;
    if (destination === undefined || args.length > 1) throw badArguments("make-mirror takes one destination argument");
    const target = await connectDestination(destination, context);
    let count = 0;
    const timer = setInterval(() => io.out(`${count}\n`), reportIntervalMs);
    try {
      const { client } = await connect();
      const rename = renaming(flags);
      const options = { prefix: flags.string("prefix"), opsMax: flags.number("max-txn-ops"), rename };
      const onCopied = (copied: number): void => {
        count += copied;
      };
      const counted = { ...options, onCopied };
      const startRevision = flags.number("rev");
      const [checkpointKey, prunes, carriesLeases] = [
        flags.string("checkpoint-key"),
        flags.bool("prune"),
        flags.bool("leases"),
      ];
      if (checkpointKey !== "" || prunes || carriesLeases) {
        if (prunes && startRevision > 1)
          throw badArguments("`--prune` compares all keys, so it cannot be set with `--rev`");
        const prefix = argumentBytes(options.prefix);
        const mirror = new Mirror(client, target, {
          prefix,
          destinationPrefix: rename(prefix),
          opsMax: options.opsMax,
          startRevision,
          checkpointKey: checkpointKey === "" ? undefined : argumentBytes(checkpointKey),
          prunes,
          carriesLeases,
          onCopied,
          warn: (message) => io.error(`Warning: ${message}\n`),
        });
        return await untilInterrupted(mirror, io.interruption(), [client, target]);
      }
      const revision = startRevision > 1 ? startRevision - 1 : await copyAll(client, target, counted);
      await copyChanges(client, target, { ...counted, revision });
      throw new ExitError(ExitCode.error, errorSpecs.compacted.message);
    } finally {
      clearInterval(timer);
      target.close();
    }
  },
};

/** Closing the clients ends calls that wait for a cluster which is down. */
function untilInterrupted(mirror: Mirror, interruption: AbortSignal, clients: readonly EtcdClient[]): Promise<void> {
  for (const client of clients) interruption.addEventListener("abort", () => client.close());
  return mirror.run(interruption);
}

async function connectDestination(endpoint: string, { flags, io }: Context): Promise<EtcdClient> {
  const user = flags.string("dest-user");
  const ask = (): Promise<string> => io.readPassword("Destination Password: ");
  return makeClient({
    ...clientOptions(flags),
    endpoints: [endpoint],
    credentials: user === "" ? undefined : await readUser(user, flags.string("dest-password"), ask),
    tls: readTls({
      cert: flags.string("dest-cert"),
      key: flags.string("dest-key"),
      ca: flags.string("dest-cacert"),
      isInsecure: flags.bool("dest-insecure-transport"),
      skipVerify: false,
      serverName: "",
    }),
  });
}

/** What a key is called at the destination. */
function renaming(flags: FlagValues): (key: Uint8Array) => Uint8Array {
  const [prefix, destination, none] = [
    argumentBytes(flags.string("prefix")),
    flags.string("dest-prefix"),
    flags.bool("no-dest-prefix"),
  ];
  if (none && destination !== "") {
    throw badArguments("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
  }
  if (!none && destination === "") return (key) => key;
  const start = argumentBytes(destination);
  return (key) => Buffer.concat([start, key.subarray(prefix.length)]);
}

interface CopyOptions {
  readonly prefix: string;
  /** Operations in a transaction at the destination. */
  readonly opsMax: number;
  readonly rename: (key: Uint8Array) => Uint8Array;
  readonly onCopied: (keys: number) => void;
}

/** Copies what is there now; returns the revision it was read at. */
async function copyAll(source: EtcdClient, target: EtcdClient, options: CopyOptions): Promise<number> {
  const { prefix, rename, onCopied } = options;
  let revision = 0;
  let next: Uint8Array = argumentBytes(prefix);
  const range = prefix === "" ? { fromKey: true } : { rangeEnd: prefixRangeEnd(next) };
  for (;;) {
    const { header, kvs, more } = await source.kv.get(next, { ...range, revision, limit: batchKeys });
    if (revision === 0) revision = header.revision;
    for (let i = 0; i < kvs.length; i += putsMax) {
      const puts = kvs.slice(i, i + putsMax).map(({ key, value }: KeyValue) => target.kv.put(rename(key), value));
      onCopied((await Promise.all(puts)).length);
    }
    const last = kvs.at(-1);
    if (!more || last === undefined) return revision;
    next = Buffer.concat([last.key, Uint8Array.of(0)]);
  }
}

/** Does at the destination what happens after `revision`, a transaction for each revision. */
async function copyChanges(
  source: EtcdClient,
  target: EtcdClient,
  { revision, prefix, opsMax, rename, onCopied }: CopyOptions & { readonly revision: number },
): Promise<void> {
  const toOp = ({ type, kv }: Event): Op => {
    const key = rename(kv?.key ?? new Uint8Array());
    return type === Event_EventType.DELETE ? op.delete(key) : op.put(key, kv?.value ?? new Uint8Array());
  };
  for await (const { events } of source.watch(prefix, { prefix: true, startRevision: revision + 1 })) {
    for (let i = 0; i < events.length; ) {
      const { modRevision } = events[i]?.kv ?? {};
      let end = i + 1;
      while (end < events.length && end - i < opsMax && events[end]?.kv?.modRevision === modRevision) end++;
      await target.kv.txn({ success: events.slice(i, end).map(toOp) });
      onCopied(end - i);
      i = end;
    }
  }
}
