/**
 * Whose database this is: the table `owner` holds the metadata record of the write-ahead log that the database belongs
 * to, and so the ids of its cluster and member. The table is not replicated, hashed or part of a snapshot.
 *
 * Earlier releases ignore the table and drop it when they rebuild a database, so a database without an owner is valid.
 */

import { bytesFromLatin1 } from "@etcd-ts/api";
import { type Database, tableNames } from "../../database.js";
import type { Env } from "../../env.js";
import { BatchWriter } from "./batch.js";

const ownerTable = tableNames.indexOf("owner");
const metadataKey = bytesFromLatin1("wal_metadata");

export function readOwner(database: Pick<Database, "get">): Uint8Array | undefined {
  return database.get(ownerTable, metadataKey)?.slice();
}

/** Durable when it resolves. No other commit may be under way. */
export async function writeOwner(database: Database, metadata: Uint8Array): Promise<void> {
  const batch = new BatchWriter();
  batch.add(ownerTable, metadataKey, metadata);
  await database.commit(batch.upTo(batch.place));
  database.refresh();
}

/** An environment whose new databases (received snapshots, defragmented copies) belong to the log from the beginning. */
export function withOwner(env: Env, metadata: Uint8Array): Env {
  const openDatabase: Env["openDatabase"] = async (directory, options) => {
    const database = await env.openDatabase(directory, options);
    try {
      if (readOwner(database) === undefined) await writeOwner(database, metadata);
      return database;
    } catch (error) {
      await database.close();
      throw error;
    }
  };
  return { ...env, openDatabase };
}
