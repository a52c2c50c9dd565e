/** A record of a value as it was, for a callback that may change it in place. */

import { hasOnlyPrivateState, jsonForm, type Path, tagOf } from "./json-value.js";

/** A leaf that JSON holds as it is. */
type Primitive = string | number | boolean | null;

export type Part = Snapshot | Primitive;

const none: readonly never[] = [];
const noMembers: ReadonlyMap<never, never> = new Map<never, never>();

/** Most of a long value is only compared, so a primitive gets a snapshot of its own only when `members` is read. */
export class Snapshot {
  /** The value itself, which may have changed since. */
  readonly value: unknown;
  /** A `collection` is a Map, a Set or the like, which a schema may give but JSON cannot hold. */
  readonly kind: "object" | "array" | "collection" | "leaf";
  /** What a leaf is compared by. A `Date` equals its text. */
  readonly form: unknown;
  /** The names of an object's fields, without those that are undefined. */
  readonly names: readonly string[] = none;
  /** The values of those fields, or the items. */
  readonly parts: readonly Part[] = none;
  /** The fields that are undefined. */
  readonly unset: readonly string[] = none;
  #members: ReadonlyMap<string | number, Snapshot> | undefined;

  constructor(value: unknown, form: unknown, parents: Set<unknown> | undefined) {
    this.value = value;
    const tag = typeof form === "object" && form !== null && parents?.has(form) === false ? tagOf(form) : undefined;
    const names = tag === "Object" ? Object.keys(form as object) : none;
    const isObject = tag === "Object" && (names.length > 0 || !hasOnlyPrivateState(form));
    const isIterable = tag !== undefined && tag !== "Object" && Symbol.iterator in (form as object);
    this.kind = isObject ? "object" : !isIterable ? "leaf" : tag === "Array" ? "array" : "collection";
    this.form = this.kind === "leaf" ? form : tag;
    if (this.kind === "leaf") return;
    parents?.add(form);
    const members: unknown[] = isObject ? Object.values(form as object) : [...(form as Iterable<unknown>)];
    let hasUnset = false;
    for (let at = 0; at < members.length; at++) {
      const member = members[at];
      if (isPrimitive(member)) continue;
      const part = new Snapshot(member, jsonForm(member), parents);
      members[at] = part;
      hasUnset ||= isObject && part.form === undefined;
    }
    parents?.delete(form);
    [this.names, this.parts] = [names, members as Snapshot["parts"]];
    if (!hasUnset) return;
    const isSet = (_: unknown, at: number): boolean => formOf(members[at]) !== undefined;
    this.unset = names.filter((name, at) => !isSet(name, at));
    [this.names, this.parts] = [names.filter(isSet), this.parts.filter(isSet)];
  }

  /** The fields by their names, or the items by their positions. */
  get members(): ReadonlyMap<string | number, Snapshot> {
    if (this.parts.length === 0) return noMembers;
    if (this.#members !== undefined) return this.#members;
    const members = new Map<string | number, Snapshot>();
    for (let at = 0; at < this.parts.length; at++) {
      const part = this.parts[at];
      members.set(this.keyAt(at), part instanceof Snapshot ? part : new Snapshot(part, part, undefined));
    }
    this.#members = members;
    return members;
  }

  /** A member as it is kept. This searches the names. */
  part(key: string | number): Part | undefined {
    return this.kind === "object" ? this.parts[this.names.indexOf(key as string)] : this.members.get(key);
  }

  keyAt(position: number): string | number {
    return this.kind === "object" ? (this.names[position] as string) : position;
  }
}

export function snapshotOf(value: unknown): Snapshot {
  return new Snapshot(value, jsonForm(value), new Set());
}

export function isPrimitive(value: unknown): value is Primitive {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean" || value === null;
}

function formOf(part: unknown): unknown {
  return part instanceof Snapshot ? part.form : part;
}

/** The order of fields does not count. */
export function isSame(a: Part | undefined, b: Part | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  if (formOf(a) !== formOf(b) && !Object.is(formOf(a), formOf(b))) return false;
  if (!(a instanceof Snapshot && b instanceof Snapshot)) return isLeaf(a) && isLeaf(b);
  if (a.kind !== b.kind || a.parts.length !== b.parts.length) return false;
  for (let at = 0; at < a.parts.length; at++) {
    const key = a.keyAt(at);
    if (!isSame(a.parts[at], key === b.keyAt(at) ? b.parts[at] : b.members.get(key))) return false;
  }
  return true;
}

function isLeaf(part: Part): boolean {
  return !(part instanceof Snapshot) || part.kind === "leaf";
}

export function partAt(whole: Snapshot, path: Path): Snapshot | undefined {
  return path.reduce<Snapshot | undefined>((part, key) => part?.members.get(key), whole);
}

/** The names of all fields, in their order. */
export function orderOf({ members }: Snapshot): string {
  return [...members].map(([key, member]) => `${JSON.stringify(key)}{${orderOf(member)}}`).join();
}

/** A text that equal values share, so that they can be looked up. Unequal values may share it too. It leaves out the field `except`. */
export function digestOf(part: Part, except?: string | number): string {
  if (!(part instanceof Snapshot)) return part === null ? "Null" : String(part);
  if (part.kind === "leaf") return typeof part.form === "object" ? tagOf(part.form) : String(part.form);
  const digests: string[] = [];
  for (const [at, member] of part.parts.entries()) {
    if (part.keyAt(at) !== except) digests.push(`${part.keyAt(at)}:${digestOf(member)}`);
  }
  return `{${digests.sort()}}`;
}
