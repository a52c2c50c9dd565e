import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Database, tableNames } from "../../database.js";
import { BatchWriter } from "../../storage/backend/batch.js";
import { openCheckedLmdb, verifyLmdb } from "./checked-lmdb.js";
import { openLmdbDatabase } from "./lmdb-database.js";
import { rewriteInFormat1 } from "./testing/format-1.js";

async function write(opening: Promise<Database>, ...sizes: number[]): Promise<void> {
  const database = await opening;
  for (const size of sizes) {
    const writer = new BatchWriter();
    writer.add(tableNames.indexOf("lease"), Uint8Array.of(1), new Uint8Array(size));
    await database.commit(writer.upTo(writer.place));
  }
  await database.close();
}

test("in format 1 the stored checksums are current until a program writes without them", async () => {
  const member = mkdtempSync(join(tmpdir(), "checked-lmdb-"));
  onTestFinished(() => rmSync(member, { recursive: true }));
  const directory = join(member, "lmdb-1");
  mkdirSync(directory);
  const verify = () => verifyLmdb(directory, { accepts: false });
  await write(openLmdbDatabase(directory), 1);
  expect(await verify()).toMatchObject({ stored: "none", findings: [] });
  await rewriteInFormat1(directory);
  await write(openCheckedLmdb(directory));
  expect(await verify()).toMatchObject({ stored: "current", rows: 1, findings: [] });
  await write(openLmdbDatabase(directory), 5);
  expect(await verify()).toMatchObject({ stored: "outdated", findings: [] });
});

test("the worker packs rows tightly, and a file that is truncated while open gives an error", async () => {
  const directory = mkdtempSync(join(tmpdir(), "checked-lmdb-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "data.mdb");
  const lease = tableNames.indexOf("lease");
  const values = Array.from({ length: 3000 }, () => new Uint8Array(randomBytes(2100)));
  const database = await openCheckedLmdb(directory);
  for (let first = 0; first < values.length; first += 500) {
    const writer = new BatchWriter();
    for (let i = first; i < first + 500; i++) writer.add(lease, Uint8Array.of(i >> 8, i), values[i]);
    await database.commit(writer.upTo(writer.place));
  }
  expect(database.get(lease, Uint8Array.of(1, 0))).toEqual(values[256]);
  expect(statSync(path).size).toBeLessThan(1.15 * 3000 * 2100);
  expect((await database.integrity!.scrub!(undefined, 1 << 30)).bytes).toBeGreaterThan(3000 * 2100);

  truncateSync(path, 0);
  await expect(database.commit([])).rejects.toThrow(/data.mdb is damaged.*truncated from \d+ to 0 bytes/);
  expect(() => database.get(lease, Uint8Array.of(9, 0))).toThrow("truncated");
  await database.close();
});
