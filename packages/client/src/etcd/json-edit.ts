/**
 * Applies what the callback of `update` has changed to the stored JSON. All else keeps its text, so nothing is lost that the
 * callback has seen differently or not at all: unknown fields, transformed ones, and integers that a number rounds.
 */

import type { ExactOrigin, Origin } from "./json-origin.js";
import { Origins } from "./json-origins.js";
import { type Member, roundedIntegers, type Source, sourceOf } from "./json-source.js";
import { describePath, type Path, toJson } from "./json-value.js";
import { isSame, type Snapshot } from "./snapshot.js";

/** An edit beyond the callback's changes, which a schema may need in order to read them. */
export interface Extra {
  /**
   * `add` writes a field that the schema has supplied. `replace` writes a value as it was read, and `convert` does so where that changes
   * its type. `drop` removes a field that the callback has not seen. `order` keeps the stored order of fields.
   */
  readonly kind: "add" | "replace" | "convert" | "drop" | "order";
  readonly path: Path;
}

export interface Draft {
  readonly document: string;
  /** The extras that were possible, whether or not they were chosen. */
  readonly offered: readonly Extra[];
  /** The origin of a part of the result, if it has one. */
  originAt(path: Path): Origin | undefined;
  /** The parts that the callback has changed. */
  readonly changed: readonly Path[];
}

export function idOf(path: Path): string {
  return JSON.stringify(path);
}

/** Digits of a clock in milliseconds. A number that was computed from a rounded one has more. */
const roundDigitsMax = 13;

export class JsonEdit {
  readonly #document: string;
  readonly #source: Source;
  readonly #rounded: ReadonlyMap<number, string | null>;
  readonly #origins: Origins;
  #isChosen: (extra: Extra) => boolean = () => false;
  #offered: Extra[] = [];
  #changed: Path[] = [];
  #placed: Map<Snapshot, Origin> = new Map();
  /** The parts that keep their text, and that were not looked into. */
  #untouched: Map<Snapshot, ExactOrigin> = new Map();
  #parts: [Snapshot, Origin | undefined][] = [];

  /** `seen` is what `document` was read as. `parsed` is what `JSON.parse` makes of it, or undefined if that was read. */
  constructor(document: string, seen: Snapshot, parsed: unknown) {
    this.#document = document;
    this.#source = sourceOf(document);
    this.#rounded = roundedIntegers(this.#source);
    this.#origins = new Origins(seen, this.#source, parsed, this.#rounded);
  }

