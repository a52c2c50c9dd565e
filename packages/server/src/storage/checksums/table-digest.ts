/**
 * A digest of all rows of a table that does not depend on their order, so that a commit can update it from the rows
 * that it changes. It consists of the number of rows and two sums modulo 2^32:
 *
 *     sum      = Σ checksum(row)                      checksum(row) = CRC-32C of the key followed by the value
 *     weighted = Σ checksum(row) · weight(row)        weight(row)   = CRC-32C of the key, made odd
 *
 * When the value of one row has changed, the difference of `weighted` is the difference of `sum` times that row's
 * weight, which identifies the row.
 *
 * Data format 2 keeps a digest in each reference to a block. In data format 1 the digests of all tables are stored as one row, which each commit replaces (big-endian):
 *
 *     u8   version, 1
 *     u64  id of the commit that wrote the row
 *     for each table of `tableNames`:  u64 rows, u32 sum, u32 weighted
 *     u32  CRC-32C of all of the above
 */

import { assert, crc32c } from "@etcd-ts/api";
import { readUint64, writeUint64 } from "@etcd-ts/store/rows";
import { type Database, type DatabaseIntegrity, type RowDigest, tableNames } from "../../database.js";

export class TableDigest {
  rows = 0;
  /** Both sums are held as signed 32-bit integers. */
  sum = 0;
  weighted = 0;

  add(keyChecksum: number, rowChecksum: number): void {
    this.rows++;
    this.sum = (this.sum + rowChecksum) | 0;
    this.weighted = (this.weighted + Math.imul(rowChecksum, keyChecksum | 1)) | 0;
  }

  remove(keyChecksum: number, rowChecksum: number): void {
    this.rows--;
    this.sum = (this.sum - rowChecksum) | 0;
    this.weighted = (this.weighted - Math.imul(rowChecksum, keyChecksum | 1)) | 0;
  }

  addAll(other: RowDigest): void {
    this.rows += other.rows;
    this.sum = (this.sum + other.sum) | 0;
    this.weighted = (this.weighted + other.weighted) | 0;
  }

  removeAll(other: RowDigest): void {
    this.addAll({ rows: -other.rows, sum: -other.sum, weighted: -other.weighted });
  }

  equals(other: RowDigest): boolean {
    return this.rows === other.rows && this.sum === other.sum && this.weighted === other.weighted;
  }

  /** Whether another value in the row with this key would account for the whole difference from `other`. */
  differsByRow(other: TableDigest, keyChecksum: number): boolean {
    if (this.rows !== other.rows || this.sum === other.sum) return false;
    return Math.imul(this.sum - other.sum, keyChecksum | 1) === ((this.weighted - other.weighted) | 0);
  }

  copy(): TableDigest {
    return Object.assign(new TableDigest(), this);
  }
}

export interface StoredDigests {
  readonly commitId: number;
  /** By table number. A table that was added after the row was written has none. */
  readonly tables: readonly TableDigest[];
}

/** The key of the row in the table `checksums`. */
export const digestsKey: Uint8Array = Uint8Array.from("tables", (letter) => letter.charCodeAt(0));

const version = 1;
const headerBytes = 9;
const tableBytes = 16;
const checksumBytes = 4;

export function encodeDigests({ commitId, tables }: StoredDigests): Uint8Array {
  const end = headerBytes + tables.length * tableBytes;
  const bytes = new Uint8Array(end + checksumBytes);
  const view = new DataView(bytes.buffer);
  bytes[0] = version;
  writeUint64(bytes, 1, commitId);
  for (const [table, { rows, sum, weighted }] of tables.entries()) {
    const at = headerBytes + table * tableBytes;
    writeUint64(bytes, at, rows);
    view.setInt32(at + 8, sum);
    view.setInt32(at + 12, weighted);
  }
  view.setUint32(end, crc32c(0, bytes, 0, end));
  return bytes;
}

/** "newer" for an intact row of a version that this release does not know. */
export function decodeDigests(bytes: Uint8Array): StoredDigests | "damaged" | "newer" {
  const end = bytes.length - checksumBytes;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (end < headerBytes || view.getUint32(end) !== crc32c(0, bytes, 0, end)) return "damaged";
  if (bytes[0] !== version) return "newer";
  const tables: TableDigest[] = [];
  for (let at = headerBytes; at + tableBytes <= end; at += tableBytes) {
    const digest = new TableDigest();
    digest.rows = readUint64(bytes, at);
    digest.sum = view.getInt32(at + 8);
    digest.weighted = view.getInt32(at + 12);
    tables.push(digest);
  }
  return { commitId: readUint64(bytes, 1), tables };
}

/** Says in words how the rows that were read differ from those that were written. */
export function describeDifference(table: string, found: RowDigest, written: RowDigest): string {
  return found.rows === written.rows
    ? `the rows of table "${table}" do not match their checksum`
    : `table "${table}" has ${found.rows} rows, but ${written.rows} were written`;
}

/** How the rows that a copy was given differ from those of its source, in any format; undefined when they do not. */
export function describeCopyDifference(source: DatabaseIntegrity, copy: Database): string | undefined {
  assert(copy.integrity !== undefined, "a checked database is copied to a checked one");
  const copied = copy.integrity.tableDigests();
  for (const [table, written] of source.tableDigests().entries()) {
    const found = new TableDigest();
    found.addAll(copied[table] as RowDigest);
    if (!found.equals(written)) return describeDifference(tableNames[table] ?? "", found, written);
  }
  return undefined;
}
