/**
 * The rows of one database, with damaged ones replaced. A replacement must match the stored checksum, and a run of rows the
 * stored digest. So the other sources may cut their blocks differently, be ahead or behind, or be wrong.
 *
 * A match alone proves nothing, since all values of one size that hold their own CRC have the same checksum. A replacement
 * is certain only if its source is reliable, or if it differs from the damaged row in one byte at most.
 */

import { compareBytes, equalBytes, latin1FromBytes } from "@etcd-ts/api";
import { tableNames } from "../database.js";
import type { Codec } from "../storage/blocks/block.js";
import { describeRow } from "../storage/checksums/damage.js";
import { TableDigest } from "../storage/checksums/table-digest.js";
import type { Report } from "./findings.js";
import {
  correctedValue,
  differingBytes,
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
  /** Its rows may differ from those that the cluster wrote: it was outvoted, or comes from a part of a log. */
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
    this.hasLosses ||= mended.isDamaged || mended.isUncertain === true;
    return mended;
  }

  /** Returns the damaged row if there is none. */
  #findReplacement(table: number, row: StoredRow): StoredRow {
    let uncertain: StoredRow | undefined;
    // Its own may have the value when the row comes from the listing of another.
    for (const source of [...this.#others, this.#own]) {
      const found = findRow(source.rows, table, row.key);
      if (found === undefined || rowChecksum(this.#crc32c, row.key, found.value) !== row.checksum) continue;
      // To come within a byte of a wrong value, the damage would have had to produce three bytes of that value's CRC.
      const isClose = row.isUncertain !== true && differingBytes(found.value, row.value) <= 1;
      const isUncertain = source.isUnreliable === true && !isClose;
      const mended = { ...row, value: found.value.slice(), isDamaged: false, isUncertain };
      if (isUncertain) {
        uncertain ??= mended;
        continue;
      }
      this.#report("recovered", `${describeRow(table, row.key)}, from ${source.name}`);
      return mended;
    }
    const value = correctedValue(this.#crc32c, row);
    if (value === undefined) return uncertain ?? row;
    if (row.isUncertain !== true)
      this.#report("recovered", `${describeRow(table, row.key)}, in which one bit had flipped`);
    return { ...row, value, isDamaged: false };
  }

  #findListing(table: number, gap: Gap): Listing | undefined {
    const sources = [
      { name: this.#own.name, isUnreliable: false, all: gap.remains },
      ...this.#others.map((source) => ({ ...source, all: () => rowsIn(source.rows, table, gap.lo, gap.hi) })),
    ];
    let unreliable: Listing | undefined;
    for (const { name, isUnreliable, all } of sources) {
      // A member that is ahead has more rows at the end.
      const listing = (): Iterable<StoredRow> => this.#first(gap.digest.rows, all());
      const digest = new TableDigest();
      for (const { key, checksum } of listing()) digest.add(this.#crc32c(0, key), checksum as number);
      if (!digest.equals(gap.digest)) continue;
      if (isUnreliable !== true) {
        this.#report("recovered", `${digest.rows} rows of table "${tableNames[table]}", from ${name}`);
        return listing;
      }
      unreliable ??= listing;
    }
    if (unreliable === undefined) return undefined;
    const reliable = sources.filter(({ isUnreliable }) => isUnreliable !== true).map(({ all }) => all);
    return () => this.#confirmed(unreliable, reliable);
  }

  /** Takes each row from a reliable listing that has it, and marks the others as uncertain. */
  *#confirmed(unreliable: Listing, reliable: readonly Listing[]): Generator<StoredRow> {
    const cursors = reliable.map((listing) => listing()[Symbol.iterator]()).map((rest) => ({ rest, at: rest.next() }));
    for (const row of unreliable()) {
      let value: Uint8Array | undefined;
      for (const cursor of cursors) {
        while (!cursor.at.done && compareBytes(cursor.at.value.key, row.key) < 0) cursor.at = cursor.rest.next();
        const other = cursor.at.done ? undefined : cursor.at.value;
        if (other === undefined || !equalBytes(other.key, row.key)) continue;
        if (rowChecksum(this.#crc32c, row.key, other.value) === row.checksum) value ??= other.value;
      }
      yield value === undefined ? { ...row, isUncertain: true } : { ...row, value, isDamaged: false };
    }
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
