import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { messageBytes } from "@etcd-ts/api";
import { encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { ImageFile, layOutImage, writeImage } from "@etcd-ts/bbolt";
import { encodeRevisionKey, runToEnd } from "@etcd-ts/store";
import { afterAll, expect, test } from "vitest";
import { liveDirectory } from "../../bootstrap/find-database.js";
import { checkStoppedMember, withStoppedMember } from "../../bootstrap/stopped-member.js";
import { configFromFlags } from "../../config/load-config.js";
import { tableNames } from "../../database.js";
import { FakeLogger } from "../../peers/testing/fake-network.js";
import { createNodeEnv } from "../../platform/env.js";
import { checkpointLimits } from "../checkpoint/checkpointer.js";
import { imageHashKv } from "./image-status.js";
import { restoreSnapshot } from "./restore-snapshot.js";

const scratch = mkdtempSync(`${tmpdir()}/restore-`);
afterAll(() => rmSync(scratch, { recursive: true }));

function put(key, main, { created = main, version = 1, value = "v", modRevision = main } = {}) {
  const record = { key: Buffer.from(key), value: Buffer.from(value), createRevision: created, modRevision, version };
  return [encodeRevisionKey(main, 0), messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, record)];
}

function puts(count, valueAt = () => "v") {
  return Array.from({ length: count }, (_, at) => put(`k${(at * 7919) % count}`, at + 2, { value: valueAt(at) }));
}

function imageOf(buckets) {
  function* source(bucket, visit) {
    for (const [key, value] of buckets[bucket]) visit(Buffer.from(key), Buffer.from(value));
    yield;
  }
  return Buffer.concat([...writeImage(runToEnd(layOutImage(Object.keys(buckets).sort(), source)), source)]);
}

const withSum = (image) => Buffer.concat([image, createHash("sha256").update(image).digest()]);

function flipped(bytes, at) {
  bytes[at] ^= 1;
  return bytes;
}

function prepared(bytes) {
  const parent = mkdtempSync(`${scratch}/`);
  const [file, dataDir] = [`${parent}/snapshot`, `${parent}/data`];
  writeFileSync(file, bytes);
  const env = { ...createNodeEnv(), logger: new FakeLogger() };
  const url = "http://127.0.0.1:2380";
  const cluster = { name: "a", initialCluster: `a=${url}`, initialClusterToken: "t", advertisedPeerUrls: [url] };
  const restore = (more) => restoreSnapshot(env, { ...cluster, file, dataDir, bumpRevision: "start", ...more });
  return { env, dataDir, restore, config: configOf(dataDir) };
}

const configOf = (dataDir) => configFromFlags({ "data-dir": dataDir }).config;

function hashOf(env, bytes) {
  const file = { read: async (offset, length) => bytes.subarray(offset, offset + length) };
  return imageHashKv(new ImageFile(file, bytes.length), env.digest, 0);
}

function restoredHash(env, config) {
  return withStoppedMember(env, { config, scratchDirectory: "", isReadOnly: true }, async (image) => {
    const pieces = [];
    for await (const piece of image.pieces()) pieces.push(piece);
    return hashOf(env, Buffer.concat(pieces));
  });
}

/** Changes how the database that is restored behaves. */
function wrapDatabase(env, wrap) {
  const { openDatabase } = env;
  env.openDatabase = async (...args) => {
    env.openDatabase = openDatabase;
    const database = await openDatabase(...args);
    wrap(database);
    return database;
  };
}

const summed = (buckets) => withSum(imageOf(buckets));
const good = () => imageOf({ key: [put("a", 2, { value: "needle" })] });
const pageHeader = 3 * 4096;

test.each([
  ["no checksum", good(), "snapshot missing hash"],
  ["a changed value", flipped(withSum(good()), good().indexOf("needle")), "expected sha256"],
  ["a changed byte that no row has", flipped(withSum(good()), good().length - 1), "expected sha256"],
  ["a changed page, which its checksum shows too", flipped(withSum(good()), pageHeader), "expected sha256"],
  ["a bad page", withSum(flipped(good(), pageHeader)), "page 3: bad header"],
  ["keys out of order", summed({ key: [put("a", 3), put("b", 2)] }), "keys are not in order"],
  ["a key that is no revision", summed({ key: [["abc", ""]] }), "a key is no revision"],
  ["an empty key", summed({ lease: [["", "v"]] }), "a key is empty"],
  ["an index that is no number", summed({ meta: [["consistent_index", "1"]] }), "the consistent index is no number"],
  ["a value that is no record", summed({ key: [[encodeRevisionKey(2, 0), "\x0a\x09"]] }), "2.0 cannot be decoded"],
  ["a record of another revision", summed({ key: [put("a", 2, { modRevision: 9 })] }), "names another revision"],
  ["a key that is created twice", summed({ key: [put("a", 2), put("a", 3)] }), "3.0 does not continue revision 2.0"],
])("a snapshot with %s is refused, and leaves nothing", async (_, bytes, message) => {
  const { restore, dataDir } = prepared(bytes);
  await expect(restore()).rejects.toThrow(message);
  expect(existsSync(dataDir)).toBe(false);
});

test("a refused restore leaves the empty directory that it was given", async () => {
  const { restore, dataDir } = prepared(withSum(flipped(good(), pageHeader)));
  mkdirSync(dataDir);
  await expect(restore()).rejects.toThrow("bad header");
  expect(readdirSync(dataDir)).toEqual([]);
});

