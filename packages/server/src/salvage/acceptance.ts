/**
 * Decides which damage an operator may accept: that in the value of a key. Anything else would change which keys exist,
 * when they expire, who may use them, or who is a member.
 */

import { compareBytes, latin1FromBytes, messageBytes } from "@etcd-ts/api";
import { decodeKeyValue, encodeKeyValue, sizeKeyValue } from "@etcd-ts/api/mvccpb";
import { leaseRowKey } from "@etcd-ts/store";
import { isTombstoneKey } from "@etcd-ts/store/rows";
import { tableNames } from "../database.js";
import { describeRow } from "../storage/checksums/damage.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { KeySurvey } from "./key-survey.js";
import { MendedRows } from "./mended-rows.js";
import { type SalvageEnv, storedRowsOf } from "./source.js";
import { StateRows } from "./state-rows.js";
import { type StoredRow, type StoredRows, withFlipUndone } from "./stored-rows.js";

/** Why the damage of the database in `directory` cannot be accepted; undefined when nothing speaks against it. */
export function objectionToDamage(env: SalvageEnv, directory: string): string | undefined {
  const file = env.openRawFile(directory);
  try {
    const rows = storedRowsOf(file, env.codec)?.rows;
    return rows === undefined ? "the database cannot be read" : objectionTo(env, rows);
  } finally {
    file.close();
  }
}

function objectionTo({ codec: { crc32c } }: SalvageEnv, rows: StoredRows): string | undefined {
  const ignore = (): void => {};
  const state = new StateRows(new MendedRows({ name: "", rows }, [], crc32c, ignore), ignore);
  const keys = new KeySurvey(state.compaction, crc32c, ignore);
  const withUnknownLease: StoredRow[] = [];
  for (const [table, name] of tableNames.entries()) {
    for (const piece of rows.pieces(table)) {
      for (const row of piece.kind === "row" ? [piece] : piece.remains()) {
        const isSuspect = piece.kind === "gap" || row.isDamaged;
        if (name !== "key") {
          if (isSuspect) return `table "${name}" holds settings that must not change`;
          continue;
        }
        const wasExact = keys.isExact;
        const accepted = { ...row, isDamaged: false };
        keys.addRow(accepted);
        if (!isSuspect) continue;
        const lease = leaseIn(row);
        const changesKey =
          row.isDamaged && (isTombstoneKey(row.key) || differsBeyondValue(row, withFlipUndone(crc32c, row)?.bytes));
        if (lease === undefined || changesKey || (wasExact && !keys.isExact)) return beyondValue(row);
        if (lease !== 0n && !state.has("lease", latin1FromBytes(leaseRowKey(lease)))) withUnknownLease.push(accepted);
      }
    }
  }
  // An earlier value may have outlived its lease.
  const current = withUnknownLease.find((row) => keys.currentRecord(row) !== undefined);
  return current && beyondValue(current);
}

function beyondValue({ key }: StoredRow): string {
  return `${describeRow(keyTable, key)} is damaged in more than its value`;
}

/** Returns undefined when no member writes a record in this form, as with an unknown field in place of the lease. */
function leaseIn({ value }: StoredRow): bigint | undefined {
  try {
    const record = decodeKeyValue(value);
    const encoded = messageBytes({ size: sizeKeyValue, encode: encodeKeyValue }, record);
    return compareBytes(encoded, value) === 0 ? record.lease : undefined;
  } catch {
    return undefined;
  }
}

/** Whether key, revisions, version or lease differ from those that were written. */
function differsBeyondValue({ value }: StoredRow, written: Uint8Array | undefined): boolean {
  if (written === undefined) return false;
  try {
    const [found, expected] = [decodeKeyValue(value), decodeKeyValue(written)];
    const fields = ["createRevision", "modRevision", "version", "lease"] as const;
    return compareBytes(found.key, expected.key) !== 0 || fields.some((field) => found[field] !== expected[field]);
  } catch {
    return true;
  }
}
