/**
 * Finds the smallest edit of a stored document that a schema reads as the whole value that the callback of `update` has returned.
 * A schema is known only by what it reads, so each candidate is read back.
 */

import { withoutMark } from "./codec.js";
import { agrees, type Difference, differences } from "./json-compare.js";
import { type Draft, type Extra, idOf, type JsonEdit } from "./json-edit.js";
import { describePath, type Path, toJson } from "./json-value.js";
import { isSame, orderOf, partAt, type Snapshot, snapshotOf } from "./snapshot.js";

export interface Merged {
  readonly document: string;
  /** What the document is read as. */
  readonly value: unknown;
}

interface Attempt {
  readonly extras: readonly Extra[];
  readonly draft: Draft;
  /** Undefined if the schema refuses the draft. */
  readonly found: Snapshot | undefined;
  /** The parts that are not read as they were meant. */
  readonly faults: readonly Path[];
}

/** The search ends after this many reads, or this many characters. An ordinary update needs one read. */
const readsMax = 500;
const readCharactersMax = 4_000_000;
/** The most extras that are tried one by one. */
const singlesMax = 50;

export class JsonMerge {
  readonly #edit: JsonEdit;
  readonly #result: Snapshot;
  readonly #decode: (document: string) => unknown;
  #readCount = 0;
  #readCharacters = 0;
  #firstError: unknown;
  #keepsOrder = false;
  #reference: Promise<Snapshot | undefined> | undefined;
  /** The fields that the schema computes from others, by `idOf` their paths. */
  readonly #computed: Set<string> = new Set();

  constructor(edit: JsonEdit, result: Snapshot, decode: (document: string) => unknown) {
    this.#edit = edit;
    this.#result = result;
    this.#decode = decode;
  }

