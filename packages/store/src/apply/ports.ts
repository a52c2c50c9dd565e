/**
 * What apply needs of the other parts of the replicated state, declared where it is used. All of them write only
 * through the backend, within the entry that is being applied.
 */

import type { InternalField, Reason } from "@etcd-ts/api";
import type { AlarmMember, PutRequest, RequestOp, TxnRequest } from "@etcd-ts/api/etcdserverpb";
import type { Backend } from "../backend.js";
import type { Budget, Task } from "../budget.js";
import type { LeaseAttachments } from "../mvcc/write-txn.js";

/** A part whose state lives in the backend. */
export interface Restorable {
  /** Loads everything from `backend`, at boot or after a snapshot has replaced the database. */
  restore(backend: Backend): void;
}

export type LeaseGrant =
  | { readonly kind: "granted"; readonly id: bigint; readonly ttl: number }
  | { readonly kind: "refused"; readonly reason: Reason };

/** The lessor. Keys are latin1 strings; times are monotonic milliseconds and touch only local expiry. */
export interface LeaseTable extends LeaseAttachments {
  /** Loads all leases from `backend` in slices, without keys. */
  restoreTask(backend: Backend, budget: Budget): Task<void>;
  exists(id: bigint): boolean;
  /** The first key of a lease that is at or above `from`. An unknown lease has none. */
  firstKey(id: bigint, from: string): string | undefined;
  /** The keys attached to a lease in byte order, copied in slices. */
  keysTask(id: bigint, budget: Budget): Task<readonly string[]>;
  /** `ttl` is the requested TTL in seconds. The result carries the granted one. */
  grant(id: bigint, ttl: number, nowMs: number): LeaseGrant;
  /** Removes a lease and its row; false when it is unknown. */
  remove(id: bigint): boolean;
  checkpoint(id: bigint, remainingTtl: number, options: { readonly persist: boolean; readonly nowMs: number }): void;
}

export interface AlarmTable extends Restorable {
  /** Whether any member has raised an alarm of this type. */
  has(type: number): boolean;
  /** The alarms of a type; of all types for 0. */
  get(type: number): readonly AlarmMember[];
  /** Raises an alarm and returns it; undefined for type 0. */
  activate(memberId: bigint, type: number): AlarmMember | undefined;
  /** Clears an alarm and returns it; undefined when it was not raised. */
  deactivate(memberId: bigint, type: number): AlarmMember | undefined;
}

export interface MembershipTable extends Restorable {
  /** `3.7.0`; undefined until it is decided. */
  clusterVersion(): string | undefined;
  setClusterVersion(version: string): void;
  /** False when the member is unknown or removed. */
  setAttributes(id: bigint, attributes: { readonly name: string; readonly clientUrls: readonly string[] }): boolean;
  setDowngrade(downgrade: { readonly enabled: boolean; readonly targetVersion: string }): void;
}

/** The user that proposed an entry, according to the entry's header. */
export interface Sender {
  /** Empty for an unauthenticated request. */
  readonly username: string;
  readonly authRevision: number;
}

/** An auth_* or authenticate entry: which one, and where its request lies. */
export interface AuthEntry {
  readonly field: InternalField;
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  /** Raft index of the entry. */
  readonly index: number;
  readonly sender: Sender;
}

/** What a request does with keys; a transaction is a tree of these. */
export type Operation = NonNullable<RequestOp["request"]>;
/** The options of a put that need more than the permission to write its key. */
export type PutAsked = Pick<PutRequest, "prevKv" | "lease">;
export type Access = "read" | "write";
/** Looks up the keys that are already attached to a put's lease. */
export type LeaseKeys = Pick<LeaseTable, "firstKey">;

export type AuthResult =
  { readonly kind: "done"; readonly response: Uint8Array } | { readonly kind: "refused"; readonly reason: Reason };

/** Authentication and authorisation, as far as apply needs them. The `refuse…` methods give the reason, if any. */
export interface AuthPort extends Restorable {
  /** Whether permissions are checked at all. While it is false, nothing is refused. */
  readonly isEnabled: boolean;
  /** Rises with each change of users, roles and permissions. */
  readonly revision: number;
  /** Why the sender may not do what requires the root role. The sender's auth revision does not matter. */
  refuseAdmin(sender: Sender): Reason | undefined;
  /** Why the sender may not do what any authenticated user may do. */
  refuseStranger(sender: Sender): Reason | undefined;
  /** Checks the permissions that an operation needs. Local reads and applied entries use the same rule. */
  refuse(sender: Sender, operation: Operation, leases: LeaseKeys): Reason | undefined;
  /** The same for a large transaction, in slices. */
  refuseTxnTask(sender: Sender, txn: TxnRequest, leases: LeaseKeys, budget: Budget): Task<Reason | undefined>;
  /** The same for a put, the most frequent operation. `key` is a latin1 string. */
  refusePut(sender: Sender, key: string, put: PutAsked, leases: LeaseKeys): Reason | undefined;
  /** Why `sender` may not read; `key` and `rangeEnd` of the request as latin1 strings. */
  refuseRange(sender: Sender, key: string, rangeEnd: string): Reason | undefined;
  /** Whether the sender may read, or write, all of a lease's keys. The cost does not grow with their number. */
  refuseLease(sender: Sender, access: Access, id: bigint, leases: LeaseKeys): Reason | undefined;
  /** The same for a list of keys, which may have come from another member. */
  refuseKeysTask(sender: Sender, access: Access, keys: readonly string[], budget: Budget): Task<Reason | undefined>;
  apply(entry: AuthEntry): AuthResult;
}
