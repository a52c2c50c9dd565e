/** Pairs the items of arrays: those that were read with those that are stored, and changed copies with their originals. */

import type { Source } from "./json-source.js";
import { digestOf, isSame, type Snapshot } from "./snapshot.js";

/** The stored item behind each item that was read. A schema may have sorted or filtered them. */
export function storedItems(seen: readonly Snapshot[], stored: readonly Source[]): (Source | undefined)[] {
  const fields = seen[0]?.kind === "leaf" ? [undefined] : [...(seen[0]?.members.keys() ?? [])];
  const columns = fields
    .map((field) => ({
      read: seen.map((item) => leafText(field === undefined ? item : item.members.get(field))),
      stored: stored.map((item) => storedText(field === undefined ? item : item.members.get(field)?.value)),
    }))
    .filter((column) => !column.read.includes(undefined) && positionsIn(column.stored, column.read) !== undefined);
  const rows = (side: "read" | "stored", items: readonly unknown[]): string[] =>
    items.map((_, index) => columns.map((column) => column[side][index]).join());
  const positions = columns.length === 0 ? undefined : positionsIn(rows("stored", stored), rows("read", seen));
  if (positions !== undefined) return positions.map((position) => stored[position]);
  return seen.map((_, index) => (seen.length < stored.length ? undefined : stored[index]));
}

/** The field that names an object, by its usual names. */
export function idFieldOf({ members }: Snapshot): string | undefined {
  return ["id", "_id", "uuid", "key", "name"].find((field) => members.get(field)?.kind === "leaf");
}

/**
 * The original among `gone` of each of the `changed` items: the one with the same value in the field that tells `all` items apart.
 * That is their id, or else the first such field. Returns undefined if it may as well be that field that was changed.
 */
export function originalsOf(
  changed: readonly Snapshot[],
  gone: readonly Snapshot[],
  all: readonly Snapshot[],
): (Snapshot | undefined)[] | undefined {
  const [first] = all;
  const field = [first && idFieldOf(first), ...(first?.members.keys() ?? [])].find((key) => {
    const values = all.map((item) => (key === undefined ? undefined : leafText(item.members.get(key))));
    return !values.includes(undefined) && new Set(values).size === all.length;
  });
  if (field === undefined) return changed.map(() => undefined);
  const byName = new Map(gone.map((item) => [leafText(item.members.get(field)), item]));
  const originals = changed.map((item) => byName.get(leafText(item.members.get(field))));
  const rest = (item: Snapshot): string =>
    digestOf({ ...item, members: new Map([...item.members].filter(([key]) => key !== field)) });
  const byRest = new Map<string, Snapshot | undefined>();
  for (const item of gone) byRest.set(rest(item), byRest.has(rest(item)) ? undefined : item);
  const renamed = new Set(changed.map((item) => byRest.get(rest(item))).filter((item) => item !== undefined));
  const named = originals.filter((item, index) => item !== undefined && !isSame(item, changed[index]));
  return named.length > 0 && renamed.size >= named.length ? undefined : originals;
}

/** A position of its own in `all` for each of `wanted`, or undefined if one is missing. */
function positionsIn<T>(all: readonly T[], wanted: readonly T[]): number[] | undefined {
  const free = new Map<T, number[]>(all.map((value) => [value, []]));
  for (const [position, value] of [...all.entries()].reverse()) free.get(value)?.push(position);
  const positions = wanted.map((value) => free.get(value)?.pop() ?? -1);
  return positions.includes(-1) ? undefined : positions;
}

function leafText(part: Snapshot | undefined): string | undefined {
  if (part?.kind !== "leaf") return undefined;
  return part.form === null || /string|number|boolean/.test(typeof part.form) ? JSON.stringify(part.form) : undefined;
}

function storedText(part: Source | undefined): string | undefined {
  return part === undefined || part.members.size > 0 ? undefined : JSON.stringify(JSON.parse(part.text));
}
