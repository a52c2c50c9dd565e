/** The work of rows as calls, whichever interface makes them. A count is that of the small input. */

import type { Member } from "../../harness/member.js";
import { type DataName, datasets } from "./data.js";
import { callers, type Trial } from "./row.js";
import type { Call, Role } from "./site.js";

/** Work that is described by calls. Those `before` and `after` it go straight to the member, and are not measured. */
export interface Work {
  readonly role: Role;
  readonly before?: readonly Call[];
  readonly call: Call;
  readonly after?: readonly Call[];
}

export type Plan = (trial: Trial) => Work;

/** A call about all stored records. */
export function reading(data: DataName, op: string, more: Partial<Call> = {}): Plan {
  return ({ scale }) => ({ role: data, call: { op, data, count: datasets[data].count * scale, ...more } });
}

/** Many small calls that read stored records. */
export function calling(data: DataName, op: string, calls: number, more: Partial<Call> = {}): Plan {
  return (trial) => reading(data, op, { calls: calls * trial.scale, callers, ...more })(trial);
}

/** A call that writes new records, which are then read back. */
export function writing(data: DataName, op: string, count: number, more: Partial<Call> = {}): Plan {
  return ({ scale, prefix }) => {
    const records = { data, prefix, count: count * scale };
    return { role: "scratch", call: { op, ...records, callers, ...more }, after: [{ op: "range", ...records }] };
  };
}

/** A call about records that were written for it. */
export function changing(data: DataName, op: string, count: number, more: Partial<Call> = {}): Plan {
  return ({ scale, prefix }) => {
    const records = { data, prefix, count: count * scale, callers };
    const before = [{ op: "fill", ...records, batch: datasets[data].batch }];
    return { role: "scratch", before, call: { op, ...records, ...more } };
  };
}

/** A call about one lease with `count` keys. */
export function onLeasedKeys(op: string, count: number, more: Partial<Call> = {}): Plan {
  return ({ scale, prefix, lease }) => {
    const fill = { op: "fill", data: "values", prefix, count: count * scale, batch: 100, lease, callers } as const;
    const before = [{ op: "grant", lease, count: 1 }, fill];
    return { role: "scratch", before, call: { op, lease, count: count * scale, ...more } };
  };
}

/** A call about `count` leases. It is made `callsEach` times for each of them. */
export function onLeases(op: string, count: number, callsEach: number, more: Partial<Call> = {}): Plan {
  return ({ scale, lease }) => {
    const leases = { lease, count: count * scale, callers };
    const call = { op, ...leases, calls: callsEach * leases.count, ...more };
    return { role: "scratch", before: [{ op: "grant", ...leases }], call };
  };
}

/** Calls under a new name, such as that of a lock. */
export function repeating(op: string, calls: number, more: Partial<Call> = {}): Plan {
  return ({ scale, prefix }) => ({ role: "scratch", call: { op, prefix, calls: calls * scale, ...more } });
}

/** A call about `count` things that it makes itself. */
export function counting(op: string, count: number, more: Partial<Call> = {}): Plan {
  return ({ scale, prefix }) => ({ role: "scratch", call: { op, prefix, count: count * scale, ...more } });
}

/** An entry for Pods, and one for JSON values. */
export function forBoth<T>(entry: (data: DataName, name: string) => T): T[] {
  return (["pods", "values"] as const).map((data) => entry(data, datasets[data].name));
}

/** Makes the calls before and after `measure`, which gets the member and the call that counts. */
export async function perform<T>(
  trial: Trial,
  plan: Plan,
  measure: (member: Member, work: Work) => Promise<T>,
): Promise<T> {
  const work = plan(trial);
  const member = await trial.site.member(work.role, trial.scale);
  for (const call of work.before ?? []) await trial.site.call(member, call);
  const measured = await measure(member, work);
  for (const call of work.after ?? []) await trial.site.call(member, call);
  return measured;
}

export function writes({ role }: Work): boolean {
  return role === "scratch" || role === "secured";
}
