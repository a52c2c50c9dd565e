import { repairFirst } from "@etcd-ts/api";
import { replaceOrRestore, withAdvice } from "../recovery-advice.js";

/** The file of a database is missing or damaged, and was not opened. */
export class DatabaseFileError extends Error {
  override readonly name = "DatabaseFileError";
  readonly path: string;
  /** What is wrong, without the advice. */
  readonly finding: string;

  /** `state` completes the sentence "database file PATH ...". */
  constructor(path: string, state: string) {
    const finding = `database file ${path} ${state}`;
    super(withAdvice(finding, `${repairFirst} ${replaceOrRestore}`));
    this.path = path;
    this.finding = finding;
  }
}
