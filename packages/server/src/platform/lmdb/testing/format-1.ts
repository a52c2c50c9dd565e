/** Writes what the first releases wrote. */

import { rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { crc32c, emptyBytes } from "@etcd-ts/api";
import { tableNames } from "../../../database.js";
import { BatchWriter } from "../../../storage/backend/batch.js";
import { storeDigests } from "../../../storage/checksums/format-1.js";
import { verifyTables } from "../../../storage/checksums/verify-tables.js";
import { openCheckedLmdb } from "../checked-lmdb.js";
import { openLmdbDatabase } from "../lmdb-database.js";

/** Replaces the database in `directory` by one of data format 1 with the same rows and their digests, and makes it the live one. */
export async function rewriteInFormat1(directory: string): Promise<void> {
  const source = await openCheckedLmdb(directory);
  const batch = new BatchWriter();
  for (const table of tableNames.keys()) {
    source.scan(table, emptyBytes, undefined, (key, value) => {
      batch.add(table, key, value);
      return true;
    });
  }
  await source.close();
  for (const name of ["data.mdb", "lock.mdb"]) rmSync(join(directory, name), { force: true });
  const raw = await openLmdbDatabase(directory, { format: 1 });
  await raw.commit(batch.upTo(batch.place));
  raw.refresh();
  await storeDigests(raw, (await verifyTables(raw, { crc32c, pause: async () => {} })).digests);
  await raw.close();
  writeFileSync(join(dirname(directory), "CURRENT"), `${basename(directory)}\n`);
}
