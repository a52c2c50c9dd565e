import type { ImportFormat } from "../transfer/import-formats.js";
import type { MissingLeasePolicy } from "../transfer/import-keys.js";

/** The command line of `etcdctl import`. */
export interface ImportOptions {
  /** "-" is standard input. */
  readonly path: string;
  /** Undefined: by the file's name and content. */
  readonly format: ImportFormat | undefined;
  readonly prefix: string;
  readonly separator: string;
  readonly policy: MissingLeasePolicy;
  readonly applies: boolean;
  readonly deletes: boolean;
  readonly hidesValues: boolean;
  readonly setsExitCode: boolean;
}
