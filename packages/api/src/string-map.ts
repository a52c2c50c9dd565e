/**
 * A map and a set for strings that may be very long, as the keys of the store may be. V8 hashes a string of more than 16,383
 * characters by its length alone, so in a `Map` each lookup compares it with all others of that length. Such a key is
 * therefore looked up piece by piece in a tree. Both keep the order of insertion, as `Map` does.
 *
 * Source: V8 src/objects/string.h kMaxHashCalcLength.
 */

const pieceLength = 16_383;

/** It stands for the text of all pieces from the root down to it. */
interface Piece {
  readonly text: string;
  readonly parent: Piece | undefined;
  readonly children: Map<string, Piece>;
}

export class StringMap<Value> {
  readonly #values = new Map<string | Piece, Value>();
  #root: Piece | undefined;

  constructor(entries: Iterable<readonly [string, Value]> = []) {
    for (const [key, value] of entries) this.set(key, value);
  }

  get size(): number {
    return this.#values.size;
  }

  has(key: string): boolean {
    const found = this.#find(key);
    return found !== undefined && this.#values.has(found);
  }

  get(key: string): Value | undefined {
    const found = this.#find(key);
    return found === undefined ? undefined : this.#values.get(found);
  }

  set(key: string, value: Value): this {
    this.#values.set(key.length <= pieceLength ? key : this.#addPieces(key), value);
    return this;
  }

  /** False when there was no such entry. */
  delete(key: string): boolean {
    const found = this.#find(key);
    if (found === undefined || !this.#values.delete(found)) return false;
    if (typeof found !== "string") this.#removeUnused(found);
    return true;
  }

  values(): IterableIterator<Value> {
    return this.#values.values();
  }

  *keys(): IterableIterator<string> {
    for (const key of this.#values.keys()) yield textOf(key);
  }

  *[Symbol.iterator](): IterableIterator<[string, Value]> {
    for (const [key, value] of this.#values) yield [textOf(key), value];
  }

  #find(key: string): string | Piece | undefined {
    if (key.length <= pieceLength) return key;
    let piece = this.#root;
    for (let at = 0; piece !== undefined && at < key.length; at += pieceLength)
      piece = piece.children.get(key.slice(at, at + pieceLength));
    return piece;
  }

  #addPieces(key: string): Piece {
    this.#root ??= { text: "", parent: undefined, children: new Map() };
    let parent = this.#root;
    for (let at = 0; at < key.length; at += pieceLength) {
      const text = key.slice(at, at + pieceLength);
      const piece = parent.children.get(text) ?? { text, parent, children: new Map() };
      parent.children.set(text, piece);
      parent = piece;
    }
    return parent;
  }

  #removeUnused(last: Piece): void {
    for (let piece = last; piece.parent !== undefined; piece = piece.parent) {
      if (piece.children.size > 0 || this.#values.has(piece)) return;
      piece.parent.children.delete(piece.text);
    }
  }
}

export type ReadonlyStringMap<Value> = Omit<StringMap<Value>, "delete" | "set">;

export class StringSet {
  readonly #members = new StringMap<undefined>();

  constructor(members: Iterable<string> = []) {
    for (const member of members) this.add(member);
  }

  get size(): number {
    return this.#members.size;
  }

  has(member: string): boolean {
    return this.#members.has(member);
  }

  add(member: string): void {
    this.#members.set(member, undefined);
  }

  delete(member: string): boolean {
    return this.#members.delete(member);
  }

  [Symbol.iterator](): IterableIterator<string> {
    return this.#members.keys();
  }
}

function textOf(key: string | Piece): string {
  if (typeof key === "string") return key;
  let text = "";
  for (let piece: Piece | undefined = key; piece !== undefined; piece = piece.parent) text = piece.text + text;
  return text;
}
