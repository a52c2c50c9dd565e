/** What the cluster report says of a failed backup. It needs no sign-in, and a message may hold a location or a key id. */

/** The code of the system's error or of the store's, such as `ECONNREFUSED` or `AccessDenied`, if there is one. */
export function backupErrorCode(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { name, code = name, message, cause } = error as Error & { readonly code?: unknown };
  if (code !== "Error" && code !== "BackupError" && /^[A-Za-z_]{1,40}$/.test(String(code))) return String(code);
  return message.includes("no response within") ? "ETIMEDOUT" : backupErrorCode(cause);
}
