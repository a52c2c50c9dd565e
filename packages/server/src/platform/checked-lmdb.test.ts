import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { BatchWriter } from "../storage/backend/batch.js";
import { type Database, tableNames } from "../storage/backend/database.js";
import { openCheckedLmdb, verifyLmdb } from "./checked-lmdb.js";
import { openLmdbDatabase } from "./lmdb-database.js";

async function write(opening: Promise<Database>, ...sizes: number[]): Promise<void> {
  const database = await opening;
  for (const size of sizes) {
    const writer = new BatchWriter();
    writer.add(tableNames.indexOf("lease"), Uint8Array.of(1), new Uint8Array(size));
    await database.commit(writer.upTo(writer.place));
  }
  await database.close();
}

test("the stored checksums are current until a program writes without them", async () => {
  const directory = mkdtempSync(join(tmpdir(), "checked-lmdb-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const verify = () => verifyLmdb(directory, { accepts: false });
  await write(openLmdbDatabase(directory), 1);
  expect(await verify()).toMatchObject({ stored: "none", findings: [] });
  // Small commits are made on the event loop; a large one starts the worker, which makes all later ones.
  for (const sizes of [[2], [], [3, 1 << 20], [1 << 20, 4], []]) {
    await write(openCheckedLmdb(directory), ...sizes);
    expect(await verify()).toMatchObject({ stored: "current", rows: 1, findings: [] });
  }
  await write(openLmdbDatabase(directory), 5);
  expect(await verify()).toMatchObject({ stored: "outdated", findings: [] });
});
