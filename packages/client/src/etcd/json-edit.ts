/**
 * Applies what the callback of `update` has changed to the stored JSON. All else keeps its text, so nothing is lost that the
 * callback has seen differently or not at all: unknown fields, transformed ones, and integers that a number rounds.
 */

import { type Origin, Origins } from "./json-origins.js";
import { roundedIntegers, type Source, sourceOf } from "./json-source.js";
import { describePath, type Path, toJson } from "./json-value.js";
import { isSame, type Snapshot, snapshotOf } from "./snapshot.js";

/** A part of the result that the new document must read as. */
interface Expectation {
  readonly path: Path;
  readonly result: Snapshot;
  /** An `item` is unchanged, in an array that has changed. A `leaf` was written. */
  readonly kind: "item" | "leaf";
  readonly origin: Origin | undefined;
}

export class JsonEdit {
  readonly #document: string;
  readonly #source: Source;
  readonly #rounded: ReadonlyMap<number, string | null>;
  readonly #origins: Origins;
  readonly #expected: Expectation[] = [];

  /** `value` is what `document` was read as. The callback must not have had it yet. */
  constructor(document: string, value: unknown) {
    this.#document = document;
    this.#source = sourceOf(document);
    this.#rounded = roundedIntegers(this.#source);
    this.#origins = new Origins(snapshotOf(value), this.#source, this.#rounded);
  }

  /** Returns the new document. Throws TypeError if the change cannot be made without a loss. */
  apply(value: unknown): string {
    const result = snapshotOf(value);
    const { root } = this.#origins;
    const start = this.#document.indexOf(this.#source.text);
    const text = this.#write(result, root, []);
    for (const marked of [result, root.seen]) this.#origins.unmark(marked);
    return this.#document.slice(0, start) + text + this.#document.slice(start + this.#source.text.length);
  }

  /** Throws TypeError unless the new document, which reads as `value`, means what the callback has returned. */
  async verify(document: string, value: unknown, read: (document: string) => unknown): Promise<void> {
    const after = snapshotOf(value);
    const normalized: { readonly path: Path; readonly found: Snapshot }[] = [];
    for (const { path, result, kind, origin } of this.#expected) {
      const found = partAt(after, path);
      if (isSame(found, result)) continue;
      const isComputed = origin !== undefined && origin.source === undefined && isSame(found, origin.seen);
      if (kind === "item" || isComputed) throw transformedError(path);
      // A leaf of another type than it is read as is the schema's input, such as a port as text.
      if (found?.kind === "leaf" && typeof found.form === typeof result.form) normalized.push({ path, found });
    }
    const [first] = normalized;
    if (first === undefined) return;
    // A transformation such as `trim` does no harm, because its output reads as itself.
    const probe = { root: JSON.parse(document) as unknown };
    for (const { path, found } of normalized) setAt(probe, ["root", ...path], found.form);
    let again: Snapshot;
    try {
      again = snapshotOf(await read(JSON.stringify(probe.root)));
    } catch {
      throw transformedError(first.path);
    }
    const unstable = normalized.find(({ path, found }) => !isSame(partAt(again, path), found));
    if (unstable !== undefined) throw transformedError(unstable.path);
  }

  #write(result: Snapshot, origin: Origin | undefined, path: Path): string {
    const { kind } = result;
    if (kind === "leaf" || kind === "collection") {
      if (origin?.source !== undefined && isSame(origin.seen, result)) return origin.source.text;
      this.#expected.push({ path, result, kind: "leaf", origin });
      return this.#leaf(result, origin, path);
    }
    const isAlike = origin?.seen.kind === kind && origin.source?.text[0] === (kind === "array" ? "[" : "{");
    if (!isAlike && origin?.source !== undefined && isSame(origin.seen, result)) return origin.source.text;
    if (isAlike && this.#isUntouched(result, origin)) return origin.source?.text ?? "";
    const stored = isAlike ? origin : undefined;
    const members = kind === "array" ? this.#items(result, stored, path) : this.#fields(result, stored, path);
    const inner = `${members.join(",")}${stored?.source?.tail ?? ""}`;
    return kind === "array" ? `[${inner}]` : `{${inner}}`;
  }

  /** Equal parts are not enough, because two items that look equal may have changed places. */
  #isUntouched(result: Snapshot, origin: Origin): boolean {
    if (!origin.isOpaque || result.kind === "leaf") return isSame(origin.seen, result);
    if (result.kind !== origin.seen.kind || result.members.size !== origin.members.size) return false;
    return [...result.members].every(([key, member]) => {
      const old = origin.members.get(key);
      return old !== undefined && (this.#origins.of(member, old) ?? old) === old && this.#isUntouched(member, old);
    });
  }

  #leaf({ value, form }: Snapshot, origin: Origin | undefined, path: Path): string {
    if (typeof form !== "number" || Math.abs(form) <= Number.MAX_SAFE_INTEGER) return toJson(value, path);
    const exact = this.#rounded.get(form);
    if (typeof exact === "string") return exact;
    if (exact === undefined && !this.#rounded.has(Number(origin?.source?.text))) return toJson(value, path);
    throw new TypeError(`${describePath(path)} comes from an integer that is too large for a JavaScript number`);
  }

  #fields(result: Snapshot, object: Origin | undefined, path: Path): string[] {
    const stored = object?.source?.members ?? new Map<string, never>();
    const keys = new Set([...stored.keys(), ...result.members.keys()]);
    return [...keys].flatMap((key) => {
      const [member, field, old] = [stored.get(key), result.members.get(key), object?.members.get(key)];
      // The callback has deleted the field, unless it has never seen it.
      if (field === undefined) return member === undefined || old !== undefined ? [] : member.head + member.value.text;
      const origin = this.#origins.of(field, old) ?? old;
      if (member === undefined && old !== undefined && origin === old && isSame(old.seen, field)) return [];
      return (member?.head ?? `${JSON.stringify(key)}:`) + this.#write(field, origin, [...path, key]);
    });
  }

  #items(result: Snapshot, array: Origin | undefined, path: Path): string[] {
    const items = [...result.members.values()];
    const origins = array ? this.#origins.ofItems(array, items, path) : items.map((item) => this.#origins.of(item));
    const stored = array?.source?.members;
    return items.map((item, index) => {
      const [origin, at] = [origins[index], [...path, index]];
      // A schema that sorts the array would have the wrong stored item changed.
      if (isSame(origin?.seen, item)) this.#expected.push({ path: at, result: item, kind: "item", origin });
      return (stored?.get(Math.min(index, stored.size - 1))?.head ?? "") + this.#write(item, origin, at);
    });
  }
}

function partAt(whole: Snapshot, path: Path): Snapshot | undefined {
  return path.reduce<Snapshot | undefined>((part, key) => part?.members.get(key), whole);
}

function setAt(whole: object, path: Path, value: unknown): void {
  const parent = path.slice(0, -1).reduce<object>((part, key) => Reflect.get(part, key), whole);
  Reflect.set(parent, path.at(-1) ?? "", value);
}

function transformedError(path: Path): TypeError {
  return new TypeError(
    `${describePath(path)} would not be read as the callback has returned it, because the schema transforms it; use put with "ifRevision"`,
  );
}
