/**
 * The stored rows of data format 1, which has one digest for each table, or none. A digest identifies a single damaged
 * value. With any other damage the whole table is a gap.
 */

import { compareBytes, emptyBytes } from "@etcd-ts/api";
import { tableNames } from "../database.js";
import type { RawFile } from "../storage/backend/raw-file.js";
import type { Codec } from "../storage/blocks/block.js";
import { decodeDigests, digestsKey, type StoredDigests, TableDigest } from "../storage/checksums/table-digest.js";
import { type Gap, rowChecksum, type StoredRow, type StoredRows, withBitCorrected } from "./stored-rows.js";

type Verdict =
  | { readonly kind: "intact" | "unverified" }
  | { readonly kind: "oneRow"; readonly key: Uint8Array; readonly checksum: number }
  | { readonly kind: "gap"; readonly digest: TableDigest };

export class TableRows implements StoredRows {
  readonly #file: RawFile;
  readonly #crc32c: Codec["crc32c"];
  readonly #digests: StoredDigests | undefined;
  readonly #verdicts: Verdict[] = [];

  constructor(file: RawFile, crc32c: Codec["crc32c"]) {
    this.#file = file;
    this.#crc32c = crc32c;
    const stored = file.get("checksums", digestsKey) ?? emptyBytes;
    const isValid = (bytes: Uint8Array): boolean => typeof decodeDigests(bytes) === "object";
    const digests = decodeDigests(
      isValid(stored) ? stored : (withBitCorrected(stored, stored.length, isValid) ?? stored),
    );
    this.#digests = typeof digests === "object" ? digests : undefined;
  }

  *pieces(table: number, lo: Uint8Array = emptyBytes, hi?: Uint8Array): Generator<StoredRow | Gap> {
    this.#verdicts[table] ??= this.#judge(table);
    const verdict = this.#verdicts[table];
    const rows = (): Iterable<StoredRow> => this.#rows(table, verdict, lo, hi);
    if (verdict.kind === "gap")
      yield { kind: "gap", lo: emptyBytes, hi: undefined, digest: verdict.digest, remains: rows };
    else yield* rows();
  }

  *#rows(table: number, verdict: Verdict, lo: Uint8Array, hi: Uint8Array | undefined): Generator<StoredRow> {
    const isVerified = verdict.kind === "intact" || verdict.kind === "oneRow";
    for (const [key, value] of this.#file.rows(tableNames[table] ?? "", lo)) {
      if (hi !== undefined && compareBytes(key, hi) >= 0) return;
      if (verdict.kind === "oneRow" && compareBytes(key, verdict.key) === 0) {
        yield { kind: "row", key, value, checksum: verdict.checksum, isDamaged: true };
      } else {
        const checksum = isVerified ? rowChecksum(this.#crc32c, key, value) : undefined;
        yield { kind: "row", key, value, checksum, isDamaged: false };
      }
    }
  }

  #judge(table: number): Verdict {
    const written = this.#digests?.tables[table];
    const crc32c = this.#crc32c;
    const name = tableNames[table] ?? "";
    const found = new TableDigest();
    for (const [key, value] of this.#file.rows(name, emptyBytes)) {
      found.add(crc32c(0, key), rowChecksum(crc32c, key, value));
    }
    // Without a digest, only the number of rows shows that pages are lost. Early releases had no table `owner`.
    const count = this.#file.rowCount(name) ?? (name === "owner" ? 0 : undefined);
    const counted = Object.assign(new TableDigest(), { rows: count ?? 1 });
    const unverified: Verdict = count === found.rows ? { kind: "unverified" } : { kind: "gap", digest: counted };
    if (written === undefined) return unverified;
    if (found.equals(written)) return { kind: "intact" };
    // A release without checksums has written since. It rewrites any row but a record.
    const isOutdated = this.#digests?.commitId !== this.#file.lastCommitId;
    if (isOutdated && name !== "key") return unverified;
    const suspects: Verdict[] = [];
    for (const [key, value] of this.#file.rows(name, emptyBytes)) {
      if (!found.differsByRow(written, crc32c(0, key))) continue;
      const checksum = (rowChecksum(crc32c, key, value) - found.sum + written.sum) | 0;
      if (suspects.push({ kind: "oneRow", key, checksum }) > 1) break;
    }
    if (suspects.length === 1) return suspects[0] as Verdict;
    return isOutdated ? unverified : { kind: "gap", digest: written };
  }
}
