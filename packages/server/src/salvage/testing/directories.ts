/** Data directories with a chosen history, made without a running member, and what a salvage makes of them. */

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { bytesFromLatin1, latin1FromBytes, messageBytes } from "@etcd-ts/api";
import {
  encodeInternalRaftRequest,
  type InternalRaftRequestInit,
  sizeInternalRaftRequest,
} from "@etcd-ts/api/etcdserverpb";
import { encodeConfChange, sizeConfChange } from "@etcd-ts/api/raftpb";
import { ImageFile } from "@etcd-ts/bbolt";
import { type Entry, EntryType, emptyConfState } from "@etcd-ts/raft";
import { decodeRecord } from "@etcd-ts/store";
import { isTombstoneKey } from "@etcd-ts/store/rows";
import { restoreState } from "../../bootstrap/restore-state.js";
import { configFromFlags } from "../../config/load-config.js";
import type { MemberConfig } from "../../config/member-config.js";
import type { DataFormat } from "../../database.js";
import { createNodeEnv, damagePorts } from "../../platform/env.js";
import { rewriteInFormat1 } from "../../platform/lmdb/testing/format-1.js";
import { BufferedBackend } from "../../storage/backend/buffered-backend.js";
import { switchDatabase } from "../../storage/backend/directory.js";
import { writeOwner } from "../../storage/backend/owner.js";
import { eachRow } from "../../storage/snapshot/image-status.js";
import { openImage } from "../../storage/snapshot/import-image.js";
import { newLogMetadata } from "../../storage/wal/metadata.js";
import { Wal } from "../../storage/wal/wal.js";
import { type Salvaged, type SalvageOptions, salvage } from "../salvage.js";
import type { SalvageEnv } from "../source.js";

export const env: SalvageEnv = { ...createNodeEnv({ logLevel: "error" }), ...damagePorts };

const confState = { ...emptyConfState, voters: [1n] };

export function configOf(dataDir: string): MemberConfig {
  const loaded = configFromFlags({ "data-dir": dataDir, "bcrypt-cost": "4" });
  if (loaded.kind !== "run") throw new Error("the defaults make a configuration");
  return loaded.config;
}

export interface DirectoryOptions {
  readonly format?: DataFormat;
  /** How many of the requests the database has; the log has all. */
  readonly applied?: number;
  /** Entries in one commit, which decides how blocks are cut. */
  readonly commitEntries?: number;
  readonly clusterId?: bigint;
  /** The member that owns the directory. It is 1 by default. */
  readonly nodeId?: bigint;
  /** The member list of the database has these voters. By default it has member 1. */
  readonly voters?: readonly bigint[];
  /** The member list of the database has these learners. */
  readonly learners?: readonly bigint[];
  /** The log's commit index. By default all entries are committed. */
  readonly commit?: number;
  /** The entries from this index on have term 2. */
  readonly secondTermFrom?: number;
  /** The entries from this index on are saved separately, and begin a new segment if the first one is full. */
  readonly secondWriteFrom?: number;
  /** The log has a snapshot record in place of so many of the first entries. */
  readonly purged?: number;
  /** The log has a snapshot record at its last founder, as after a restore. */
  readonly isRestored?: boolean;
  /** Entries of term 1 that add members. They come before the requests, and the counts above include them. */
  readonly founders?: readonly { readonly id: bigint; readonly json: string }[];
}

