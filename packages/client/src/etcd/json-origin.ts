/** The stored part behind a part of the value that the callback of `update` was given. */

import type { Source } from "./json-source.js";
import { type Part, Snapshot } from "./snapshot.js";

/** A part of the value that the callback was given. */
export interface Origin {
  readonly seen: Snapshot;
  /** Undefined for what a schema has added, such as a default. */
  readonly source: Source | undefined;
  readonly members: ReadonlyMap<string | number, Origin>;
  /** The stored part has fields that the schema has left out. */
  readonly hidesFields: boolean;
  /** The stored part cannot be told from what the callback saw: it hides fields, or has one of several ids that round alike. */
  readonly isOpaque: boolean;
  /** It has a leaf that was read as another value than is stored, such as a masked text or a rounded decimal. */
  readonly isAltered: boolean;
}

/** Whether `seen` has the fields, items and leaves of `stored`, which is a result of `JSON.parse`. */
export function equalsParsed(seen: Part | undefined, stored: unknown): boolean {
  if (!(seen instanceof Snapshot)) return seen === stored;
  if (typeof stored !== "object" || stored === null)
    return seen.kind === "leaf" && seen.value === stored && seen.form === stored;
  if (seen.kind !== (Array.isArray(stored) ? "array" : "object")) return false;
  if (seen.parts.length !== (Array.isArray(stored) ? stored : Object.keys(stored)).length) return false;
  for (let at = 0; at < seen.parts.length; at++) {
    const key = seen.keyAt(at);
    if (!Object.hasOwn(stored, key) || !equalsParsed(seen.parts[at], Reflect.get(stored, key))) return false;
  }
  return true;
}

/**
 * A part that was read just as it is stored. Nothing in it is hidden or altered, and each member stands for the stored one in its
 * place, so its text is looked into only where the callback has changed something.
 */
export class ExactOrigin implements Origin {
  readonly seen: Snapshot;
  readonly hidesFields: boolean = false;
  readonly isOpaque: boolean = false;
  readonly isAltered: boolean = false;
  /** Its own source, or the part that it is the member `#key` of. */
  readonly #place: Source | ExactOrigin;
  readonly #key: string | number;
  /** The objects and arrays among its members, in their order. */
  #containers: ExactOrigin[] | undefined;
  #members: ReadonlyMap<string | number, ExactOrigin> | undefined;

  /** Adds each object and array to `known`. */
  constructor(seen: Snapshot, place: Source | ExactOrigin, key: string | number, known?: Map<unknown, Origin>) {
    this.seen = seen;
    this.#place = place;
    this.#key = key;
    for (let at = 0; at < seen.parts.length; at++) {
      const part = seen.parts[at];
      if (!(part instanceof Snapshot)) continue;
      this.#containers ??= [];
      this.#containers.push(new ExactOrigin(part, this, seen.keyAt(at), known));
    }
    if (seen.kind !== "leaf") known?.set(seen.value, this);
  }

  get source(): Source {
    const place = this.#place;
    return place instanceof ExactOrigin ? (place.source.members.get(this.#key)?.value as Source) : place;
  }

  get members(): ReadonlyMap<string | number, ExactOrigin> {
    if (this.#members !== undefined) return this.#members;
    const members = new Map<string | number, ExactOrigin>();
    let next = 0;
    for (const [key, member] of this.seen.members) {
      const container = member.kind === "leaf" ? undefined : this.#containers?.[next++];
      members.set(key, container ?? new ExactOrigin(member, this, key));
    }
    this.#members = members;
    return members;
  }

  /** Itself, and the objects and arrays at any depth within it. */
  *containers(): Generator<ExactOrigin> {
    yield this;
    for (const container of this.#containers ?? []) yield* container.containers();
  }
}
