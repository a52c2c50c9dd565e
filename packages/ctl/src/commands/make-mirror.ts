/**
 * Copies keys to another cluster and keeps the copy up to date, until it fails or is ended. Source: etcdctl's
 * `make-mirror`, client/v3/mirror/syncer.go. The flags for failover, which Go's lacks, are served by `../mirror/`.
 */

import { prefixRangeEnd } from "@etcd-ts/api";
import { Event_EventType, type KeyValue } from "@etcd-ts/api/mvccpb";
import type { FlagValues } from "@etcd-ts/cli";
import { badArguments, ExitCode, ExitError, flag, intFlag, stringFlag } from "@etcd-ts/cli";
import { type EtcdClient, type Op, op } from "@etcd-ts/client";
import { argumentBytes } from "../arguments.js";
import type { Command, Context } from "../context.js";
import { clientOptions, makeClient, readUser } from "../globals.js";
import { checkFirstCopy } from "../mirror/first-copy.js";
import { Mirror } from "../mirror/mirror.js";
import { type Change, digestOf, OtherHistoryError, type Progress, Source } from "../mirror/source.js";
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
      const source = new Source(client, argumentBytes(flags.string("prefix")));
      const opsMax = flags.number("max-txn-ops");
      const onCopied = (copied: number): void => {
        count += copied;
      };
      const startRevision = flags.number("rev");
      const [checkpointKey, prunes, carriesLeases] = [
        flags.string("checkpoint-key"),
        flags.bool("prune"),
        flags.bool("leases"),
      ];
      if (checkpointKey !== "" || prunes || carriesLeases) {
        if (prunes && startRevision > 1)
          throw badArguments("`--prune` compares all keys, so it cannot be set with `--rev`");
        const mirror = new Mirror(source, target, {
          destinationPrefix: rename(source.prefix),
          opsMax,
          startRevision,
          checkpointKey: checkpointKey === "" ? undefined : argumentBytes(checkpointKey),
          prunes,
          carriesLeases,
          onCopied,
          warn: (message) => io.error(`Warning: ${message}\n`),
        });
        return await untilInterrupted(mirror, io.interruption(), [client, target]);
      }
      const options = { opsMax, rename, onCopied };
      const state = await source.check(undefined);
      if (startRevision > 1)
        return await copyChanges(source, target, { ...state.progress, revision: startRevision - 1 }, options);
      await checkFirstCopy(source, state, { destination: target, destinationPrefix: rename(source.prefix), prunes });
      const lastPut = await copyAll(source, target, state.progress.revision, options);
      await copyChanges(source, target, { ...state.progress, lastPut }, options);
    } catch (error) {
      throw error instanceof OtherHistoryError ? stopError(error, flags.string("checkpoint-key") !== "") : error;
    } finally {
      clearInterval(timer);
      target.close();
    }
  },
};

function stopError({ message }: OtherHistoryError, hasCheckpointKey: boolean): ExitError {
  const way = hasCheckpointKey ? "delete the checkpoint key and use --prune" : "use a new --checkpoint-key and --prune";
  const advice = `the destination may have the only copy of writes that the source has lost, so save those first; then, to mirror this source all the same, ${way}`;
  return new ExitError(
    ExitCode.error,
    `cannot resume${hasCheckpointKey ? " from the checkpoint" : ""}: ${message}; ${advice}`,
  );
}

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
  /** Operations in a transaction at the destination. */
  readonly opsMax: number;
  readonly rename: (key: Uint8Array) => Uint8Array;
  readonly onCopied: (keys: number) => void;
}

/** Copies what is there at `revision`. Returns the digest of the newest put. */
async function copyAll(
  { client, prefix }: Source,
  target: EtcdClient,
  revision: number,
  { rename, onCopied }: CopyOptions,
): Promise<Progress["lastPut"]> {
  const range = prefix.length === 0 ? { fromKey: true } : { rangeEnd: prefixRangeEnd(prefix) };
  let newest: KeyValue | undefined;
  for (let next = prefix; ;) {
    const { kvs, more } = await client.kv.get(next, { ...range, revision, limit: batchKeys });
    for (const pair of kvs) if (pair.modRevision > (newest?.modRevision ?? 0)) newest = pair;
    for (let i = 0; i < kvs.length; i += putsMax) {
      const puts = kvs.slice(i, i + putsMax).map(({ key, value }: KeyValue) => target.kv.put(rename(key), value));
      onCopied((await Promise.all(puts)).length);
    }
    const last = kvs.at(-1);
    if (!more || last === undefined) return newest && digestOf(newest);
    next = Buffer.concat([last.key, Uint8Array.of(0)]);
  }
}

/** Does at the destination what happens after `start`, a transaction for each revision. */
async function copyChanges(source: Source, target: EtcdClient, start: Progress, options: CopyOptions): Promise<void> {
  const { rename, onCopied } = options;
  const opsMax = Math.max(1, options.opsMax);
  const toOp = ({ type, kv }: Change): Op =>
    type === Event_EventType.DELETE ? op.delete(rename(kv.key)) : op.put(rename(kv.key), kv.value);
  for await (const { changes } of source.changes(start)) {
    for (let i = 0; i < changes.length; i += opsMax) {
      const success = changes.slice(i, i + opsMax).map(toOp);
      await target.kv.txn({ success });
      onCopied(success.length);
    }
  }
}