  /** `draft` has no extras. Rejects with the schema's error or a TypeError if there is no such edit. */
  async find(draft: Draft): Promise<Merged> {
    const first = await this.#attempt([], await this.#inOrder(draft));
    const best = isRight(first) ? first : await this.#widen(first);
    const disguise = best?.extras.find((extra) => this.#edit.disguises(extra, best.draft));
    if (disguise !== undefined) {
      throw new TypeError(
        `${describePath(disguise.path)} cannot be traced to its stored item, because the schema reorders or replaces the items; use put with "ifRevision"`,
      );
    }
    if (best?.found !== undefined) return { document: best.draft.document, value: best.found.value };
    if (first.found === undefined) throw this.#firstError;
    throw new TypeError(
      `${describePath(first.faults[0] ?? [])} would not be read as the callback has returned it, because the schema transforms it or does not read what is stored; use put with "ifRevision"`,
    );
  }

  /** Fields keep their stored order, unless that is read in another order than the callback's is. */
  async #inOrder(draft: Draft): Promise<Draft> {
    if (!draft.offered.some(({ kind }) => kind === "order")) return draft;
    const kept = this.#edit.draft(this.#result, ({ kind }) => kind === "order");
    const [one, other] = [await this.#read(draft.document), await this.#read(kept.document)];
    this.#keepsOrder = one === undefined || (other !== undefined && orderOf(one) === orderOf(other));
    return this.#keepsOrder ? kept : draft;
  }

  /** Writes more and more of the parts around the faults as the callback has returned them. */
  async #widen(first: Attempt): Promise<Attempt | undefined> {
    const offered = first.draft.offered.filter(({ kind }) => kind !== "order");
    const faults = first.found === undefined ? first.draft.changed : first.faults;
    const depth = faults.reduce((most, { length }) => Math.max(most, length), 0);
    const tried = new Set<string>();
    for (let up = 0; up <= depth; up++) {
      const scopes = new Set(faults.map((path) => idOf(path.slice(0, Math.max(0, path.length - up)))));
      const near = offered.filter(({ path }) => [...path, 0].some((_, end) => scopes.has(idOf(path.slice(0, end)))));
      const only = (...kinds: Extra["kind"][]): Extra[] => near.filter(({ kind }) => kinds.includes(kind));
      const drops: Extra[] = [];
      for (const extra of only("drop")) if (await this.#isRead(first, extra.path)) drops.push(extra);
      const candidates = [
        only("add"),
        ...drops.slice(0, singlesMax).map((drop) => [drop]),
        [...only("add", "replace"), ...drops],
        [...only("add", "replace", "convert"), ...drops],
      ];
      for (const extras of candidates) {
        const id = JSON.stringify(extras);
        if (extras.length === 0 || tried.has(id) || (tried.size > 1 && this.#isSpent)) continue;
        tried.add(id);
        let attempt = await this.#attempt(extras);
        // A field that the schema transforms must keep its text.
        const faulty = new Set(attempt.faults.map(idOf));
        const rest = extras.filter(({ path }) => !faulty.has(idOf(path)));
        if (rest.length < extras.length) attempt = await this.#attempt(rest);
        if (isRight(attempt)) return this.#narrow(attempt);
      }
    }
    return undefined;
  }

  /** Takes back the extras that are not needed. Fields of an old form stay dropped, so that they cannot be read again. */
  async #narrow(attempt: Attempt): Promise<Attempt> {
    let best = attempt;
    const doubtful = attempt.extras.filter(({ kind }) => kind !== "drop");
    for (const extra of doubtful.length > singlesMax ? [] : doubtful) {
      if (this.#isSpent) break;
      const smaller = await this.#attempt(best.extras.filter((other) => other !== extra));
      if (isRight(smaller)) best = smaller;
    }
    return best;
  }

  /** Whether the schema reads all of a stored part, so that it is in the callback's value in another form. */
  async #isRead(first: Attempt, path: Path): Promise<boolean> {
    if (first.found === undefined || this.#isSpent) return false;
    const probe = new Probe(first.draft.document);
    const members = [...(partAt(snapshotOf(probe.root), path)?.members.keys() ?? [])];
    for (const key of members) if (!(await this.#isRead(first, [...path, key]))) return false;
    if (members.length > 0) return true;
    const without = await this.#read(probe.set(path, undefined).document);
    return without === undefined || differsSteadily(first.found, without, await this.#read(first.draft.document));
  }

  async #attempt(extras: readonly Extra[], draft: Draft = this.#draft(extras)): Promise<Attempt> {
    const found = await this.#read(draft.document);
    if (found === undefined) return { extras, draft, found, faults: [] };
    const all = differences(this.#result, found, draft);
    const faults: Path[] = [];
    for (const difference of all) {
      if (difference.kind === "unchanged") continue;
      const isMeant = difference.kind !== "wrong" && agrees(difference, found, await this.#asPut(), draft);
      if (!isMeant) faults.push(difference.path);
    }
    faults.push(...(await this.#unstable(all, draft, found)));
    const drifted = all.filter(({ kind }) => kind === "unchanged").map(({ path }) => path);
    // Extras may be the very reason why a field is read differently.
    if (extras.every(({ kind }) => kind === "add")) await this.#findComputed(drifted, extras, draft, found);
    return { extras, draft, found, faults: [...faults, ...drifted.filter((path) => !this.#computed.has(idOf(path)))] };
  }

  /** A transformation such as `trim` does no harm, because its output is read as itself. */
  async #unstable(all: readonly Difference[], draft: Draft, found: Snapshot): Promise<Path[]> {
    const paths = all.filter(({ kind }) => kind === "normalized").map(({ path }) => path);
    if (paths.length === 0) return [];
    const probe = new Probe(draft.document);
    for (const path of paths) probe.set(path, partAt(found, path)?.value);
    const again = await this.#read(probe.document);
    return paths.filter((path) => again === undefined || !isSame(partAt(again, path), partAt(found, path)));
  }

  /** A field is computed if writing it has no effect, or is refused. A default is not. */
  async #findComputed(all: readonly Path[], extras: readonly Extra[], draft: Draft, found: Snapshot): Promise<void> {
    const added = new Set(extras.map(({ path }) => idOf(path)));
    const paths = all.filter((path) => !added.has(idOf(path)) && !this.#computed.has(idOf(path)));
    if (paths.length === 0) return;
    const writes = paths.flatMap((path) => (["add", "replace", "convert"] as const).map((kind) => ({ kind, path })));
    const written = await this.#read(this.#draft([...extras, ...writes]).document);
    if (written === undefined && paths.length > 1) {
      // The same field of all items is tried at once.
      const fieldOf = (path: Path): string => idOf(path.filter((key) => typeof key === "string"));
      const fields = new Set(paths.map(fieldOf));
      for (const field of fields.size > 1 ? fields : []) {
        await this.#findComputed(
          paths.filter((path) => fieldOf(path) === field),
          extras,
          draft,
          found,
        );
      }
      if (fields.size > 1) return;
    }
    const again = await this.#read(draft.document);
    for (const path of paths) {
      const [before, after] = [partAt(found, path), written && partAt(written, path)];
      if (isSame(after, partAt(this.#result, path))) continue;
      const isGenerated = again !== undefined && !isSame(before, partAt(again, path));
      if (written === undefined || isSame(before, after) || isGenerated) this.#computed.add(idOf(path));
    }
  }

  /** What the result is read as without any stored field that it does not name. */
  #asPut(): Promise<Snapshot | undefined> {
    const read = async (): Promise<Snapshot | undefined> => {
      let whole: Snapshot | undefined;
      try {
        whole = await this.#read(toJson(this.#result.value));
      } catch {
        // Parts that the callback has left alone may be no JSON.
      }
      return whole ?? this.#read(this.#edit.draft(this.#result, ({ kind }) => kind === "drop").document);
    };
    this.#reference ??= read();
    return this.#reference;
  }

  get #isSpent(): boolean {
    return this.#readCount >= readsMax || this.#readCharacters >= readCharactersMax;
  }

  #draft(extras: readonly Extra[]): Draft {
    const chosen = new Set(extras.map(({ kind, path }) => kind + idOf(path)));
    return this.#edit.draft(this.#result, ({ kind, path }) =>
      kind === "order" ? this.#keepsOrder : chosen.has(kind + idOf(path)),
    );
  }

  async #read(document: string): Promise<Snapshot | undefined> {
    this.#readCount++;
    this.#readCharacters += document.length;
    try {
      return snapshotOf(await this.#decode(document));
    } catch (error) {
      this.#firstError ??= error;
      return undefined;
    }
  }
}

/** A document that is changed only to see how the schema reads it. */
class Probe {
  root: unknown;

  constructor(document: string) {
    this.root = JSON.parse(withoutMark(document));
  }

  get document(): string {
    return JSON.stringify(this.root, (_, value) => (typeof value === "bigint" ? String(value) : value));
  }

  set(path: Path, value: unknown): this {
    const own = (part: unknown, key: string | number): unknown =>
      Object.getOwnPropertyDescriptor(Object(part), key)?.value;
    const parent = ["root", ...path].slice(0, -1).reduce<unknown>(own, this);
    Reflect.set(Object(parent), path.at(-1) ?? "root", value);
    return this;
  }
}

function isRight({ found, faults }: Attempt): boolean {
  return found !== undefined && faults.length === 0;
}

/** Whether `other` differs from `one` in a part that is the same when the document of `one` is read `again`. */
function differsSteadily(one: Snapshot | undefined, other: Snapshot | undefined, again: Snapshot | undefined): boolean {
  if (isSame(one, again)) return !isSame(one, other);
  const keys = new Set([...(one?.members.keys() ?? []), ...(other?.members.keys() ?? [])]);
  return [...keys].some((key) =>
    differsSteadily(one?.members.get(key), other?.members.get(key), again?.members.get(key)),
  );
}