  /** Throws TypeError if the change cannot be made without a loss. */
  draft(result: Snapshot, isChosen: (extra: Extra) => boolean = () => false): Draft {
    const [placed, untouched] = [new Map<Snapshot, Origin>(), new Map<Snapshot, ExactOrigin>()];
    [this.#isChosen, this.#offered, this.#changed, this.#parts] = [isChosen, [], [], []];
    [this.#placed, this.#untouched] = [placed, untouched];
    const text = this.#write(result, this.#origins.root, []);
    if (this.#origins.findMoved(this.#parts, [...untouched.values()])) return this.draft(result, isChosen);
    const { start } = this.#source;
    const document = this.#document.slice(0, start) + text + this.#document.slice(start + this.#source.text.length);
    const originAt = (path: Path): Origin | undefined => {
      let [part, within]: [Snapshot | undefined, Origin | undefined] = [result, undefined];
      for (const key of path)
        [part, within] = [part?.members.get(key), (within ?? (part && untouched.get(part)))?.members.get(key)];
      return within ?? (part && (placed.get(part) ?? untouched.get(part)));
    };
    return { document, offered: this.#offered, originAt, changed: this.#changed };
  }

  /** Whether the extra would make one stored item look like another, which a schema has put in its place. */
  disguises({ kind, path }: Extra, draft: Draft): boolean {
    return (kind === "replace" || kind === "convert") && this.#origins.isGuessed(draft.originAt(path));
  }

  #offer(kind: Extra["kind"], path: Path): boolean {
    this.#offered.push({ kind, path });
    return this.#isChosen({ kind, path });
  }

  #write(result: Snapshot, origin: Origin | undefined, path: Path): string {
    if (this.#origins.isUntouched(result, origin)) {
      this.#untouched.set(result, origin);
      return origin.source.text;
    }
    const { kind } = result;
    const source = origin?.source;
    if (origin !== undefined) this.#placed.set(result, origin);
    if (kind === "object") this.#parts.push([result, origin]);
    const isContainer = kind === "object" || kind === "array";
    if (isContainer && origin?.seen.kind === kind && source?.text[0] === (kind === "array" ? "[" : "{")) {
      return this.#container(result, origin, path);
    }
    const isUnchanged = isSame(origin?.seen, result);
    if (isUnchanged && source !== undefined && !this.#replaces(source, result, path)) return source.text;
    if (isContainer) return this.#container(result, origin && withoutSource(origin), path);
    if (!isUnchanged) this.#changed.push(path);
    return this.#leaf(result, origin, path);
  }

  /** Whether an unchanged part is written as it was read. One that may have lost digits or members on the way is not. */
  #replaces({ text, members }: Source, result: Snapshot, path: Path): boolean {
    if (members.size > 0 || /\d{16}|\.\d{4,}[Z+-]/.test(text)) return false;
    const stored: unknown = JSON.parse(text);
    if (stored === result.form || !canWrite(result)) return false;
    return this.#offer(typeof stored === typeof result.value ? "replace" : "convert", path);
  }

  #container(result: Snapshot, origin: Origin | undefined, path: Path): string {
    const source = origin?.source;
    const isArray = result.kind === "array";
    const members = isArray ? this.#items(result, origin, path) : this.#fields(result, origin, path);
    const stored = [...(source?.members.values() ?? [])];
    const isStored = ({ head, value }: Member, at: number): boolean => head + value.text === members[at];
    if (source !== undefined && members.length === stored.length && stored.every(isStored)) return source.text;
    const inner = `${members.join(",")}${source?.tail ?? ""}`;
    return isArray ? `[${inner}]` : `{${inner}}`;
  }

  #leaf({ value, form }: Snapshot, origin: Origin | undefined, path: Path): string {
    const isLarge = typeof form === "number" && Math.abs(form) > Number.MAX_SAFE_INTEGER;
    const exact = isLarge ? this.#rounded.get(form) : undefined;
    if (typeof exact === "string") return exact;
    const replacesRounded = this.#rounded.has(Number(origin?.source?.text));
    const isComputed = isLarge && replacesRounded && Number(form.toPrecision(roundDigitsMax)) !== form;
    if (exact !== null && !isComputed && !this.#quotesRounded(form)) return toJson(value, path);
    throw new TypeError(`${describePath(path)} comes from an integer that is too large for a JavaScript number`);
  }

  /** Whether it is a text with the rounded digits of a stored integer. */
  #quotesRounded(form: unknown): boolean {
    return (typeof form === "string" ? (form.match(/\d{16,}/g) ?? []) : []).some(
      (digits) => (this.#rounded.has(Number(digits)) || this.#rounded.has(-digits)) && !this.#document.includes(digits),
    );
  }

  #fields(result: Snapshot, object: Origin | undefined, path: Path): string[] {
    const stored = object?.source?.members ?? new Map<string, never>();
    return this.#keys(result, object, path).flatMap((key) => {
      const [member, field, old] = [stored.get(key), result.members.get(key), object?.members.get(key)];
      const at = [...path, key];
      if (field === undefined) {
        // The callback has deleted the field, unless it has never seen it.
        if (old !== undefined) this.#changed.push(at);
        if (member === undefined || old !== undefined) return [];
        // A field of an object that was read as empty cannot be there in another form.
        const mayBeRead = object?.members.size !== 0 && !/\d{16}/.test(member.value.text);
        return mayBeRead && this.#offer("drop", at) ? [] : member.head + member.value.text;
      }
      const origin = this.#origins.of(field) ?? old;
      const isSupplied = object?.source !== undefined && member === undefined && origin === old;
      if (isSupplied && old !== undefined && isSame(old.seen, field) && !(canWrite(field) && this.#offer("add", at))) {
        this.#placed.set(field, old);
        return [];
      }
      return (member?.head ?? `${JSON.stringify(key)}:`) + this.#write(field, origin, at);
    });
  }

  /** The fields are in their stored order with new ones last, unless the callback has given them another. */
  #keys(result: Snapshot, object: Origin | undefined, path: Path): (string | number)[] {
    const [given, seen] = [[...result.members.keys()], [...(object?.members.keys() ?? [])]];
    const stored = [...(object?.source?.members.keys() ?? [])];
    const isInOrder = (keys: typeof given): boolean =>
      [...new Set([...keys, ...given])].filter((key) => result.members.has(key)).every((key, at) => key === given[at]);
    const isAsSeen = given.every((key, at) => key === seen[at]);
    const isKept = isAsSeen || isInOrder(stored) || isInOrder(seen) || this.#offer("order", path);
    return [...new Set(isKept ? [...stored, ...given, ...seen] : [...given, ...stored, ...seen])];
  }

  #items(result: Snapshot, array: Origin | undefined, path: Path): string[] {
    const items = [...result.members.values()];
    const origins = array ? this.#origins.ofItems(array, items, path) : items.map((item) => this.#origins.of(item));
    const old = [...(array?.members.values() ?? [])];
    const stored = [...(array?.source?.members.values() ?? [])];
    const isUnmoved = origins.length === old.length && origins.every((origin, index) => origin === old[index]);
    if (!isUnmoved) this.#changed.push(path);
    const unread = unreadItems(stored, old);
    // The path of an item is then not its stored position, so nothing can be tried out on it.
    const [offered, isChosen] = [this.#offered, this.#isChosen];
    if (unread.length > 0) [this.#offered, this.#isChosen] = [[], () => false];
    const texts = items.map((item, index) => this.#write(item, origins[index], [...path, index]));
    [this.#offered, this.#isChosen] = [offered, isChosen];
    const isUntouched = (text: string, index: number): boolean =>
      old[index]?.source === undefined ? isSame(old[index]?.seen, items[index]) : old[index].source.text === text;
    if (array?.source !== undefined && isUnmoved && texts.every(isUntouched)) {
      return stored.map(({ head, value }) => head + value.text);
    }
    for (const [index, { value }] of unread) texts.splice(index, 0, value.text);
    return texts.map((text, index) => (stored[Math.min(index, stored.length - 1)]?.head ?? "") + text);
  }
}

function withoutSource({ seen, members, hidesFields, isOpaque, isAltered }: Origin): Origin {
  return { seen, source: undefined, members, hidesFields, isOpaque, isAltered };
}

/** The stored items that a schema has left out, with their positions. */
function unreadItems(stored: readonly Member[], read: readonly Origin[]): (readonly [number, Member])[] {
  if (stored.every(({ value }, at) => value === read[at]?.source)) return [];
  const texts = new Set(read.map(({ source }) => source?.text));
  return [...stored.entries()].filter(([, { value }]) => !texts.has(value.text));
}

function canWrite({ value }: Snapshot): boolean {
  try {
    toJson(value);
    return true;
  } catch {
    return false;
  }
}
