/** One thing that an operator relies on: what is seen with our member and with Go's. */

import type { Kind } from "./program.js";

export interface Row {
  readonly name: string;
  /** What is seen, in a few words. */
  observe(kind: Kind): Promise<string>;
  /** What has to be seen; of Go's too, unless `go` says otherwise. */
  readonly expected: string;
  /** What Go's member does instead: docs/reference/differences.md, or the row's issue, says why ours does not. */
  readonly go?: string;
  /** Go's member has no part in it. */
  readonly isOurs?: boolean;
  /** Whether a short run has it: takes a second or two. */
  readonly isSample?: boolean;
}
