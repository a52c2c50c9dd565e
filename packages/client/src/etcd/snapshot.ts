/** A record of a value as it was, for a callback that may change it in place. */

import { hasOnlyPrivateState, jsonForm, type Path, tagOf } from "./json-value.js";

export interface Snapshot {
  /** The value itself, which may have changed since. */
  readonly value: unknown;
  /** A `collection` is a Map, a Set or the like, which a schema may give but JSON cannot hold. */
  readonly kind: "object" | "array" | "collection" | "leaf";
  /** What a leaf is compared by. A `Date` equals its text. */
  readonly form: unknown;
  /** It leaves out fields that are undefined. */
  readonly members: ReadonlyMap<string | number, Snapshot>;
  /** The fields that are undefined. */
  readonly unset: readonly string[];
}

const noMembers: Snapshot["members"] = new Map();

export function snapshotOf(value: unknown, parents: Set<unknown> = new Set()): Snapshot {
  const form = jsonForm(value);
  const tag = tagOf(form);
  const isIterable = typeof form === "object" && form !== null && Symbol.iterator in form;
  if ((tag !== "Object" && !isIterable) || hasOnlyPrivateState(form) || parents.has(form))
    return { value, kind: "leaf", form, members: noMembers, unset: [] };
  const entries: [string | number, unknown][] =
    tag === "Object"
      ? Object.entries(form as object).filter(([, field]) => jsonForm(field) !== undefined)
      : [...[...(form as Iterable<unknown>)].entries()];
  parents.add(form);
  const members = new Map(entries.map(([key, member]) => [key, snapshotOf(member, parents)]));
  parents.delete(form);
  const unset = tag === "Object" ? Object.keys(form as object).filter((key) => !members.has(key)) : [];
  return {
    value,
    unset,
    kind: tag === "Object" ? "object" : tag === "Array" ? "array" : "collection",
    form: tag,
    members,
  };
}

export function isSame(a: Snapshot | undefined, b: Snapshot | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  if ((a.form !== b.form && !Object.is(a.form, b.form)) || a.kind !== b.kind) return false;
  return a.members.size === b.members.size && [...a.members].every(([key, each]) => isSame(each, b.members.get(key)));
}

export function partAt(whole: Snapshot, path: Path): Snapshot | undefined {
  return path.reduce<Snapshot | undefined>((part, key) => part?.members.get(key), whole);
}

/** The names of all fields, in their order. */
export function orderOf({ members }: Snapshot): string {
  return [...members].map(([key, member]) => `${JSON.stringify(key)}{${orderOf(member)}}`).join();
}

/** A text that equal values share, so that they can be looked up. Unequal values may share it too. */
export function digestOf({ kind, form, members }: Snapshot): string {
  if (kind === "leaf") return typeof form === "object" ? tagOf(form) : String(form);
  return `{${[...members].map(([key, member]) => `${key}:${digestOf(member)}`).sort()}}`;
}