test.each([
  ["a user that cannot be decoded", { authUsers: [["u", "\x0a\x09"]] }, '"authUsers" cannot be decoded'],
  ["a role that cannot be decoded", { authRoles: [["r", "\x0a\x09"]] }, '"authRoles" cannot be decoded'],
  ["data of a later version", { meta: [["storageVersion", "9.9.0"]] }, 'version "9.9.0" is not supported'],
])("the check after a restore finds %s, although it is given the index", async (_, buckets, message) => {
  const { env, restore, config } = prepared(summed(buckets));
  const { rows } = await restore();
  await expect(checkStoppedMember(env, { config, rows })).rejects.toThrow(message);
});

test("a row that is not stored as it was written is found", async () => {
  const { env, restore, dataDir } = prepared(withSum(good()));
  wrapDatabase(env, (database) => {
    const commit = database.commit.bind(database);
    database.commit = async (batch) => {
      const committed = await commit(batch);
      const path = `${dataDir}/member/lmdb-1/data.mdb`;
      const at = Buffer.from(await env.disk.readFile(path)).indexOf("needle");
      if (at >= 0)
        writeFileSync(path, Buffer.from(await env.disk.readFile(path)).fill("x", at, at + 1), { flag: "r+" });
      return committed;
    };
  });
  await expect(restore()).rejects.toThrow("does not match its checksum");
  expect(existsSync(dataDir)).toBe(false);
});

test("rows that are compressed while a commit is under way arrive whole, and each is read back once", async () => {
  const image = imageOf({ key: puts(1100, (at) => `${at} `.repeat(at % 7 === 0 ? 1 : 2800)) });
  const { env, restore, config } = prepared(withSum(image));
  let onPacked;
  const packed = new Promise((resolve) => (onPacked = resolve));
  let readRows = 0;
  wrapDatabase(env, (database) => {
    const [commit, scan, pack] = [database.commit.bind(database), database.scan.bind(database), database.leaves.pack];
    database.leaves.pack = (...args) => onPacked(pack(...args));
    database.commit = (batch) => packed.then(() => commit(batch));
    database.scan = (table, lo, hi, visit) =>
      scan(table, lo, hi, (key, value) => {
        if (tableNames[table] === "key") readRows++;
        return visit(key, value);
      });
  });
  await restore();
  expect(readRows).toBe(1100);
  expect(await restoredHash(env, config)).toEqual(await hashOf(env, image));
});

const large = imageOf({
  key: [...puts(checkpointLimits.revisionsMin), put("k0", 30_000, { created: 2, version: 2 })],
  meta: ["finishedCompactRev", "scheduledCompactRev"].map((key) => [key, encodeRevisionKey(50, 0)]),
});

function loadedRevisions({ logger }) {
  return logger.lines.filter(({ message }) => message.includes("checkpoint")).map(({ fields }) => fields.revision);
}

test.each([
  ["start", 30_000],
  [1000, 31_000],
])("a large restore with the bump %s leaves a checkpoint that agrees with all rows", async (bumpRevision, revision) => {
  const { env, restore, config } = prepared(withSum(large));
  await restore({ bumpRevision });
  await checkStoppedMember(env, { config });
  expect(loadedRevisions(env)).toEqual([revision]);
});

test("a restore goes without the checkpoint if the disk is short of space for it", async () => {
  const { env, restore, dataDir } = prepared(withSum(large));
  env.disk.freeBytes = (path) => (path.endsWith("/index") ? 0 : undefined);
  await restore();
  const names = readdirSync(`${dataDir}/member`);
  expect([names.includes("CURRENT"), names.includes("index")]).toEqual([true, false]);
});

test("whenever a restore stops, its directory is refused or whole", async () => {
  const { env, restore, dataDir } = prepared(withSum(large));
  const copies = new Map();
  for (const name of ["open", "rename", "syncDirectory"]) {
    const call = env.disk[name].bind(env.disk);
    env.disk[name] = async (...args) => {
      const result = await call(...args);
      const files = existsSync(`${dataDir}/member/CURRENT`) && readdirSync(dataDir, { recursive: true }).join();
      if (files && !copies.has(files)) {
        copies.set(files, `${dataDir}-${copies.size}`);
        cpSync(dataDir, copies.get(files), { recursive: true });
      }
      return result;
    };
  }
  await restore();
  expect([...copies.keys()].some((files) => files.includes("keys.tmp"))).toBe(true);
  const expected = await hashOf(env, large);
  const outcomes = [];
  for (const copy of copies.values())
    outcomes.push(await restoredHash(env, configOf(copy)).catch(({ message }) => /has not finished/.test(message)));
  expect(outcomes).toEqual([...outcomes.slice(1).map(() => true), expected]);
});

test("what an interrupted restore leaves is refused, even if CURRENT is written by hand", async () => {
  const { env, dataDir, restore } = prepared(withSum(imageOf({ key: puts(3), meta: [] })));
  const copy = `${dataDir}-interrupted`;
  const { openDatabase } = env;
  env.openDatabase = async (...args) => {
    const database = await openDatabase(...args);
    if (!existsSync(copy)) cpSync(dataDir, copy, { recursive: true });
    return database;
  };
  await restore();
  writeFileSync(`${copy}/member/CURRENT`, "lmdb-1\n");
  const refusal = `a restore into ${copy}/member has not finished`;
  await expect(liveDirectory(env.disk, `${copy}/member`)).rejects.toThrow(refusal);
  await expect(restore({ dataDir: copy })).rejects.toThrow(refusal);
  await checkStoppedMember(env, { config: configOf(dataDir) });
});
