/**
 * Finds out which stored part each part of a callback's result stands for, so that what the callback could not see stays with it.
 * An item is known by its identity, by being equal, or by its id. The callback's values are never marked.
 */

import { areOnlyNumbered, haveSameNames, idFieldOf, isMovedCopy, originalsOf } from "./json-copies.js";
import { isFaithful, type StoredItems, storedItems } from "./json-items.js";
import { ExactOrigin, equalsParsed, type Origin } from "./json-origin.js";
import type { Source } from "./json-source.js";
import { describePath, type Path } from "./json-value.js";
import { digestOf, isSame, Snapshot } from "./snapshot.js";

/** Stands for the parsed form of a part that no schema has read, and which therefore equals it. */
const asParsed = Symbol();

const noItems: StoredItems = { positions: [], isGuessed: false };

const advice = "change items in place, or use a schema that hides nothing";

export class Origins {
  readonly root: Origin;
  readonly #rounded: ReadonlyMap<number, string | null>;
  /** By the object that the callback was given, or a copy that it has moved. */
  readonly #known: Map<unknown, Origin> = new Map();
  readonly #guessed: Set<Origin> = new Set();

  /** Matches the text of a number that may have been rounded. */
  readonly #inexactNumber: RegExp;

  /** `parsed` is what `JSON.parse` makes of the source. It is undefined if `seen` is that very value. */
  constructor(seen: Snapshot, source: Source, parsed: unknown, rounded: ReadonlyMap<number, string | null>) {
    this.#rounded = rounded;
    this.#inexactNumber = rounded.size === 0 ? /\d{16}|[\d.]{17}/ : /\d{16}|[\d.]{17}|\d[eE]/;
    this.root = this.#pair(seen, source, parsed === undefined ? asParsed : parsed);
  }

  /** Whether `result` is still all that `origin` was read as, in the same order, and nothing in it stands for another part. */
  isUntouched(result: Snapshot, origin: Origin | undefined): origin is ExactOrigin {
    return origin instanceof ExactOrigin && this.#isUntouched(result, origin.seen);
  }

