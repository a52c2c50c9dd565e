/**
 * Finds out which stored part each part of a callback's result stands for, so that what the callback could not see stays with it.
 * It never guesses: an item is known by its identity, by a symbol that a spread copies, or by being equal.
 */

import type { Source } from "./json-source.js";
import { describePath, type Path } from "./json-value.js";
import { digestOf, isSame, type Snapshot } from "./snapshot.js";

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
}

export class Origins {
  readonly root: Origin;
  readonly #rounded: ReadonlyMap<number, string | null>;
  /** By the object that the callback was given, and by its symbol. */
  readonly #known: Map<unknown, Origin> = new Map();

  /** Gives each opaque object below the root a symbol of its own. */
  constructor(seen: Snapshot, source: Source, rounded: ReadonlyMap<number, string | null>) {
    this.#rounded = rounded;
    this.root = this.#pair(seen, source);
    for (const [value, origin] of [...this.#known]) {
      if (!origin.isOpaque || origin.seen.kind !== "object" || origin === this.root) continue;
      const mark = Symbol("stored fields");
      if (Reflect.set(value as object, mark, true)) this.#known.set(mark, origin);
    }
  }

  /** The part that `result` is, or is a copy of. Of several that were spread into it, `expected` is preferred. */
  of({ value, kind }: Snapshot, expected?: Origin): Origin | undefined {
    if (kind === "leaf") return undefined;
    const found = [value, ...Object.getOwnPropertySymbols(value)].flatMap((key) => this.#known.get(key) ?? []);
    return expected !== undefined && found.includes(expected) ? expected : found[0];
  }

  /** Takes the symbols off a value that the program may have kept. */
  unmark({ value, kind, members }: Snapshot): void {
    if (kind === "leaf") return;
    for (const mark of Object.getOwnPropertySymbols(value)) {
      if (this.#known.has(mark)) Reflect.deleteProperty(value as object, mark);
    }
    for (const member of members.values()) this.unmark(member);
  }

  /** The origin of each item of a changed array, or undefined for a new item. Throws where stored data could go astray. */
  ofItems(array: Origin, items: readonly Snapshot[], path: Path): (Origin | undefined)[] {
    const refuse = (why: string): never => {
      throw new TypeError(`${describePath(path)} ${why}`);
    };
    const old = [...array.members.values()];
    if (old.length !== array.source?.members.size) refuse("has other items than are stored, because of the schema");
    const matched = items.map((item) => this.of(item));
    const left = new Set(old);
    for (const origin of matched) if (origin !== undefined) left.delete(origin);
    if (!matchEqual(items, matched, left)) refuse("has stored items that differ, but cannot be told apart once read");
    const positions = new Map(old.map((origin, index) => [origin, index]));
    const kept = [...new Set(matched)].filter((origin) => origin !== undefined && positions.has(origin)) as Origin[];
    const inOrder = old.filter((origin) => !left.has(origin));
    if (kept.some((origin, index) => origin.hidesFields && origin !== inOrder[index])) {
      refuse("was reordered, and the schema hides fields of its items");
    }
    // A new item in the place of one that is gone may be a replacement or a changed copy.
    let next = 0;
    return matched.map((origin) => {
      if (origin !== undefined) {
        next = (positions.get(origin) ?? next - 1) + 1;
        return origin;
      }
      const gone: Origin[] = [];
      for (let at = next; left.has(old[at] as Origin); at++) gone.push(old[at] as Origin);
      if (gone.some(({ isOpaque }) => isOpaque)) {
        refuse(
          "has a new item in place of one that was not read in full; change that in place, or copy it with {...item}",
        );
      }
      if (gone.length > 0) next++;
      return gone[0];
    });
  }

  #pair(seen: Snapshot, stored: Source | undefined): Origin {
    const opening = { object: "{", array: "[", collection: undefined, leaf: undefined }[seen.kind];
    const isAlike = opening !== undefined && stored?.text[0] === opening;
    const members = new Map(
      [...seen.members].map(([key, member]) => [
        key,
        this.#pair(member, isAlike ? stored.members.get(key)?.value : undefined),
      ]),
    );
    const hidesFields =
      (isAlike && [...stored.members.keys()].some((key) => !members.has(key))) ||
      [...members.values()].some((member) => member.hidesFields);
    const isOpaque =
      hidesFields ||
      this.#rounded.get(Number(stored?.text)) === null ||
      [...members.values()].some((member) => member.isOpaque);
    const origin = { seen, source: stored, members, hidesFields, isOpaque };
    if (seen.kind !== "leaf") this.#known.set(seen.value, origin);
    return origin;
  }
}

/**
 * Matches the remaining items with equal ones among `left`, in their order. Returns false if only some of several equal items
 * remain, and it matters which.
 */
function matchEqual(items: readonly Snapshot[], matched: (Origin | undefined)[], left: Set<Origin>): boolean {
  const groups = new Map<string, { readonly origins: Origin[]; taken: number }>();
  for (const origin of left) {
    const digest = digestOf(origin.seen);
    const group = groups.get(digest) ?? { origins: [], taken: 0 };
    group.origins.push(origin);
    groups.set(digest, group);
  }
  for (const [index, item] of items.entries()) {
    const group = matched[index] === undefined ? groups.get(digestOf(item)) : undefined;
    const origin = group?.origins[group.taken];
    if (group === undefined || origin === undefined || !isSame(origin.seen, item)) continue;
    group.taken++;
    matched[index] = origin;
    left.delete(origin);
  }
  return [...groups.values()].every(
    ({ origins, taken }) =>
      taken % origins.length === 0 ||
      !origins.some(({ isOpaque }) => isOpaque) ||
      new Set(origins.map(({ source }) => source?.text)).size === 1,
  );
}