export async function writeDirectory(
  dataDir: string,
  requests: readonly InternalRaftRequestInit[],
  { format = 2, commitEntries = 1000, clusterId = 7n, founders = [], purged = 0, ...log }: DirectoryOptions = {},
): Promise<string> {
  const count = founders.length + requests.length;
  const { applied = count, commit = count, secondTermFrom = count + 1, secondWriteFrom = purged + 1 } = log;
  const added = founders.map(({ id, json }, at): Entry => {
    const change = { nodeId: id, context: bytesFromLatin1(json) };
    const data = messageBytes({ size: sizeConfChange, encode: encodeConfChange }, change);
    return { type: EntryType.confChange, term: 1, index: at + 1, data };
  });
  const codec = { size: sizeInternalRaftRequest, encode: encodeInternalRaftRequest };
  const proposed = requests.map((request, position): Entry => {
    const at = founders.length + position;
    const header = { id: BigInt(at + 1), username: "root", authRevision: 1_000_000 };
    const term = at + 1 < secondTermFrom ? 1 : 2;
    return { type: EntryType.normal, term, index: at + 1, data: messageBytes(codec, { header, ...request }) };
  });
  const entries = [...added, ...proposed];
  const member = `${dataDir}/member`;
  mkdirSync(`${member}/lmdb-1`, { recursive: true });
  const metadata = newLogMetadata(env.random, { nodeId: log.nodeId ?? 1n, clusterId });
  const wal = await Wal.create(env, `${member}/wal`, metadata, { segmentSizeBytes: 1 << 20 });
  const state = { term: entries.at(-1)?.term ?? 1, vote: 1n, commit };
  if (purged > 0) await wal.saveSnapshot({ index: purged, term: 1, confState });
  else if (secondWriteFrom > 1) await wal.save({ ...state, commit: 0 }, entries.slice(0, secondWriteFrom - 1));
  await wal.save(state, entries.slice(secondWriteFrom - 1));
  if (log.isRestored) await wal.saveSnapshot({ index: founders.length, term: 1, confState });
  await wal.close();
  const database = await env.openDatabase(`${member}/lmdb-1`);
  await writeOwner(database, metadata);
  const backend = new BufferedBackend({ ...env, database, onFailure: () => {} });
  const { voters = [1n], learners = [] } = log;
  for (const id of [...voters, ...learners]) {
    const json = `{"id":${id},"isLearner":${learners.includes(id)}}`;
    backend.put("members", bytesFromLatin1(id.toString(16)), bytesFromLatin1(json));
  }
  const { machine } = restoreState(env, configOf(dataDir), { backend, assigned: undefined });
  for (const entry of entries.slice(founders.length, applied)) {
    machine.apply(entry, { shouldApply: true, wantsResult: () => false, nowMs: 0 }, Number.POSITIVE_INFINITY);
    while (machine.compactionStep(1000));
    if (entry.index % commitEntries === 0) await backend.flush();
  }
  await backend.close();
  await switchDatabase(env.disk, member, `${member}/lmdb-1`);
  if (format === 1) await rewriteInFormat1(`${member}/lmdb-1`);
  return dataDir;
}

/** Changes the database file in place. */
export function damage(dataDir: string, change: (file: Buffer) => void): void {
  const path = `${dataDir}/member/lmdb-1/data.mdb`;
  const file = readFileSync(path);
  change(file);
  writeFileSync(path, file);
}

/** Flips the bits of `mask` at `offset` from each place where the file has `text`. */
export function flipAt(dataDir: string, text: string | Uint8Array, offset: number, mask: number): void {
  const needle = typeof text === "string" ? Buffer.from(text, "latin1") : text;
  damage(dataDir, (file) => {
    const places: number[] = [];
    for (let at = file.indexOf(needle); at >= 0; at = file.indexOf(needle, at + 1)) places.push(at);
    if (places.length === 0) throw new Error("the database file does not have the text");
    for (const at of places) file[at + offset] = (file[at + offset] as number) ^ mask;
  });
}

export interface Outcome extends Salvaged {
  /** As `etcdutl` prints them. */
  readonly lines: readonly string[];
  /** The live keys. */
  readonly values: Readonly<Record<string, string>>;
  /** The create revision, mod revision and version of each key. */
  readonly revisions: Readonly<Record<string, string>>;
  /** The other buckets. */
  readonly rows: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export async function salvaged(dataDirs: readonly string[], options: Partial<SalvageOptions> = {}): Promise<Outcome> {
  const scratchDirectory = mkdtempSync(`${dataDirs[0]}-scratch-`);
  const file = `${scratchDirectory}/snapshot.db`;
  const lines: string[] = [];
  try {
    const result = await salvage(env, {
      ...{ directories: dataDirs.map(configOf), file, scratchDirectory, bumpRevision: 1000, rootPassword: undefined },
      onFinding: ({ kind, parts }) =>
        lines.push(
          `${kind}: ${parts.map((part) => (typeof part === "string" ? part : `"${latin1FromBytes(part)}"`)).join("")}`,
        ),
      ...options,
    });
    return { ...result, lines, ...(await contentsOf(file)) };
  } finally {
    rmSync(scratchDirectory, { recursive: true });
  }
}

async function contentsOf(path: string): Promise<Pick<Outcome, "values" | "revisions" | "rows">> {
  const file = await env.disk.open(path, "read");
  const image = new ImageFile(file, (await file.size()) - 32);
  const reader = await openImage(image);
  const values: Record<string, string> = {};
  const revisions: Record<string, string> = {};
  await eachRow(image, reader, "key", (revision, row) => {
    const { key, value, createRevision, modRevision, version } = decodeRecord(row);
    revisions[latin1FromBytes(key)] = `${createRevision} ${modRevision} ${version}`;
    if (isTombstoneKey(revision)) delete values[latin1FromBytes(key)];
    else if (key.length > 0) values[latin1FromBytes(key)] = latin1FromBytes(value);
  });
  const rows: Record<string, Record<string, string>> = {};
  for (const bucket of ["alarm", "auth", "authRoles", "authUsers", "lease"]) {
    const table: Record<string, string> = {};
    rows[bucket] = table;
    await eachRow(image, reader, bucket, (key, value) => {
      table[latin1FromBytes(key)] = latin1FromBytes(value);
    });
  }
  await file.close();
  return { values, revisions, rows };
}
