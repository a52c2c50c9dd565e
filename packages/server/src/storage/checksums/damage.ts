/** The error for a database whose rows are not those that were written to it. */

import { withAdvice } from "../recovery-advice.js";

const recovery =
  'if the other members have a quorum, replace this member ("etcdctl member replace"); otherwise restore a backup ' +
  '("etcdutl snapshot restore"); see docs/operations/corruption.md';

export class DatabaseDamagedError extends Error {
  override readonly name = "DatabaseDamagedError";
  /** The damaged file. */
  readonly path: string;
  /** What is wrong, without the path and the advice. Contains no key and no value. */
  readonly finding: string;

  constructor(path: string, finding: string, options?: ErrorOptions) {
    super(withAdvice(`database file ${path} is damaged: ${finding}`, recovery), options);
    this.path = path;
    this.finding = finding;
  }
}

export function isDamage(error: unknown): error is DatabaseDamagedError {
  return error instanceof Error && error.name === "DatabaseDamagedError";
}
