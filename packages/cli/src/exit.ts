/** How etcd's tools end. Source: etcd pkg/cobrautl/error.go. */

export const ExitCode = {
  success: 0,
  error: 1,
  badConnection: 2,
  invalidInput: 3,
  badFeature: 4,
  interrupted: 5,
  io: 6,
  badArguments: 128,
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];

/** Ends the program: `Error: <message>` on standard error, and the code. An empty message prints nothing. */
export class ExitError extends Error {
  override readonly name = "ExitError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function badArguments(message: string): ExitError {
  return new ExitError(ExitCode.badArguments, message);
}

export function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

const fileErrors: Readonly<Record<string, string>> = {
  EACCES: "permission denied",
  EISDIR: "is a directory",
  ENOENT: "no such file or directory",
  ENOTDIR: "not a directory",
};

/** Why a file could not be opened, in Go's words. */
export function fileErrorText(error: unknown, path: string): string {
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  const known = fileErrors[code];
  return known === undefined ? textOf(error) : `open ${path}: ${known}`;
}
