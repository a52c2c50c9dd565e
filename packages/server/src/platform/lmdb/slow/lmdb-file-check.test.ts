import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { emptyBytes } from "@etcd-ts/api";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Database, tableNames } from "../../../database.js";
import { BatchWriter } from "../../../storage/backend/batch.js";
import { openLmdbDatabase } from "../lmdb-database.js";
import { findLmdbDamage } from "../lmdb-file-check.js";
import { initialMapSize } from "../lmdb-map-size.js";

const root = mkdtempSync(join(tmpdir(), "etcd-ts-lmdb-check-"));
const keyTable = tableNames.indexOf("key");
let seed = 1;
const draw = (bound: number): number => {
  seed = (seed * 48271) % 0x7fffffff;
  return seed % bound;
};

/** Puts and deletes rows, some of them larger than a page. */
async function churn(database: Database, operations: number, keys: number): Promise<void> {
  const batch = new BatchWriter();
  for (let i = 0; i < operations; i++) {
    const value = draw(3) === 0 ? undefined : new Uint8Array(draw(12) === 0 ? draw(12_000) : draw(300)).fill(7);
    batch.add(draw(8) === 0 ? draw(tableNames.length) : keyTable, Buffer.from(`key-${draw(keys)}`), value);
  }
  await database.commit(batch.upTo(batch.place));
}

function rowsOf(database: Database): string[] {
  const rows: string[] = [];
  database.refresh();
  for (const table of tableNames.keys()) {
    database.scan(table, emptyBytes, undefined, (key, value) => rows.push(`${table} ${key} ${value.length}`) > 0);
  }
  return rows;
}

let intact: Buffer;
let rows: string[];
let pageSize: number;

beforeAll(async () => {
  mkdirSync(`${root}/intact`);
  const database = await openLmdbDatabase(`${root}/intact`);
  for (let i = 0; i < 3; i++) await churn(database, 120, 300);
  rows = rowsOf(database);
  await database.close();
  intact = readFileSync(`${root}/intact/data.mdb`);
  pageSize = intact.readUInt32LE(48);
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

/** The error's message, or the rows of a file that could be opened, read and written. */
async function openWith(bytes: Buffer): Promise<string | string[]> {
  const directory = mkdtempSync(`${root}/case-`);
  writeFileSync(`${directory}/data.mdb`, bytes);
  const database = await openLmdbDatabase(directory, { mustExist: true }).catch((error: Error) => error);
  if (database instanceof Error) {
    expect(database.message).toContain(`database file ${directory}/data.mdb is damaged`);
    expect(readFileSync(`${directory}/data.mdb`).equals(bytes)).toBe(true);
    return database.message;
  }
  const found = rowsOf(database);
  await churn(database, 40, 300);
  await database.close();
  return found;
}

test("no state that LMDB commits is taken for damage, while the map grows and a reader pins old pages", async () => {
  mkdirSync(`${root}/healthy`);
  const database = await openLmdbDatabase(`${root}/healthy`, { mapSizeBytes: 1 << 18 });
  const path = `${root}/healthy/data.mdb`;
  expect(await findLmdbDamage(path)).toBeUndefined();
  for (let round = 0; round < 4; round++) {
    const pinned = database.pin();
    for (let i = 0; i < 12; i++) {
      if (i === 6) pinned.release();
      await churn(database, 1 + draw(1500), 4000);
      expect(await findLmdbDamage(path)).toBeUndefined();
    }
  }
  expect(readFileSync(path).length).toBeGreaterThan(1 << 21);
  expect(rowsOf(database).length).toBeGreaterThan(2000);
  await database.close();
});

test("a missing file is an error where a database must exist, and none is created", async () => {
  await expect(openLmdbDatabase(`${root}/gone`, { mustExist: true })).rejects.toThrow(
    `database file ${root}/gone/data.mdb is missing. No data was deleted. To recover: a member repairs itself`,
  );
  expect(() => readFileSync(`${root}/gone/data.mdb`)).toThrow("ENOENT");
});

test("a directory in the place of the lock file is an error", async () => {
  cpSync(`${root}/intact/data.mdb`, `${root}/locked/data.mdb`);
  mkdirSync(`${root}/locked/lock.mdb`);
  await expect(openLmdbDatabase(`${root}/locked`)).rejects.toThrow("lock.mdb: EISDIR");
});

test("a truncated file is refused", async () => {
  expect(await openWith(Buffer.alloc(0))).toContain("it is empty");
  for (const size of [1, 100, pageSize, pageSize + 200, 2 * pageSize, 5 * pageSize + 1, intact.length >> 1]) {
    expect(await openWith(intact.subarray(0, size))).toContain("it is truncated");
  }
});

test.each([
  ["zeroed", (page: Buffer) => page.fill(0)],
  ["filled with ones", (page: Buffer) => page.fill(0xff)],
  ["replaced by another", (page: Buffer, at: number) => intact.copy(page, 0, (at + pageSize) % intact.length)],
])("a page that is %s is refused, or was not needed", async (_name, damage) => {
  let refused = 0;
  for (let at = 0; at < intact.length; at += pageSize) {
    const bytes = Buffer.from(intact);
    damage(bytes.subarray(at, at + pageSize), at);
    const result = await openWith(bytes);
    if (typeof result === "string") refused++;
    else expect(result).toEqual(rows);
    if (at < 2 * pageSize) expect(result).toContain("meta page");
  }
  expect(refused).toBeGreaterThan(20);
});

test("no flipped bit in the header of a page or of a row crashes LMDB", async () => {
  let refused = 0;
  for (let i = 0; i < 150; i++) {
    const bytes = Buffer.from(intact);
    const page = i < 40 ? i % 2 : draw(intact.length / pageSize);
    const firstRow = (24 + bytes.readUInt16LE(page * pageSize + 24)) % (pageSize - 8);
    const at = page * pageSize + (page < 2 ? draw(168) : draw(2) === 0 ? draw(32) : firstRow + draw(8));
    bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << draw(8)), at);
    if (typeof (await openWith(bytes)) === "string") refused++;
  }
  expect(refused).toBeGreaterThan(30);
});

test("the map fits the file and the address space that is left", () => {
  const gib = 2 ** 30;
  expect(initialMapSize(0, Number.POSITIVE_INFINITY)).toBe(16 * gib);
  expect(initialMapSize(30 * gib, Number.POSITIVE_INFINITY)).toBe(60 * gib);
  expect(initialMapSize(0, 2 * gib)).toBe(gib / 8);
  expect(initialMapSize(gib, 2 * gib)).toBe(gib + gib / 64);
  expect(() => initialMapSize(2 * gib, 2 * gib)).toThrow("needs 2320 MiB of address space and 2048 MiB are left");
});
