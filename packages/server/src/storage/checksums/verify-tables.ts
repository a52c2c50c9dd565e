/**
 * Reads every row of a database of data format 1 that was just opened, computes the checksums, and compares them with the digests that
 * the last commit stored.
 *
 * Releases without checksums write to a database and leave its digests as they are. The digests therefore carry the id
 * of their commit: when the database's last commit has another id, they are outdated, and a difference is no damage.
 * The applied index would not do for this, since a compaction deletes rows without changing it.
 */

import { emptyBytes } from "@etcd-ts/api";
import { revisionKeySize, tombstoneKeySize } from "@etcd-ts/store/rows";
import { checksumsTable, type Database, type DatabaseRowVisitor, tableNames } from "../../database.js";
import type { Digest } from "../../env.js";
import { describeRow, isStructureError } from "./damage.js";
import { decodeDigests, describeDifference, digestsKey, type StoredDigests, TableDigest } from "./table-digest.js";

/** A database that has the table `checksums` and numbers its commits. */
export interface StampedDatabase extends Database {
  /** The id of the last commit, whichever program made it. The next commit has the next number. */
  lastCommitId(): number;
}

export interface VerifyPorts {
  readonly crc32c: Digest["crc32c"];
  /** Resolves after other work of the event loop. */
  pause(): Promise<void>;
}

export interface Finding {
  /** One sentence that contains no key and no value. */
  readonly text: string;
  /** Whether the table could be read to its end, so that only the content of its rows is in doubt. */
  readonly isReadable: boolean;
  /** The damaged row, when it is the only one of its table. */
  readonly row?: { readonly table: number; readonly key: Uint8Array };
}

export interface VerifiedTables {
  /** By table number; of the rows as they were read. */
  readonly digests: readonly TableDigest[];
  /** What the rows could be compared with. */
  readonly stored: "current" | "outdated" | "none";
  readonly findings: readonly Finding[];
}

export const keyTable: number = tableNames.indexOf("key");
const metaTable = tableNames.indexOf("meta");

/** Work between two pauses, where a row counts 1 and so does each KiB: about 3 ms. */
const unitsPerSlice = 4000;

export async function verifyTables(database: StampedDatabase, ports: VerifyPorts): Promise<VerifiedTables> {
  const digests = tableNames.map(() => new TableDigest());
  const faults: (string | undefined)[] = [];
  for (const [table, digest] of digests.entries()) {
    faults[table] = await readTable(database, table, ports, (key, value) => {
      const keyChecksum = ports.crc32c(0, key);
      const checksum = ports.crc32c(keyChecksum, value) | 0;
      digest.add(keyChecksum, checksum);
      return table !== keyTable || isRevisionKey(key);
    });
  }
  const findings: Finding[] = [];
  const row = readDigests(database);
  if (row === "damaged") findings.push({ text: "the stored checksums are damaged", isReadable: true });
  const written = typeof row === "object" ? row : undefined;
  const isCurrent = written?.commitId === database.lastCommitId();
  for (const [table, found] of digests.entries()) {
    const fault = faults[table];
    const expected = written?.tables[table];
    if (fault !== undefined) findings.push({ text: `table "${tableNames[table]}" ${fault}`, isReadable: false });
    else if (written !== undefined && expected !== undefined && !found.equals(expected)) {
      if (!isCurrent && mayHaveChanged(table, digests, written)) continue;
      findings.push(await locate(database, table, { found, expected }, ports));
    }
  }
  return { digests, findings, stored: written === undefined ? "none" : isCurrent ? "current" : "outdated" };
}

/** A main revision, `_` and a sub revision, followed by `t` for a tombstone. */
function isRevisionKey(key: Uint8Array): boolean {
  const isTombstone = key.length === tombstoneKeySize && key[revisionKeySize] === "t".charCodeAt(0);
  return (isTombstone || key.length === revisionKeySize) && key[8] === "_".charCodeAt(0);
}

function readDigests(database: Database): ReturnType<typeof decodeDigests> | undefined {
  try {
    const bytes = database.get(checksumsTable, digestsKey);
    return bytes === undefined ? undefined : decodeDigests(bytes);
  } catch (error) {
    if (isStructureError(error)) return "damaged";
    throw error;
  }
}

/**
 * Whether a release without checksums can have changed a table. It adds records only together with the applied index in
 * `meta`, and never rewrites one.
 */
function mayHaveChanged(table: number, found: readonly TableDigest[], { tables }: StoredDigests): boolean {
  if (table !== keyTable || found[keyTable]?.rows !== tables[keyTable]?.rows) return true;
  const meta = tables[metaTable];
  return meta === undefined || found[metaTable]?.equals(meta) !== true;
}

async function locate(
  database: Database,
  table: number,
  { found, expected }: { readonly found: TableDigest; readonly expected: TableDigest },
  ports: VerifyPorts,
): Promise<Finding> {
  const suspects: Uint8Array[] = [];
  if (found.rows === expected.rows) {
    await readTable(database, table, ports, (key) => {
      if (found.differsByRow(expected, ports.crc32c(0, key))) suspects.push(key.slice());
      return suspects.length <= 1;
    });
  }
  const [key] = suspects;
  if (key === undefined || suspects.length > 1) {
    return { text: describeDifference(tableNames[table] ?? "", found, expected), isReadable: true };
  }
  return { text: `${describeRow(table, key)} does not match its checksum`, isReadable: true, row: { table, key } };
}

/** Visits all rows in slices. Returns why the table cannot be read to its end, which includes that `visit` refused a row. */
async function readTable(
  database: Database,
  table: number,
  { pause }: VerifyPorts,
  visit: DatabaseRowVisitor,
): Promise<string | undefined> {
  // A copy of the last key in a buffer that is used again.
  const last = new Uint8Array(database.keySizeMax);
  let lastSize = 0;
  let fault: string | undefined;
  for (let isEnd = false; !isEnd && fault === undefined;) {
    const from = lastSize === 0 ? emptyBytes : last.slice(0, lastSize);
    let units = 0;
    isEnd = true;
    try {
      database.scan(table, from, undefined, (key, value) => {
        const order = compareWithPrefix(key, last, lastSize);
        if (units++ === 0 && order === 0 && lastSize > 0) return true;
        if (order <= 0 || key.length > last.length) fault = "has a row that is out of order";
        else if (!visit(key, value)) fault = "has a row with an invalid key";
        if (fault !== undefined) return false;
        last.set(key);
        lastSize = key.length;
        units += value.length >>> 10;
        isEnd = units < unitsPerSlice;
        return isEnd;
      });
    } catch (error) {
      if (!isStructureError(error)) throw error;
      return `cannot be read (${error.message})`;
    }
    if (!isEnd) await pause();
  }
  return fault;
}

/** Compares `key` with the first `size` bytes of `other`. */
function compareWithPrefix(key: Uint8Array, other: Uint8Array, size: number): number {
  const common = Math.min(key.length, size);
  for (let i = 0; i < common; i++) if (key[i] !== other[i]) return (key[i] as number) - (other[i] as number);
  return key.length - size;
}
