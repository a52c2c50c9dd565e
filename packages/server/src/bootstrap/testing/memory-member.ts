/** The files of member 1 of cluster 7 in memory, for tests of the checks at a start. */

import { bytesFromLatin1, concatBytes, messageBytes } from "@etcd-ts/api";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { encodeConfChange, sizeConfChange } from "@etcd-ts/api/raftpb";
import { layOutImage, writeImage } from "@etcd-ts/bbolt";
import { ConfChangeType, EntryType, emptyConfState } from "@etcd-ts/raft";
import { addMemberChange, encodeRevisionKey, runToEnd } from "@etcd-ts/store";
import { configFromFlags } from "../../config/load-config.js";
import { tableNames } from "../../database.js";
import { DiskError } from "../../env.js";
import { FakeClock } from "../../peers/testing/fake-clock.js";
import { FakeLogger } from "../../peers/testing/fake-network.js";
import { nodeDigest } from "../../platform/encoding/digest.js";
import { BatchWriter } from "../../storage/backend/batch.js";
import { BufferedBackend } from "../../storage/backend/buffered-backend.js";
import { DatabaseFileError } from "../../storage/backend/database-file-error.js";
import { writeOwner } from "../../storage/backend/owner.js";
import { MemoryDatabase } from "../../storage/memory/memory-database.js";
import { MemoryDisk } from "../../storage/memory/memory-disk.js";
import { Wal } from "../../storage/wal/wal.js";

export const member = "/data/member";
export const directories = { memberDirectory: member, walDirectory: `${member}/wal` };
export const logOptions = { segmentSizeBytes: 4096 };
export const ownMetadata = Uint8Array.of(8, 1, 16, 7);
export const otherMetadata = Uint8Array.of(8, 2, 16, 7);
export const defaults = configFromFlags({ "data-dir": "/data" }).config;

/** `opened` has the files and databases that have not been closed. No peer responds. */
export function memberEnv({ forgets = () => false } = {}) {
  const disk = new MemoryDisk({ forgets });
  const [databases, opened] = [new Map(), new Set()];
  const tracked = (resource) => {
    opened.add(resource);
    return Object.assign(resource, { close: async () => void opened.delete(resource) });
  };
  const open = disk.open.bind(disk);
  disk.open = async (path, mode) => tracked(await open(path, mode));
  const openDatabase = async (directory, { mustExist } = {}) => {
    if (!databases.has(directory)) {
      if (mustExist) throw new DatabaseFileError(`${directory}/data.mdb`, "is damaged");
      databases.set(directory, new MemoryDatabase(async () => {}));
    }
    return tracked(databases.get(directory));
  };
  return {
    ...{ disk, openDatabase, opened, clock: new FakeClock(), digest: nodeDigest, logger: new FakeLogger() },
    random: { bytes: (length) => new Uint8Array(length) },
    process: {},
    network: { post: () => Promise.reject(new Error("connection refused")) },
  };
}

/** A start that has nothing to settle with other members. */
export const checks = {
  hasFreshPlan: true,
  backedUpRevision: async () => 0,
  confirmForce: async () => true,
  meetRestoredMembers: async () => {},
};

export function storageOptions(env) {
  const makeLive = (database) => ({
    database,
    backend: new BufferedBackend({ ...env, database, onFailure: () => {} }),
  });
  return { log: logOptions, makeLive, checks };
}

export function failWith(code) {
  return (path) => Promise.reject(new DiskError("open", path, code));
}

export async function writeFile({ disk }, path, content = "") {
  await disk.makeDirectory(path.slice(0, path.lastIndexOf("/")));
  await disk.remove(path);
  const file = await disk.open(path, "write");
  await file.write(0, [Buffer.from(content)]);
  await file.close();
}

/** `type` is a key of `ConfChangeType`. */
export function change(type, nodeId) {
  const data = messageBytes({ size: sizeConfChange, encode: encodeConfChange }, { type: ConfChangeType[type], nodeId });
  return { type: EntryType.confChange, data };
}

/** An entry that adds a member together with its peer URL. */
export function adding(id, { isLearner = false } = {}) {
  const addition = addMemberChange({ id, isLearner, name: "", peerUrls: [`http://m${id}:1`], clientUrls: [] });
  return {
    type: EntryType.confChange,
    data: messageBytes({ size: sizeConfChange, encode: encodeConfChange }, addition),
  };
}

export function emptyEntries(count) {
  return Array(count).fill({ type: EntryType.normal, data: undefined });
}

/** The entries are numbered from 1. `snapshot` has the index and the members of a snapshot record. */
export async function writeLog(env, { entries = emptyEntries(9), commit = entries.length, term = 2, ...more } = {}) {
  const { directory = directories.walDirectory, metadata = ownMetadata, snapshot } = more;
  const wal = await Wal.create(env, directory, metadata, logOptions);
  await wal.save(
    { term, vote: 1n, commit },
    entries.map((entry, at) => ({ term, ...entry, index: at + 1 })),
  );
  if (snapshot !== undefined) {
    const { index, ...members } = snapshot;
    await wal.saveSnapshot({ index, term, confState: { ...emptyConfState, ...members } });
  }
  await wal.close();
}

/** Without `index`, the database has no applied index. */
export async function writeDatabase(env, name, { index, term = 2, owner, isLive = false } = {}) {
  await env.disk.makeDirectory(`${member}/${name}`);
  const database = await env.openDatabase(`${member}/${name}`);
  const batch = new BatchWriter();
  if (index !== undefined) {
    batch.add(tableNames.indexOf("meta"), bytesFromLatin1("consistent_index"), uint64(index));
    batch.add(tableNames.indexOf("meta"), bytesFromLatin1("term"), uint64(term));
  }
  await database.commit(batch.upTo(batch.place));
  if (owner !== undefined) await writeOwner(database, owner);
  await database.close();
  if (isLive) await writeFile(env, `${member}/CURRENT`, `${name}\n`);
  return database;
}

export function writeGoDatabase(env, index) {
  return writeFile(env, `${member}/snap/db`, goDatabase({ index }));
}

/** The bytes of a bbolt file. With `revision`, it has one key that was written then. */
export function goDatabase({ index, revision, value }) {
  function* rows(bucket, visit) {
    if (bucket === "key" && revision !== undefined) {
      const record = { key: Uint8Array.of(1), value, createRevision: revision, modRevision: revision, version: 1 };
      visit(encodeRevisionKey(revision, 0), messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, record));
    }
    if (bucket !== "meta") return;
    visit(bytesFromLatin1("confState"), bytesFromLatin1('{"voters":[1]}'));
    yield;
    visit(bytesFromLatin1("consistent_index"), uint64(index));
  }
  const layout = runToEnd(layOutImage(["key", "meta"], rows));
  return concatBytes([...writeImage(layout, rows)]);
}

function uint64(value) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
