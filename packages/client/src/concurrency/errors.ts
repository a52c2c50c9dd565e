/** What locks, elections and transactions refuse with. The texts are those of etcd's client. */

import { brand } from "@etcd-ts/api";
import { toText } from "../keys.js";

/** The `reason` of a `ConcurrencyError`. */
export type ConcurrencyReason =
  | "locked"
  | "sessionExpired"
  | "lockReleased"
  | "electionNotLeader"
  | "electionNoLeader"
  | "stmConflict"
  | "updateConflict"
  | "ownershipLost"
  | "foreignKey";

/** Source: etcd client/v3/concurrency/mutex.go, election.go; the last four are our own. */
const texts: Readonly<Record<ConcurrencyReason, string>> = {
  locked: "mutex: Locked by another session",
  sessionExpired: "mutex: session is expired",
  lockReleased: "mutex: lock has already been released",
  electionNotLeader: "election: not leader",
  electionNoLeader: "election: no leader",
  stmConflict: "stm: too many conflicts",
  updateConflict: "update: too many conflicts",
  ownershipLost: "the key of the lock or leadership was deleted, or is no longer first",
  foreignKey: "a key without a lease blocks the queue",
};

/** What locks, elections and transactions reject with besides `EtcdError`. */
export class ConcurrencyError extends Error {
  static {
    brand(ConcurrencyError, "ConcurrencyError");
  }

  override readonly name = "ConcurrencyError";
  readonly reason: ConcurrencyReason;

  constructor(reason: ConcurrencyReason, detail?: string) {
    super(detail === undefined ? texts[reason] : `${texts[reason]}: ${detail}`);
    this.reason = reason;
  }
}

/** Creates the error for a key that would hold a lock for ever, because no lease deletes it. */
export function foreignKeyError(prefix: Uint8Array, key: Uint8Array): ConcurrencyError {
  const [where, what] = [prefix, key].map((bytes) => JSON.stringify(toText(bytes)));
  const advice = "delete the key, or give the lock or election a name under which no data is stored";
  return new ConcurrencyError("foreignKey", `${what} lies under ${where}; ${advice}`);
}

/** Returns true for errors of any copy of this package. */
export function isConcurrencyError(error: unknown): error is ConcurrencyError {
  return error instanceof Error && error.name === "ConcurrencyError";
}
