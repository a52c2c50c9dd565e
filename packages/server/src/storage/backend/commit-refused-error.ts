import { DiskError } from "../../env.js";

/** A commit was not begun, because it might not fit on the disk. The database is as before, and takes the same batch again. */
export class CommitRefusedError extends DiskError {
  constructor(directory: string, cause?: unknown) {
    super("commit", directory, "ENOSPC", cause);
  }
}
