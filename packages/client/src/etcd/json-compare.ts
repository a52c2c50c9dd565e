/** Compares what a new document is read as with the whole value that the callback of `update` has returned. */

import type { Draft } from "./json-edit.js";
import { type Path, tagOf } from "./json-value.js";
import { digestOf, isSame, partAt, type Snapshot } from "./snapshot.js";

export interface Difference {
  /**
   * - `wrong`: a change is lost or altered.
   * - `unchanged`: a field that the callback has left alone is read differently, which is right only if the schema computes it.
   * - `removed`: a removed field is still there, which is right only for a default.
   * - `input`: a part is read as another type or not at all, which is right if `put` would do the same.
   * - `normalized`: likewise for text in another case or spacing, or items in another order, if that output is read as itself.
   */
  readonly kind: "wrong" | "unchanged" | "removed" | "input" | "normalized";
  readonly path: Path;
}

export function differences(
  result: Snapshot,
  found: Snapshot | undefined,
  draft: Draft,
  path: Path = [],
): Difference[] {
  if (isSame(result, found)) return [];
  const origin = draft.originAt(path);
  const one = (kind: Difference["kind"]): Difference[] => [{ kind, path }];
  const isUnchanged = isSame(origin?.seen, result);
  const isAlike = found?.kind === result.kind && (result.kind === "object" || result.kind === "array");
  const hasFields =
    result.kind === "object" ||
    (result.members.size === found?.members.size &&
      [...result.members.values()].every(({ kind }) => kind === "object"));
  if (isUnchanged && typeof path.at(-1) === "string" && !(isAlike && hasFields && origin?.source))
    return one("unchanged");
  if (found === undefined || found.value === null) {
    const parent = draft.originAt(path.slice(0, -1));
    const isKnown = found !== undefined || origin !== undefined || parent?.seen.unset.includes(String(path.at(-1)));
    return one(isKnown && result.value !== null && result.value !== "" ? "wrong" : "input");
  }
  if (isAlike) {
    const inner = [...result.members].flatMap(([key, part]) =>
      differences(part, found.members.get(key), draft, [...path, key]),
    );
    if (result.kind === "object") {
      const removed = [...found.members.keys()].filter((key) => !result.members.has(key) && origin?.members.has(key));
      return [...inner, ...removed.map((key): Difference => ({ kind: "removed", path: [...path, key] }))];
    }
    if (isRearranged(result, found)) return one("normalized");
    return result.members.size === found.members.size ? inner : one("wrong");
  }
  if (isUnchanged) return one("wrong");
  if (tagOf(result.value) !== tagOf(found.value) || result.kind !== found.kind) return one("input");
  const isText = typeof result.form === "string" && typeof found.form === "string";
  return one(isText && lettersOf(result) === lettersOf(found) ? "normalized" : "wrong");
}

/** Whether a part of `found` is what `put` would give, whose value is read as `reference`. */
export function agrees(
  { kind, path }: Difference,
  found: Snapshot,
  reference: Snapshot | undefined,
  draft: Draft,
): boolean {
  const [part, expected] = [partAt(found, path), reference && partAt(reference, path)];
  if (reference !== undefined && isSame(part, expected)) return true;
  const before = draft.originAt(path.slice(0, -1))?.members.get(path.at(-1) ?? "")?.seen;
  const hasEffect = part === undefined || !isSame(part, before);
  if (reference === undefined) return hasEffect || kind === "normalized";
  // A default may be generated anew for each read.
  return kind === "removed" && expected !== undefined && hasEffect;
}

/** Whether the items were only sorted, or duplicates removed. */
function isRearranged(result: Snapshot, found: Snapshot): boolean {
  const [given, read] = [
    [...result.members.values()].map((item) => digestOf(item)),
    [...found.members.values()].map((item) => digestOf(item)),
  ];
  const setOf = (digests: string[]): string => JSON.stringify([...new Set(digests)].sort());
  return read.length <= given.length && given.some((digest, at) => digest !== read[at]) && setOf(given) === setOf(read);
}

function lettersOf({ form }: Snapshot): string {
  return String(form)
    .normalize("NFKD")
    .toUpperCase()
    .replace(/[^\p{L}\p{N}]/gu, "");
}
