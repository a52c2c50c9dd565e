/** The two kinds of reads that a member serves. */

import type { Reason } from "@etcd-ts/api";
import type { AuthPort, Fetches, Refused, SlicedRead } from "@etcd-ts/store";
import type { ReadType } from "../metrics/read-times.js";
import type { Caller } from "./request-context.js";

/** A read of keys. */
export interface Read {
  /** May be served from what this member has applied, however old that is. */
  readonly isSerializable: boolean;
  /** The read keeps this many bytes in memory while it waits. */
  readonly keptBytes: number;
  /** Why the caller may not see what is read; asked only while authentication is on. */
  refusal(auth: AuthPort, caller: Caller): Reason | undefined;
  /** Describes the read for the log. */
  describe(): string;
}

/**
 * A read of a key or two, done at once when the state may be read. The most frequent request: it is one object, not a
 * closure for each of its parts.
 */
export interface ShortRead<Result> extends Read {
  /** Fetches the rows that `read` needs. */
  fetch?(fetches: Fetches): void;
  read(): Result | Refused;
  answer(result: Result): void;
  /** What `answer` has sent. */
  readonly responseBytes?: number;
}

/** A read that may take long; it is done in slices between other work. */
export interface LongRead<Result> extends Read {
  readonly type: ReadType;
  start(): SlicedRead<Result | Refused>;
  /** Whether it probably reads more than so many keys. */
  exceeds?(keys: number): boolean;
}

export function isRefused(result: unknown): result is Refused {
  return (result as { readonly kind?: string }).kind === "refused";
}
