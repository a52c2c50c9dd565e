/**
 * The rows of one database, with damaged ones replaced where that can be proved right. Its own checksums are the only
 * authority: a row of another database counts only if it matches the stored checksum, and a run of rows only if it
 * matches the stored digest. So the others may cut their blocks differently, be ahead or behind, or be wrong.
 * A checksum proves nothing about a value that holds its own CRC, so such a row of an unreliable source is ambiguous.
 */

import { equalBytes, latin1FromBytes } from "@etcd-ts/api";
import { decodeRecord } from "@etcd-ts/store/internal";
import { tableNames } from "../database.js";
import type { Codec } from "../storage/blocks/block.js";
import { describeRow } from "../storage/checksums/damage.js";
import { TableDigest } from "../storage/checksums/table-digest.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { embedsCrc } from "./embedded-crc.js";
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
  /** Its intact rows may differ from those that the cluster wrote. */
  readonly isUnreliable?: boolean;
}

type Listing = () => Iterable<StoredRow>;

export class MendedRows {
  /** A row or a gap was met that nothing could mend with certainty. */
  hasLosses = false;
  readonly #own: NamedRows;
  readonly #others: readonly NamedRows[];
  readonly #crc32c: Codec["crc32c"];
  readonly #report: Report;
  /** Rows are kept by table and key, so that a table can be read again without searching and reporting again. */
  readonly #rows = new Map<string, StoredRow>();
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
      return other !== undefined && (other.isDamaged ? other.checksum !== checksum : !equalBytes(other.value, value));
    })?.name;
  }

  #mend(table: number, row: StoredRow): StoredRow {
    let mended = row;
    if (row.isDamaged) {
      const id = `${table} ${latin1FromBytes(row.key)}`;
      mended = this.#rows.get(id) ?? this.#findReplacement(table, row);
      this.#rows.set(id, mended);
    }
    this.hasLosses ||= mended.isDamaged || mended.isAmbiguous === true;
    return mended;
  }

  /** Returns the damaged row if there is none. */
  #findReplacement(table: number, row: StoredRow): StoredRow {
    let ambiguous: StoredRow | undefined;
    // Its own may have the value when the row comes from the listing of another.
    for (const source of [...this.#others, this.#own]) {
      const found = findRow(source.rows, table, row.key);
      if (found === undefined || rowChecksum(this.#crc32c, row.key, found.value) !== row.checksum) continue;
      const mended = {
        ...row,
        value: found.value.slice(),
        isDamaged: false,
        // Only a reliable source can settle a doubt that another has raised.
        isAmbiguous: isAmbiguous(source, table, found) || (ambiguous !== undefined && source.isUnreliable === true),
      };
      if (mended.isAmbiguous) {
        ambiguous ??= mended;
        continue;
      }
      this.#report("recovered", `${describeRow(table, row.key)}, from ${source.name}`);
      return mended;
    }
    const value = correctedValue(this.#crc32c, row);
    if (value === undefined) return ambiguous ?? row;
    this.#report("recovered", `${describeRow(table, row.key)}, in which one bit had flipped`);
    return { ...row, value, isDamaged: false };
  }

  #findListing(table: number, gap: Gap): Listing | undefined {
    const sources = [
      { source: { ...this.#own, isUnreliable: false }, all: gap.remains },
      ...this.#others.map((source) => ({ source, all: () => rowsIn(source.rows, table, gap.lo, gap.hi) })),
    ];
    let ambiguous: Listing | undefined;
    for (const { source, all } of sources) {
      // A member that is ahead has more rows at the end.
      const listing = (): Iterable<StoredRow> => this.#first(gap.digest.rows, all());
      const digest = new TableDigest();
      for (const { key, checksum } of listing()) digest.add(this.#crc32c(0, key), checksum as number);
      if (!digest.equals(gap.digest)) continue;
      const doubts = Array.from(listing(), (row) => isAmbiguous(source, table, row));
      if (!doubts.includes(true)) {
        this.#report("recovered", `${digest.rows} rows of table "${tableNames[table]}", from ${source.name}`);
        return listing;
      }
      ambiguous ??= function* (): Generator<StoredRow> {
        let at = 0;
        for (const row of listing()) yield { ...row, isAmbiguous: doubts[at++] === true };
      };
    }
    return ambiguous;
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

function isAmbiguous({ isUnreliable }: NamedRows, table: number, row: StoredRow): boolean {
  if (isUnreliable !== true || table !== keyTable) return row.isAmbiguous === true;
  try {
    const { key, value } = decodeRecord(row.value);
    return embedsCrc(key) || embedsCrc(value);
  } catch {
    // The survey reports a row that is no record.
    return false;
  }
}
