/** Why a backup was not taken, or cannot be restored. */
export class BackupError extends Error {
  override readonly name = "BackupError";
}

/** A file is damaged, has gone, or is in a format that this version does not know. Other files may still serve. */
export class UnreadableFileError extends BackupError {}

/** A file cannot be decrypted with the keys at hand. */
export class EncryptedFileError extends UnreadableFileError {
  readonly hasIdentity: boolean;

  constructor(path: string, { hasIdentity }: { readonly hasIdentity: boolean }) {
    const why = hasIdentity
      ? " to another key than the identity file has, or is damaged"
      : ", and no identity file was given";
    super(`${path} is encrypted${why}`);
    this.hasIdentity = hasIdentity;
  }
}

export function isUnreadable(error: unknown): error is UnreadableFileError {
  return error instanceof UnreadableFileError;
}

/** The member continues none of the store's histories, and may not begin a new one. Trying again does not help. */
export class OtherHistoryError extends BackupError {}
