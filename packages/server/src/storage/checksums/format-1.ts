/**
 * Reads a database of data format 1, which has an LMDB row for each row. All of it is checked once, when it is opened
 * (verify-tables.ts). It is opened only to be converted (snapshot/format-conversion.ts), or by a tool that reads it.
 */

import { assert } from "@etcd-ts/api";
import { checksumsTable, type Database, type DatabaseIntegrity } from "../../database.js";
import { BatchWriter } from "../backend/batch.js";
import { DatabaseDamagedError } from "./damage.js";
import { describeCopyDifference, digestsKey, encodeDigests, type TableDigest } from "./table-digest.js";
import { type StampedDatabase, type VerifyPorts, verifyTables } from "./verify-tables.js";

export interface Format1Options extends VerifyPorts {
  /** The file that errors name. */
  readonly path: string;
  /** See `DatabaseOptions`. Otherwise the database takes no commit. */
  readonly isReadOnly: boolean;
}

/** Takes over `raw` and reads all of it. Closes it and rejects with `DatabaseDamagedError` when it is damaged. */
export async function openFormat1(raw: StampedDatabase, options: Format1Options): Promise<Database> {
  try {
    const { findings, digests } = await verifyTables(raw, options);
    if (findings.length === 0) return format1Database(raw, digests, options);
    throw new DatabaseDamagedError(options.path, findings.map(({ text }) => text).join("; "));
  } catch (error) {
    await raw.close();
    throw error;
  }
}

/** `digests` are those of the rows as `verifyTables` has read them. A copy must have the same. */
export function format1Database(
  raw: StampedDatabase,
  digests: readonly TableDigest[],
  { path, isReadOnly }: Format1Options,
): Database {
  const damaged = (finding: string): Error => {
    const error = new DatabaseDamagedError(path, finding);
    integrity.onDamage(error);
    return error;
  };
  const integrity: DatabaseIntegrity = {
    onDamage: () => {},
    tableDigests: () => digests,
    verifyCopy: (copy) => {
      const difference = describeCopyDifference(integrity, copy);
      if (difference !== undefined) throw damaged(difference);
    },
  };
  return {
    format: 1,
    keySizeMax: raw.keySizeMax,
    integrity,
    damaged,
    get: (table, key) => raw.get(table, key),
    scan: (table, lo, hi, visit) => raw.scan(table, lo, hi, visit),
    commit: async (batch) => {
      assert(isReadOnly, "a database of data format 1 is converted before it is changed");
      return raw.commit(batch);
    },
    refresh: () => raw.refresh(),
    pin: () => raw.pin(),
    size: () => raw.size(),
    close: () => raw.close(),
  };
}

/** Stores the digests of the rows as they are, for an operator who accepts their damage. */
export async function storeDigests(raw: StampedDatabase, tables: readonly TableDigest[]): Promise<void> {
  const batch = new BatchWriter();
  batch.add(checksumsTable, digestsKey, encodeDigests({ commitId: raw.lastCommitId() + 1, tables }));
  await raw.commit(batch.upTo(batch.place));
  raw.refresh();
}
