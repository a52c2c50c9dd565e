/** Why a log is refused. `path` is the file or directory, `offset` the byte in it where reading stopped, if any. */
export class WalError extends Error {
  override readonly name = "WalError";
  readonly code: WalErrorCode;
  readonly path: string;
  readonly offset: number | undefined;

  constructor(code: WalErrorCode, reason: string, path: string, offset?: number) {
    super(`wal: ${reason} (${path}${offset === undefined ? "" : `, offset ${offset}`})`);
    this.code = code;
    this.path = path;
    this.offset = offset;
  }
}

/**
 * - `corrupt`: bytes that no crash leaves behind. Never repaired here: the log held more than can be read.
 * - `incomplete`: the log ends before what the backend already holds, or a segment is missing.
 * - `snapshotNotFound`, `snapshotMismatch`: the log has no snapshot record at the index it was to be opened at, or
 *   another term.
 * - `locked`: another process has the log open.
 * - `removed`: a segment was deleted, moved or replaced while the log was open.
 * - `truncated`: a segment became shorter while the log was open.
 * - `exists`: a log is already there, or files of another program.
 * - `missing`: the directory for a new log is behind a symbolic link that leads nowhere.
 */
export type WalErrorCode =
  | "corrupt"
  | "incomplete"
  | "snapshotNotFound"
  | "snapshotMismatch"
  | "locked"
  | "removed"
  | "truncated"
  | "exists"
  | "missing";
