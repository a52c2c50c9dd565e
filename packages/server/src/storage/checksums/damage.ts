/** The error for a database whose rows are not those that were written to it. */

import { damageAdvice } from "@etcd-ts/api";
import { readMain, readSub } from "@etcd-ts/store/rows";
import { type DatabaseDamage, tableNames } from "../../database.js";
import { withAdvice } from "../recovery-advice.js";

export class DatabaseDamagedError extends Error implements DatabaseDamage {
  override readonly name = "DatabaseDamagedError";
  /** The damaged file. */
  readonly path: string;
  /** What is wrong, without the path and the advice. Contains no key and no value. */
  readonly finding: string;

  constructor(path: string, finding: string, options?: ErrorOptions) {
    super(withAdvice(`database file ${path} is damaged: ${finding}`, damageAdvice.unknown.message), options);
    this.path = path;
    this.finding = finding;
  }
}

export function isDamage(error: unknown): error is DatabaseDamagedError {
  return error instanceof Error && error.name === "DatabaseDamagedError";
}

/** Names a row without showing what users have stored. */
export function describeRow(table: number, key: Uint8Array): string {
  return tableNames[table] === "key"
    ? `the row of revision ${readMain(key)}.${readSub(key)}`
    : `a row of table "${tableNames[table]}"`;
}

/**
 * LMDB's errors for a page that is not what the tree says, and ours for a file that has lost pages. Any other error says
 * nothing about the rows.
 */
export function isStructureError(error: unknown): error is Error {
  return (
    error instanceof Error && /MDB_(CORRUPTED|PAGE_NOTFOUND|CURSOR_FULL|BAD_TXN)|was truncated/.test(error.message)
  );
}
