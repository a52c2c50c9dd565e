/** Why a backup was not taken, or cannot be restored. */
export class BackupError extends Error {
  override readonly name = "BackupError";
}

/** A file is damaged, has gone, or is in a format that this version does not know. Other files may still serve. */
export class UnreadableFileError extends BackupError {}

export function isUnreadable(error: unknown): error is UnreadableFileError {
  return error instanceof UnreadableFileError;
}
