/**
 * `etcdutl dump log` and `dump db`: what a member has written, as text.
 *
 * Source: etcd tools/etcd-dump-logs and tools/etcd-dump-db, whose lines these are.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import { decodeRole, decodeUser } from "@etcd-ts/api/authpb";
import { decodeInternalRaftRequest, decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { decodeLease } from "@etcd-ts/api/leasepb";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { type Command, type Invocation, type Io, intFlag, stringFlag } from "@etcd-ts/cli";
import { type Entry, EntryType, emptyHardState } from "@etcd-ts/raft";
import {
  bucketNamesOf,
  eachRow,
  isTombstoneKey,
  listSegments,
  openImage,
  RecordType,
  readEntry,
  readHardState,
  readMain,
  readSegment,
  readSub,
} from "@etcd-ts/server/internal";
import { withImage } from "./image.js";
import { bytesText, messageText } from "./message-text.js";
import type { ToolEnv } from "./tool-env.js";

export function dumpCommand(env: ToolEnv): Command<Invocation> {
  return { name: "dump", short: "Prints the log or the database of a member as text", commands: [log(env), db(env)] };
}

function log(env: ToolEnv): Command<Invocation> {
  return {
    name: "log",
    usage: "<data dir>",
    short: "Prints the entries of a write-ahead log; the member may be running",
    flags: [
      stringFlag("wal-dir", "Path to the WAL directory, if it is not in the data directory"),
      intFlag("start-index", "The first index to print"),
      intFlag("end-index", "The index to stop before; 0 = the end"),
    ],
    refuse: (args) => (args.length === 1 ? undefined : `accepts 1 arg(s), received ${args.length}`),
    run: async ({ args: [dataDir = ""], flags, io }) => {
      const directory = flags.string("wal-dir") || `${dataDir}/member/wal`;
      const { metadata, state, entries } = await readWhole(env, directory);
      const { nodeId, clusterId } = decodeMetadata(metadata);
      const [start, end] = [flags.number("start-index"), flags.number("end-index") || Number.POSITIVE_INFINITY];
      const chosen = entries.filter(({ index }) => index >= start && index < end);
      io.out(
        `WAL metadata:\nnodeID=${nodeId.toString(16)} clusterID=${clusterId.toString(16)} term=${state.term} ` +
          `commitIndex=${state.commit} vote=${state.vote.toString(16)}\nWAL entries: ${chosen.length}\n`,
      );
      if (chosen.length > 0) io.out(`lastIndex=${chosen.at(-1)?.index}\n`);
      io.out("term\t     index\ttype\tdata\n");
      for (const entry of chosen) io.out(`${entryText(entry)}\n`);
    },
  };
}

/** All that the segments hold; later entries replace earlier ones from their index on. */
async function readWhole({ disk, digest }: ToolEnv, directory: string) {
  const segments = await listSegments(disk, directory);
  if (segments.length === 0) throw new Error(`${directory} has no write-ahead log`);
  let metadata = new Uint8Array();
  let state = emptyHardState;
  const entries: Entry[] = [];
  let crc = 0;
  for (const [i, segment] of segments.entries()) {
    const end = await readSegment(disk, digest, directory, segment, {
      crc,
      isLast: i === segments.length - 1,
      visit: ({ type, data = new Uint8Array() }) => {
        if (type === RecordType.metadata) metadata = data.slice();
        if (type === RecordType.state) state = readHardState(data) ?? state;
        const entry = type === RecordType.entry ? readEntry(data) : undefined;
        if (entry === undefined) return type === RecordType.entry ? "not an entry" : undefined;
        while ((entries.at(-1)?.index ?? 0) >= entry.index) entries.pop();
        entries.push(entry);
        return undefined;
      },
    });
    crc = end.crc;
  }
  return { metadata, state, entries };
}

function entryText({ term, index, type, data = new Uint8Array() }: Entry): string {
  const place = `${String(term).padStart(4)}\t${String(index).padStart(10)}`;
  if (type === EntryType.normal) {
    if (data.length === 0) return `${place}\tnorm\tnoop`;
    return `${place}\tnorm\t${readable(() => messageText("etcdserverpb.InternalRaftRequest", decodeInternalRaftRequest(data)))}`;
  }
  const change = readable(() => {
    const { type: kind, nodeId } = decodeConfChange(data);
    return `method=${changeNames[kind] ?? kind} id=${nodeId.toString(16)}`;
  });
  return `${place}\tconf\t${change}`;
}

const changeNames = [
  "ConfChangeAddNode",
  "ConfChangeRemoveNode",
  "ConfChangeUpdateNode",
  "ConfChangeAddLearnerNode",
] as const;

/** A line that cannot be read is no reason not to show the others. */
function readable(text: () => string): string {
  try {
    return text();
  } catch {
    return "???";
  }
}

function db(env: ToolEnv): Command<Invocation> {
  return {
    name: "db",
    usage: "<data dir or snapshot file>",
    short: "Prints how many rows each bucket of a database has, or the rows of one",
    flags: [
      stringFlag("bucket", "The bucket whose rows are printed, e.g. key"),
      intFlag("limit", "Maximum number of rows to print; 0 = all"),
    ],
    refuse: (args) => (args.length === 1 ? undefined : `accepts 1 arg(s), received ${args.length}`),
    run: async ({ args: [path = ""], flags, io }) => {
      const isDirectory = await env.disk.exists(`${path}/member`);
      const file = isDirectory ? `${path}/member/snap/db` : path;
      const bucket = flags.string("bucket");
      const limit = flags.number("limit") || Number.POSITIVE_INFINITY;
      await withImage(env, file, flags, async (image) => {
        const reader = await openImage(image);
        const names = await bucketNamesOf(image, reader);
        if (bucket !== "" && !names.includes(bucket)) throw new Error(`there is no bucket ${bucket}`);
        for (const name of bucket === "" ? names : [bucket]) {
          let count = 0;
          await eachRow(image, reader, name, (key, value) => {
            if (++count <= limit && bucket !== "") io.out(`${readable(() => rowText(name, key, value))}\n`);
          });
          if (bucket === "") printCount(io, name, count);
        }
      });
    },
  };
}

function printCount(io: Io, bucket: string, count: number): void {
  io.out(`${bucket.padEnd(16)}${count}\n`);
}

function rowText(bucket: string, key: Uint8Array, value: Uint8Array): string {
  switch (bucket) {
    case "key": {
      const pair = decodeKeyValue(value);
      const revision = `rev={main:${readMain(key)} sub:${readSub(key)}}${isTombstoneKey(key) ? " deleted" : ""}`;
      const versions = `created ${pair.createRevision} | mod ${pair.modRevision} | ver ${pair.version}`;
      return `${revision}, value=[key ${bytesText(pair.key)} | val ${bytesText(pair.value)} | ${versions}]`;
    }
    case "lease": {
      const { id, ttl, remainingTtl } = decodeLease(value);
      return `lease ID=${id.toString(16).padStart(16, "0")}, TTL=${ttl}s, remaining TTL=${remainingTtl}s`;
    }
    case "authRoles":
      return messageText("authpb.Role", decodeRole(value));
    case "authUsers":
      return messageText("authpb.User", decodeUser(value));
    default: {
      const isNumber = value.length === 8 && numbers.has(latin1FromBytes(key));
      return `key=${bytesText(key)}, value=${isNumber ? Buffer.from(value).readBigUInt64BE() : bytesText(value)}`;
    }
  }
}

/** Rows that are a number of eight bytes. */
const numbers: ReadonlySet<string> = new Set(["authRevision", "consistent_index", "term"]);
