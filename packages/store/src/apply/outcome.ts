/** The result of applying an entry. `revision` is the store's revision after the entry, for the response header. */

import type { AlarmMember } from "@etcd-ts/api/etcdserverpb";
import type { Completion } from "../mvcc/compactor.js";
import type { RangeResult } from "../mvcc/range.js";
import type { DeleteResult } from "../mvcc/write-txn.js";
import type { PutResult, Refused, TxnResult } from "../txn/outcome.js";

/** The no-op of a new leader's term. */
export interface EmptyOutcome {
  readonly kind: "empty";
}

/** Nothing was done: the entry was applied before, or it only reads and no caller waits for it. */
export interface SkippedOutcome {
  readonly kind: "skipped";
}

/** A request that apply refused. Only a refused compaction has a `completion`. */
export interface RefusedOutcome extends Refused {
  readonly revision: number;
  /** The completion of the compactions accepted earlier, which a physical request awaits before it responds. */
  readonly completion: Completion | undefined;
}

export interface CompactionOutcome {
  readonly kind: "compaction";
  readonly revision: number;
  readonly physical: boolean;
  /** The physical work; a physical request waits for it and then for a commit. */
  readonly completion: Completion;
}

export interface LeaseGrantOutcome {
  readonly kind: "leaseGrant";
  readonly revision: number;
  readonly id: bigint;
  /** In seconds, after being raised to the minimum TTL. */
  readonly ttl: number;
}

/** An entry without further result: a lease revocation, lease checkpoints, member attributes or a version change. */
export interface DoneOutcome {
  readonly kind:
    | "leaseRevoke"
    | "leaseCheckpoint"
    | "clusterVersionSet"
    | "clusterMemberAttrSet"
    | "downgradeInfoSet"
    | "downgradeVersionTest";
  readonly revision: number;
}

export interface AlarmOutcome {
  readonly kind: "alarm";
  readonly revision: number;
  readonly alarms: readonly AlarmMember[];
}

/** The result of an auth entry. `response` is the encoded response message without its header. */
export interface AuthOutcome {
  readonly kind: "auth";
  readonly revision: number;
  readonly response: Uint8Array;
}

export type Outcome =
  | EmptyOutcome
  | SkippedOutcome
  | RefusedOutcome
  | RangeResult
  | PutResult
  | DeleteResult
  | TxnResult
  | CompactionOutcome
  | LeaseGrantOutcome
  | DoneOutcome
  | AlarmOutcome
  | AuthOutcome;