  #isUntouched(result: Snapshot, seen: Snapshot): boolean {
    if (result.kind !== seen.kind || result.form !== seen.form || result.parts.length !== seen.parts.length)
      return false;
    for (let at = 0; at < seen.parts.length; at++) {
      const part = result.parts[at];
      const old = seen.parts[at];
      if (result.keyAt(at) !== seen.keyAt(at)) return false;
      if (part === old) continue;
      if (!(part instanceof Snapshot && old instanceof Snapshot)) return false;
      if ((part.value !== old.value && this.#known.has(part.value)) || !this.#isUntouched(part, old)) return false;
    }
    return true;
  }

  /** The part that `result` is. */
  of({ value, kind }: Snapshot): Origin | undefined {
    return kind === "leaf" ? undefined : this.#known.get(value);
  }

  /** Whether the part tells items apart that only their order has paired with stored ones. If it must be rewritten, the pairing was wrong. */
  isGuessed(origin: Origin | undefined): boolean {
    return origin !== undefined && this.#guessed.has(origin);
  }

  /**
   * Looks among the result's objects for a copy of one that has left its place, where stored data is at stake. It has the same id, or is equal.
   * Returns true if `of` now knows more objects. `parts` leaves out what is within the `untouched` ones.
   */
  findMoved(parts: readonly (readonly [Snapshot, Origin | undefined])[], untouched: readonly ExactOrigin[]): boolean {
    if (!this.root.isOpaque && !this.root.isAltered) return false;
    const stays = ([part, origin]: (typeof parts)[number]): boolean =>
      origin !== undefined && (this.of(part) === origin || !idFieldOf(part) || nameOf(part) === nameOf(origin.seen));
    if (parts.every(stays)) return false;
    const present = new Set(parts.filter(stays).map(([, origin]) => origin));
    for (const origin of untouched) for (const container of origin.containers()) present.add(container);
    const gone = groupBy(
      [...new Set(this.#known.values())].filter(
        (origin) => origin.seen.kind === "object" && !present.has(origin) && origin !== this.root,
      ),
      ({ seen }) => [nameOf(seen)],
    );
    const count = this.#known.size;
    for (const [part, assumed] of gone.size === 0 ? [] : parts.filter((each) => !stays(each))) {
      if (this.#known.has(part.value)) continue;
      const origins = (gone.get(nameOf(part)) ?? []).filter(({ seen }) => isMovedCopy(part, seen) !== false);
      const leaves = new Set(origins.length === 0 ? [] : leavesOf(part));
      const isAtStake = (origin: Origin): boolean =>
        origin.isOpaque || assumed?.isOpaque || alteredLeavesOf(origin).some((leaf) => leaves.has(leaf));
      if (!origins.some(isAtStake)) continue;
      const [origin] = origins as [Origin];
      if (new Set(origins.map(({ source }) => source?.text)).size > 1) {
        throw new TypeError("an object may be a copy of several stored ones; move it without a copy");
      }
      if (!isMovedCopy(part, origin.seen)) {
        throw new TypeError(
          "an object has the id of a removed one, and may be new or a copy; move it without a copy, or remove the other in an update of its own",
        );
      }
      this.#known.set(part.value, origin);
    }
    return this.#known.size > count;
  }

  /** The origin of each item of a changed array, or undefined for a new item. Throws where stored data could go astray. */
  ofItems(array: Origin, items: readonly Snapshot[], path: Path): (Origin | undefined)[] {
    const refuse = (why: string): never => {
      throw new TypeError(`${describePath(path)} ${why}`);
    };
    const old = [...array.members.values()];
    const matched = items.map((item) => this.of(item));
    const staysInPlace = (item: Snapshot, index: number): boolean =>
      matched[index] === undefined ? isSame(item, old[index]?.seen) : matched[index] === old[index];
    if (items.length === old.length && items.every(staysInPlace)) return old;
    const areCopies = matched.every((origin) => origin === undefined);
    const left = new Set(old);
    for (const origin of matched) if (origin !== undefined) left.delete(origin);
    if (!matchEqual(items, matched, left)) refuse("has stored items that differ, but cannot be told apart once read");
    const isCertain = matchCopies(items, matched, left, old);
    const hasCopies = items.some((item, index) => matched[index]?.isOpaque && this.of(item) === undefined);
    const mayCloseGap = hasCopies && left.size > 0 && areOnlyNumbered(old.map(({ seen }) => seen));
    const holders = groupBy(left, alteredLeavesOf);
    // Copies whose numbers have all grown by one look like a list that has lost its first item and gained another.
    const isShifted = matched.some((origin, index) => origin?.hidesFields && origin !== old[index]);
    const mayBeRenumbered = areCopies && isShifted && left.size > 0 && items.length === old.length;
    if ((!isCertain && [...left].some(({ isOpaque }) => isOpaque)) || mayBeRenumbered || mayCloseGap) {
      refuse(`has items that may have been renamed; ${advice}`);
    }
    const positions = new Map(old.map((origin, index) => [origin, index]));
    const kept = [...new Set(matched)].filter((origin) => origin !== undefined && positions.has(origin)) as Origin[];
    const inOrder = old.filter((origin) => !left.has(origin));
    if (kept.some((origin, index) => origin.hidesFields && origin !== inOrder[index])) {
      refuse("was reordered, and the schema hides fields of its items");
    }
    // A new item in the place of one that is gone may be a replacement or a changed copy.
    let next = 0;
    return matched.map((origin, index) => {
      if (origin !== undefined) {
        next = (positions.get(origin) ?? next - 1) + 1;
        return origin;
      }
      const gone: Origin[] = [];
      for (let at = next; left.has(old[at] as Origin); at++) gone.push(old[at] as Origin);
      // A value that was read in an altered form keeps its stored text, so it must be clear whose it is.
      const item = items[index] as Snapshot;
      const isOwn = (holder: Origin): boolean => holder === gone[0] && haveSameNames(item, holder.seen);
      const mayBeCopy = holders.size > 0 && (gone.length > 0 || !isCertain);
      const isInDoubt = mayBeCopy && leavesOf(item).some((leaf) => holders.get(leaf)?.every(isOwn) === false);
      if (isInDoubt || gone.some(({ isOpaque }) => isOpaque)) {
        refuse(`has a new item in place of one that was not read in full; ${advice}`);
      }
      if (gone.length > 0) next++;
      return gone[0];
    });
  }

  #pair(seen: Snapshot, stored: Source | undefined, parsed: unknown): Origin {
    const isEqual = stored !== undefined && (parsed === asParsed || equalsParsed(seen, parsed));
    if (isEqual && !this.#inexactNumber.test(stored.text)) return new ExactOrigin(seen, stored, 0, this.#known);
    const isArray = seen.kind === "array";
    const isAlike =
      stored !== undefined && stored.text[0] === (isArray ? "[" : seen.kind === "object" ? "{" : undefined);
    const sources = isAlike && isArray ? Array.from(stored.members.values(), ({ value }) => value) : [];
    const { positions, isGuessed } = isArray ? storedItems([...seen.members.values()], sources) : noItems;
    const members = new Map<string | number, Origin>();
    let [hidesFields, isOpaque, isAltered] = [false, false, false];
    for (const [key, member] of seen.members) {
      const storedKey = typeof key === "number" ? positions[key] : key;
      const source = isAlike && storedKey !== undefined ? stored.members.get(storedKey)?.value : undefined;
      const isInPlace = parsed === asParsed && storedKey === key;
      const origin = this.#pair(
        member,
        source,
        isInPlace ? asParsed : source && Reflect.get(Object(parsed), storedKey ?? ""),
      );
      members.set(key, origin);
      hidesFields ||= origin.hidesFields;
      isOpaque ||= origin.isOpaque;
      isAltered ||= origin.isAltered;
    }
    for (const [key, { value }] of isAlike ? stored.members : []) {
      hidesFields ||= !members.has(key) && !(value.text === "null" && seen.unset.includes(String(key)));
    }
    isOpaque ||= hidesFields || (!isAlike && this.#rounded.get(Number(stored?.text)) === null);
    isAltered ||= seen.kind === "leaf" && stored !== undefined && !isFaithful(seen, stored);
    const origin = { seen, source: stored, members, hidesFields, isOpaque, isAltered };
    if (isGuessed && seen.kind === "array") {
      this.#markGuessed([...members.values()]);
      // The items may be a fallback for stored ones that the schema has refused.
      for (const item of members.values()) this.#guessed.add(item.members.get(idFieldOf(item.seen) ?? "") ?? item);
    }
    if (seen.kind !== "leaf") this.#known.set(seen.value, origin);
    return origin;
  }

  /** Marks the leaves in which the same parts of several items differ. */
  #markGuessed(parts: readonly Origin[]): void {
    if (parts.every(({ seen }) => isSame(seen, parts[0]?.seen))) return;
    for (const part of parts) this.#guessed.add(part);
    const members = parts.flatMap((part) => [...part.members]);
    for (const group of groupBy(members, ([key]) => [stepOf(key)]).values()) {
      this.#markGuessed(group.map(([, member]) => member));
    }
  }
}

function groupBy<T>(all: Iterable<T>, namesOf: (each: T) => string[]): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const each of all) {
    for (const name of namesOf(each)) {
      const group = groups.get(name) ?? [];
      group.push(each);
      groups.set(name, group);
    }
  }
  return groups;
}

