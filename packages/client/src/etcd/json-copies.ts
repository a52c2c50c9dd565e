/** Tells by their fields which object a changed copy was made from. */

import { leafText } from "./json-items.js";
import { digestOf, isSame, type Snapshot } from "./snapshot.js";

type Field = string | number;

const idFields = ["id", "_id", "uuid", "key", "name"];
/** Items without an identifying field are compared in pairs, up to this many. */
const comparisonsMax = 1_000_000;

/** The field that names an object, by its usual names. */
export function idFieldOf({ members }: Snapshot): string | undefined {
  return idFields.find((field) => members.get(field)?.kind === "leaf");
}

/** The fields whose values tell all items apart, beginning with the id. */
function* keysOf(all: readonly Snapshot[]): Generator<Field, undefined> {
  const [first] = all;
  if (first === undefined) return;
  for (const key of new Set([idFieldOf(first) ?? [], ...first.members.keys()].flat())) {
    const values = all.map((item) => leafText(item.part(key)));
    if (!values.includes(undefined) && new Set(values).size === all.length) yield key;
  }
}

/** Whether the items differ only in a number that is no id, so that a renumbered copy equals another item. */
export function areOnlyNumbered(all: readonly Snapshot[]): boolean {
  const [key] = keysOf(all);
  if (key === undefined || idFields.includes(String(key))) return false;
  const rests = new Set(all.map((item) => digestOf(item, key)));
  return typeof all[0]?.members.get(key)?.form === "number" && rests.size < all.length;
}

/**
 * The original among `gone` of each of the `changed` items: the one with the same value in the field that tells `all` items apart.
 * That is their id, or else the first such field. Returns undefined if it may as well be that field that was changed.
 * `places` has the item that each has replaced, if nothing else has moved.
 */
export function originalsOf(
  changed: readonly Snapshot[],
  gone: readonly Snapshot[],
  all: readonly Snapshot[],
  places: readonly Snapshot[] | undefined,
): (Snapshot | undefined)[] | undefined {
  const keys = keysOf(all);
  const field = keys.next().value;
  if (field === undefined) {
    const canCompare = places !== undefined && changed.length * all.length <= comparisonsMax;
    const rivals = new Set(gone);
    return changed.map((item, at) =>
      canCompare && singlesOut(item, places[at] as Snapshot, all, rivals) ? places[at] : undefined,
    );
  }
  const pairedBy = (key: Field): (Snapshot | undefined)[] => {
    const byValue = new Map(gone.map((item) => [leafText(item.part(key)), item]));
    return changed.map((item) => byValue.get(leafText(item.part(key))));
  };
  const originals = pairedBy(field);
  const typeOf = (key: Field): string => typeof all[0]?.members.get(key)?.form;
  const isName = (key: Field): boolean => typeOf(key) === "string" || /(Id|ID|_id)$/.test(String(key));
  const contradicts = (key: Field): boolean => {
    const rivals = pairedBy(key);
    if (typeOf(key) === "boolean" || rivals.every((rival, at) => rival === undefined || rival === originals[at]))
      return false;
    // A count often reaches that of another item, so against a name it must account for every item.
    if (!isName(field) || isName(key)) return true;
    return originals.some(Boolean) && new Set(rivals.filter(Boolean)).size === changed.length;
  };
  if (!idFields.includes(String(field)) && [...keys].some(contradicts)) return undefined;
  const byRest = new Map<string, Snapshot | undefined>();
  for (const item of gone) {
    const rest = digestOf(item, field);
    byRest.set(rest, byRest.has(rest) ? undefined : item);
  }
  const renamed = new Set(changed.map((item) => byRest.get(digestOf(item, field))).filter(Boolean));
  const named = originals.filter((item, index) => item !== undefined && !isSame(item, changed[index]));
  return named.length > 0 && renamed.size >= named.length ? undefined : originals;
}

/** Whether the fields that `copy` shares with `original` fit no other item, and none that is `gone` shares as many. */
function singlesOut(
  copy: Snapshot,
  original: Snapshot,
  all: readonly Snapshot[],
  gone: ReadonlySet<Snapshot>,
): boolean {
  const shared = sharedFields(copy, original);
  const isRival = (other: Snapshot): boolean => {
    const fields = sharedFields(copy, other);
    if (gone.has(other)) return fields.length >= shared.length;
    return shared.every((field) => fields.includes(field)) && !isSame(other, original);
  };
  return shared.length > 0 && !all.some((other) => other !== original && isRival(other));
}

/**
 * Whether an object in another place is a copy of the one with the same id, or undefined if that cannot be told. Ids are often unique
 * only within their array, so more must agree than the id and values as common as `true` or 0.
 */
export function isMovedCopy(part: Snapshot, original: Snapshot): boolean | undefined {
  const shared = sharedFields(part, original);
  const lost = [...original.members.keys()].filter((key) => !shared.includes(key) && !part.unset.includes(String(key)));
  if (lost.length === 0) return true;
  const isTelling = (key: Field): boolean => {
    const { kind, form, members } = part.members.get(key) as Snapshot;
    return key !== idFieldOf(part) && (kind === "leaf" ? Boolean(form) && form !== true : members.size > 0);
  };
  const isRenamed = lost.some((key) => idFields.includes(String(key)) && part.members.has(key));
  if (shared.some(isTelling) && !isRenamed) return true;
  return lost.filter((key) => !part.members.has(key)).length > 1 ? false : undefined;
}

/** Whether the objects have the same id and the same texts. */
export function haveSameNames(one: Snapshot, other: Snapshot): boolean {
  return [...other.members].every(
    ([key, part]) => (typeof part.value !== "string" && key !== idFieldOf(other)) || isSame(part, one.members.get(key)),
  );
}

function sharedFields(one: Snapshot, other: Snapshot): Field[] {
  return [...one.members.keys()].filter((key) => isSame(one.members.get(key), other.members.get(key)));
}
