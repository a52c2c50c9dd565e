/**
 * The rows of one database, with damaged ones replaced where that can be proved right. Its own checksums are the only
 * authority: a row of another database counts only if it matches the stored checksum, and a run of rows only if it
 * matches the stored digest. So the others may cut their blocks differently, be ahead or behind, or be wrong.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import { tableNames } from "../database.js";
import type { Codec } from "../storage/blocks/block.js";
import { describeRow } from "../storage/checksums/damage.js";
import { TableDigest } from "../storage/checksums/table-digest.js";
import type { Report } from "./findings.js";
import {
  correctedValue,
  findRow,
  type Gap,
  rowChecksum,
  rowsIn,
  type StoredRow,
  type StoredRows,
} from "./stored-rows.js";

export interface NamedRows {
  /** Messages name the source by this data directory. */
  readonly name: string;
  readonly rows: StoredRows;
}

type Listing = () => Iterable<StoredRow>;

export class MendedRows {
  /** A row or a gap was met that nothing could mend. */
  hasLosses = false;
  readonly #own: NamedRows;
  readonly #others: readonly NamedRows[];
  readonly #crc32c: Codec["crc32c"];
  readonly #report: Report;
  /** Values are kept by table and key, so that a table can be read again without searching and reporting again. */
  readonly #values = new Map<string, Uint8Array | undefined>();
  readonly #listings = new Map<string, Listing | undefined>();

  constructor(own: NamedRows, others: readonly NamedRows[], crc32c: Codec["crc32c"], report: Report) {
    this.#own = own;
    this.#others = others;
    this.#crc32c = crc32c;
    this.#report = report;
  }

  *pieces(table: number): Generator<StoredRow | Gap> {
    for (const piece of this.#own.rows.pieces(table)) {
      if (piece.kind === "row") {
        yield this.#mend(table, piece);
        continue;
      }
      const id = `${table} ${latin1FromBytes(piece.lo)}`;
      if (!this.#listings.has(id)) this.#listings.set(id, this.#findListing(table, piece));
      const listing = this.#listings.get(id);
      this.hasLosses ||= listing === undefined;
      if (listing === undefined) yield piece;
      else for (const row of listing()) yield this.#mend(table, row);
    }
  }

  /** Returns the directory that has other bytes under this key, if there is one. It is used for rows without a checksum. */
  contradictedBy(table: number, { key, value }: StoredRow): string | undefined {
    const checksum = rowChecksum(this.#crc32c, key, value);
    return this.#others.find(({ rows }) => {
      const other = findRow(rows, table, key);
      return other !== undefined && (other.checksum ?? rowChecksum(this.#crc32c, key, other.value)) !== checksum;
    })?.name;
  }

  #mend(table: number, row: StoredRow): StoredRow {
    if (!row.isDamaged) return row;
    const id = `${table} ${latin1FromBytes(row.key)}`;
    if (!this.#values.has(id)) this.#values.set(id, this.#findValue(table, row));
    const value = this.#values.get(id);
    this.hasLosses ||= value === undefined;
    return value === undefined ? row : { ...row, value, isDamaged: false };
  }

  #findValue(table: number, row: StoredRow): Uint8Array | undefined {
    // Its own may have the value when the row comes from the listing of another.
    for (const { name, rows } of [...this.#others, this.#own]) {
      const value = findRow(rows, table, row.key)?.value;
      if (value === undefined || rowChecksum(this.#crc32c, row.key, value) !== row.checksum) continue;
      this.#report("recovered", `${describeRow(table, row.key)}, from ${name}`);
      return value.slice();
    }
    const value = correctedValue(this.#crc32c, row);
    if (value !== undefined) this.#report("recovered", `${describeRow(table, row.key)}, in which one bit had flipped`);
    return value;
  }

  #findListing(table: number, gap: Gap): Listing | undefined {
    const sources = [
      { name: this.#own.name, all: gap.remains },
      ...this.#others.map(({ name, rows }) => ({ name, all: () => rowsIn(rows, table, gap.lo, gap.hi) })),
    ];
    for (const { name, all } of sources) {
      // A member that is ahead has more rows at the end.
      const listing = (): Iterable<StoredRow> => this.#first(gap.digest.rows, all());
      const digest = new TableDigest();
      for (const { key, checksum } of listing()) digest.add(this.#crc32c(0, key), checksum as number);
      if (!digest.equals(gap.digest)) continue;
      this.#report("recovered", `${digest.rows} rows of table "${tableNames[table]}", from ${name}`);
      return listing;
    }
    return undefined;
  }

  /** Each with a checksum. */
  *#first(count: number, rows: Iterable<StoredRow>): Generator<StoredRow> {
    let left = count;
    for (const row of rows) {
      if (left-- === 0) return;
      yield { ...row, checksum: row.checksum ?? rowChecksum(this.#crc32c, row.key, row.value) };
    }
  }
}