/** A step of a path, in which all items of an array are alike. */
function stepOf(key: string | number): string {
  return typeof key === "string" ? JSON.stringify(key) : "[]";
}

/** The path and the value of each leaf. */
function leavesOf(part: Snapshot): string[] {
  if (part.kind === "leaf") return [digestOf(part)];
  return [...part.members].flatMap(([key, member]) => leavesOf(member).map((leaf) => stepOf(key) + leaf));
}

function alteredLeavesOf(origin: Origin): string[] {
  if (!origin.isAltered) return [];
  const { seen, members } = origin;
  if (seen.kind === "leaf") return leavesOf(seen);
  return [...members].flatMap(([key, member]) => alteredLeavesOf(member).map((leaf) => stepOf(key) + leaf));
}

function nameOf(object: Snapshot): string {
  const field = idFieldOf(object);
  return field === undefined ? digestOf(object) : `${field}:${digestOf(object.members.get(field) as Snapshot)}`;
}

/** Matches the remaining items with those among `left` that they are changed copies of. Returns false if that is in doubt. */
function matchCopies(
  items: readonly Snapshot[],
  matched: (Origin | undefined)[],
  left: Set<Origin>,
  old: readonly Origin[],
): boolean {
  if (left.size === 0) return true;
  const gone = new Map([...left].map((origin) => [origin.seen, origin]));
  const changed = [...items.entries()].filter(([index]) => matched[index] === undefined);
  const isUnmoved =
    items.length === old.length &&
    old.every((origin, index) => (matched[index] === undefined ? left.has(origin) : matched[index] === origin));
  const originals = originalsOf(
    changed.map(([, item]) => item),
    [...gone.keys()],
    old.map(({ seen }) => seen),
    isUnmoved ? changed.map(([index]) => (old[index] as Origin).seen) : undefined,
  );
  for (const [at, [index]] of changed.entries()) {
    const origin = gone.get(originals?.[at] as Snapshot);
    if (origin !== undefined && left.delete(origin)) matched[index] = origin;
  }
  return originals !== undefined;
}

/**
 * Matches the remaining items with equal ones among `left`, in their order. Returns false if only some of several equal items
 * remain, and it matters which.
 */
function matchEqual(items: readonly Snapshot[], matched: (Origin | undefined)[], left: Set<Origin>): boolean {
  if (left.size === 0) return true;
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
      !origins.some(({ isOpaque, isAltered }) => isOpaque || isAltered) ||
      new Set(origins.map(({ source }) => source?.text)).size === 1,
  );
}
