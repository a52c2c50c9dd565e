/** A change in the preview of an import, a restore or a copy, and what it destroys. */

import type { MissingLeasePolicy, Planned } from "@etcd-ts/ctl/transfer";
import type { ByteText } from "../basics/bytes.js";
import type { KeyValue } from "../gateway/api.js";

export interface ListedChange {
  readonly key: ByteText;
  /** Undefined for a delete. */
  readonly value: ByteText | undefined;
  readonly current: KeyValue | undefined;
  /** The key's lease afterwards: "0" = none, "new" = one that is yet to be granted, undefined = the one that it has. */
  readonly leaseId?: string | undefined;
}

export function changeKind({ value, current }: ListedChange): "created" | "changed" | "deleted" {
  return value === undefined ? "deleted" : current === undefined ? "created" : "changed";
}

/** The lease from which the change detaches an existing key. */
export function lostLease({ current, leaseId }: ListedChange): string | undefined {
  return leaseId === undefined || current?.lease === "0" || current?.lease === leaseId ? undefined : current?.lease;
}

/** Groups that are listed separately, so that a large one hides no other. Those that destroy something come first. */
export function groupChanges(changes: readonly ListedChange[]): readonly (readonly ListedChange[])[] {
  const groupOf = (change: ListedChange): string => (lostLease(change) === undefined ? changeKind(change) : "detached");
  const order = ["detached", "deleted", "changed", "created"];
  const groups = order.map((name) => changes.filter((change) => groupOf(change) === name));
  // Among those, the smaller group is first, where it is seen without scrolling.
  return [...groups.slice(0, -1).sort((a, b) => a.length - b.length), ...groups.slice(-1)];
}

export function importedChange(entry: Planned, policy: MissingLeasePolicy): ListedChange {
  const leaseId = !entry.isLeaseMissing ? entry.lease?.id : policy === "grant" ? "new" : "0";
  return { ...entry, leaseId };
}

/** The key has a lease before or after the change, so an undo leaves it alone. */
export function hasLease({ current, leaseId = "0" }: ListedChange): boolean {
  return leaseId !== "0" || (current !== undefined && current.lease !== "0");
}
