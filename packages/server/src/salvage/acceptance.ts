/** Which damage an operator may accept: that in a value. Anything else would change which keys exist, or who may use them. */

import { compareBytes } from "@etcd-ts/api";
import { RecordHead } from "@etcd-ts/store/internal";
import { tableNames } from "../storage/backend/database.js";
import { isTombstoneKey } from "../storage/backend/revision-key.js";
import { describeRow } from "../storage/checksums/damage.js";
import { KeySurvey } from "./key-survey.js";
import { MendedRows } from "./mended-rows.js";
import { type SalvageEnv, storedRowsOf } from "./source.js";
import { StateRows } from "./state-rows.js";
import { correctedValue, type StoredRow, type StoredRows } from "./stored-rows.js";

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
  const { compaction } = new StateRows(new MendedRows({ name: "", rows }, [], crc32c, ignore), ignore);
  const keys = new KeySurvey(compaction, crc32c, ignore);
  for (const name of ["auth", "meta", "key"] as const) {
    const table = tableNames.indexOf(name);
    for (const piece of rows.pieces(table)) {
      for (const row of piece.kind === "row" ? [piece] : piece.remains()) {
        const isSuspect = piece.kind === "gap" || row.isDamaged;
        if (name !== "key") {
          if (isSuspect) return `table "${name}" holds settings that must not change`;
          continue;
        }
        const wasExact = keys.isExact;
        keys.addRow({ ...row, isDamaged: false });
        const changesKey = row.isDamaged && (isTombstoneKey(row.key) || hasOtherHead(row, correctedValue(crc32c, row)));
        if (changesKey || (isSuspect && wasExact && !keys.isExact)) {
          return `${describeRow(table, row.key)} is damaged in more than its value`;
        }
      }
    }
  }
  return undefined;
}

/** Whether key, revisions or version differ from those that were written. */
function hasOtherHead({ value }: StoredRow, written: Uint8Array | undefined): boolean {
  if (written === undefined) return false;
  const [found, expected] = [value, written].map((record) => {
    const head = new RecordHead();
    head.read(record);
    return { ...head, key: record.subarray(head.keyStart, head.keyEnd) };
  });
  if (found === undefined || expected === undefined) return false;
  const fields = ["createRevision", "modRevision", "version"] as const;
  return compareBytes(found.key, expected.key) !== 0 || fields.some((field) => found[field] !== expected[field]);
}
