/**
 * `etcdctl space`: which prefixes take the space, what is live and what is history apart. etcd-ts members measure it
 * themselves. For Go members, and for users other than root, it reads the store a page at a time, with calls that every
 * etcd serves: the keys as of the last compaction, then all changes since.
 */

import { keyPrefix, latin1FromBytes, nextKey, StringMap, zeroByte } from "@etcd-ts/api";
import { type KeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { badArguments, ExitCode, ExitError, hexEscaped, humanBytes, intFlag, printable, table } from "@etcd-ts/cli";
import { type EtcdClient, isCompactedError, isEtcdError } from "@etcd-ts/client";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

export const spaceCommand: Command = {
  name: "space",
  usage: "[options]",
  short: "Shows the space used by each prefix, split into live keys and history",
  long: `Shows the space used by each prefix, split into live keys and history.

Prefixes are listed largest first, with the number and size of their live keys and of their old revisions. Compaction
frees the old revisions. The member computes the sizes in the background. With Go etcd, the command reads all values
in small pages, so that it does not block other clients.`,
  examples: `  # One level deeper, as a table
  etcdctl space --depth=3 -w table`,
  group: groups.maintenance,
  flags: [
    intFlag("depth", 'number of "/"-separated segments in a prefix', "2"),
    intFlag("limit", "number of prefixes to show, 0 = all", "20"),
  ],
  run: async ({ args, flags, connect }) => {
    if (args.length > 0) throw badArguments("space command accepts no arguments");
    const depth = flags.number("depth");
    if (depth < 1) throw badArguments("--depth must be at least 1");
    const { client, printer, timed } = await connect();
    // After the first response, the rest has no time limit.
    await client.kv.get(zeroByte, { ...timed, countOnly: true });
    const all = (await measuredByMember(client, depth)) ?? (await measured(client, depth)).largestFirst();
    const shown = all.slice(0, flags.number("limit") || all.length);
    const rows = shown.map(({ prefix, keys, liveBytes, revisions, historyBytes }) => [
      (printer.hex ? hexEscaped : printable)(Buffer.from(prefix, "latin1")) || "(no prefix)",
      ...[String(keys), humanBytes(liveBytes), String(revisions), humanBytes(historyBytes)],
    ]);
    printer.print({
      simple: () => rows.map((row) => `${row.join(", ")}\n`).join(""),
      table: () => table(["prefix", "keys", "live", "old revisions", "history"], rows),
      json: () => `${JSON.stringify(shown.map((usage) => ({ ...usage, prefix: btoa(usage.prefix) })))}\n`,
    });
  },
};

interface Usage {
  /** A character for each byte. */
  readonly prefix: string;
  /** That live. */
  keys: number;
  liveBytes: number;
  /** Overwritten or deleted, and the deletions. */
  revisions: number;
  historyBytes: number;
}

/** Bytes of a row's key in etcd's database, and of the suffix on a deletion's. */
const revisionBytes = 17;
const markBytes = 1;

/** Takes the revisions of each key in their order. */
class SpaceUsage {
  readonly #depth: number;
  readonly #usages = new StringMap<Usage>();
  /** Bytes of each live key. */
  readonly #live = new StringMap<number>();

  constructor(depth: number) {
    this.#depth = depth;
  }

  put(kv: KeyValue): void {
    const key = latin1FromBytes(kv.key);
    const bytes = revisionBytes + sizeKeyValue(kv);
    const usage = this.#retire(key);
    usage.keys++;
    usage.liveBytes += bytes;
    this.#live.set(key, bytes);
  }

  delete({ key: bytes }: KeyValue): void {
    const key = latin1FromBytes(bytes);
    const usage = this.#retire(key);
    usage.revisions++;
    usage.historyBytes += revisionBytes + markBytes + sizeKeyValue({ key: bytes });
    this.#live.delete(key);
  }

  largestFirst(): readonly Usage[] {
    const bytes = ({ liveBytes, historyBytes }: Usage): number => liveBytes + historyBytes;
    return [...this.#usages.values()].sort((left, right) => bytes(right) - bytes(left));
  }

  /** What was live of the key is history now. */
  #retire(key: string): Usage {
    const prefix = keyPrefix(key, this.#depth);
    let usage = this.#usages.get(prefix);
    if (usage === undefined) {
      usage = { prefix, keys: 0, liveBytes: 0, revisions: 0, historyBytes: 0 };
      this.#usages.set(prefix, usage);
    }
    const bytes = this.#live.get(key);
    if (bytes === undefined) return usage;
    usage.keys--;
    usage.liveBytes -= bytes;
    usage.revisions++;
    usage.historyBytes += bytes;
    return usage;
  }
}

const unimplemented = 12;

/** Undefined when the member does not know the call, or the user may not make it. */
async function measuredByMember(client: EtcdClient, depth: number): Promise<readonly Usage[] | undefined> {
  try {
    const { prefixes } = await client.maintenance.spaceUsage({ depth });
    return prefixes.map((usage) => ({ ...usage, prefix: latin1FromBytes(usage.prefix) }));
  } catch (error) {
    if (isEtcdError(error) && (error.code === unimplemented || error.reason === "permissionDenied")) return undefined;
    throw error;
  }
}

/** Times a compaction may come in between. */
const attemptsMax = 5;

async function measured(client: EtcdClient, depth: number): Promise<SpaceUsage> {
  for (let attempt = 1; ; attempt++) {
    const usage = new SpaceUsage(depth);
    try {
      await readAll(client, usage);
      return usage;
    } catch (error) {
      const isCompacted = isCompactedError(error) || (isEtcdError(error) && error.reason === "compacted");
      if (!isCompacted) throw error;
      if (attempt === attemptsMax)
        throw new ExitError(ExitCode.error, "the cluster is compacted faster than it can be read");
    }
  }
}

async function readAll(client: EtcdClient, usage: SpaceUsage): Promise<void> {
  const { header } = await client.kv.get(zeroByte, { countOnly: true });
  const { revision } = header;
  // That of an empty store: a watch would wait for the first change.
  if (revision === 1) return;
  const compacted = await compactedRevision(client);
  if (compacted > 0) await readKeys(client, compacted, usage);
  if (revision <= compacted) return;
  for await (const { events } of history(client, compacted + 1)) {
    for (const { type, kv } of events) {
      if (kv === undefined) continue;
      if (type === 0) usage.put(kv);
      else usage.delete(kv);
    }
    if ((events.at(-1)?.kv?.modRevision ?? 0) >= revision) return;
  }
}

/** It ends when the member reports corrupt data, where the SDK would wait without a limit. */
function history(client: EtcdClient, startRevision: number): ReturnType<EtcdClient["watch"]> {
  const onInterrupted = (error: unknown): void => {
    if (isEtcdError(error) && error.reason === "corrupt") watcher.end(error);
  };
  const watcher = client.watch("", { prefix: true, startRevision, onInterrupted });
  return watcher;
}

/** 0 = the store was never compacted. */
async function compactedRevision(client: EtcdClient): Promise<number> {
  try {
    for await (const _ of history(client, 1)) break;
    return 0;
  } catch (error) {
    if (isCompactedError(error)) return error.compactRevision;
    throw error;
  }
}

const pageBytes = 1 << 20;
const pageKeysMax = 1000;

/** Pages are as long as the last one lets hope that a megabyte is. */
async function readKeys(client: EtcdClient, revision: number, usage: SpaceUsage): Promise<void> {
  let next: Uint8Array = zeroByte;
  for (let limit = 10; ;) {
    const { kvs, more } = await client.kv.get(next, { fromKey: true, limit, revision, serializable: true });
    let bytes = 0;
    for (const kv of kvs) {
      usage.put(kv);
      bytes += sizeKeyValue(kv);
    }
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    next = nextKey(last.key);
    limit = Math.max(1, Math.min(pageKeysMax, limit * 4, Math.floor((pageBytes * kvs.length) / bytes)));
  }
}
