/** Pairs the items of an array that was read with those that are stored. */

import type { Source } from "./json-source.js";
import { tagOf } from "./json-value.js";
import { isPrimitive, type Part, Snapshot } from "./snapshot.js";

export interface StoredItems {
  /** The position of the stored item behind each item that was read. */
  readonly positions: readonly (number | undefined)[];
  /** Only their order pairs some of the items, which is wrong if the schema has sorted them. */
  readonly isGuessed: boolean;
}

/** A schema may have sorted or filtered the items, so they are paired by the fields that it has at most converted. */
export function storedItems(seen: readonly Snapshot[], stored: readonly Source[]): StoredItems {
  const fields = seen[0]?.kind === "leaf" ? [undefined] : [...(seen[0]?.members.keys() ?? [])];
  const columns = fields.flatMap((field) => {
    const parts = seen.map((item) => (field === undefined ? item : item.members.get(field)));
    const sources = stored.map((item) => (field === undefined ? item : item.members.get(field)?.value));
    const exact = { read: parts.map(leafText), stored: sources.map(storedText) };
    if (exact.read.includes(undefined) && typeof parts[0]?.form !== "bigint") return [];
    if (!exact.read.includes(undefined) && positionsIn(exact.stored, exact.read) !== undefined) return [exact];
    const converted = {
      read: parts.map((part) => plainText(part?.form)),
      stored: sources.map((source) => source && plainText(convertedLike(parts[0] as Snapshot, source))),
    };
    return positionsIn(converted.stored, converted.read) === undefined ? [] : [converted];
  });
  const rows = (side: "read" | "stored", items: readonly unknown[]): string[] =>
    items.map((_, index) => columns.map((column) => column[side][index]).join());
  const storedRows = rows("stored", stored);
  const positions = columns.length === 0 ? undefined : positionsIn(storedRows, rows("read", seen));
  if (positions === undefined) {
    return { positions: seen.length < stored.length ? [] : seen.map((_, index) => index), isGuessed: true };
  }
  return { positions, isGuessed: new Set(storedRows).size < stored.length };
}

/** Whether a leaf says all that is stored, at most in another type. A masked text or a rounded number does not. */
export function isFaithful(seen: Snapshot, stored: Source): boolean {
  if (/^-?\d+$/.test(stored.text) && Number(stored.text) === seen.form) return true;
  if (typeof seen.form === "number" && /[\d.]{17}/.test(stored.text)) return stored.text === String(seen.form);
  if (tagOf(seen.value) === "Date" && /\.\d{4}/.test(stored.text)) return false;
  return String(convertedLike(seen, stored)) === String(seen.form);
}

/** The form that a stored leaf would have if it were coerced to the type of `seen`. */
function convertedLike(seen: Snapshot, stored: Source): unknown {
  if (stored.members.size > 0) return undefined;
  const value = JSON.parse(stored.text);
  if (tagOf(seen.value) === "Date") return new Date(value).toJSON();
  return typeof seen.form === "number" && typeof value === "string" ? Number(value) : value;
}

function plainText(form: unknown): string {
  return JSON.stringify(String(form).trim().toLowerCase());
}

/** A position of its own in `all` for each of `wanted`, or undefined if one is missing. */
function positionsIn<T>(all: readonly T[], wanted: readonly T[]): number[] | undefined {
  if (wanted.every((value, at) => at < all.length && value === all[at])) return wanted.map((_, at) => at);
  const free = new Map<T, number[]>(all.map((value) => [value, []]));
  for (const [position, value] of [...all.entries()].reverse()) free.get(value)?.push(position);
  const positions = wanted.map((value) => free.get(value)?.pop() ?? -1);
  return positions.includes(-1) ? undefined : positions;
}

export function leafText(part: Part | undefined): string | undefined {
  const form = part instanceof Snapshot ? (part.kind === "leaf" ? part.form : undefined) : part;
  return isPrimitive(form) ? JSON.stringify(form) : undefined;
}

function storedText(part: Source | undefined): string | undefined {
  return part === undefined || part.members.size > 0 ? undefined : JSON.stringify(JSON.parse(part.text));
}
