/** The text of each part of a JSON document, which `JSON.parse` does not give on Node 20. The document must be valid. */

export interface Member {
  /** What stands between the comma and the value: white space, and a field's name. */
  readonly head: string;
  readonly value: Source;
}

interface Scanned {
  readonly text: string;
  /** The position after each object and array, by that of its opening bracket. */
  readonly ends: ReadonlyMap<number, number>;
}

const noMembers: ReadonlyMap<never, never> = new Map<never, never>();
const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;

/** A part is divided into its members only when they are read, because an update leaves most parts as they are. */
export class Source {
  readonly text: string;
  /** Its position in the document. */
  readonly start: number;
  readonly #document: Scanned;
  #members: ReadonlyMap<string | number, Member> | undefined;

  constructor(document: Scanned, start: number) {
    this.#document = document;
    this.start = start;
    this.text = document.text.slice(start, document.ends.get(start) ?? endOfLeaf(document.text, start));
  }

  /** The fields of an object or the items of an array. As in `JSON.parse`, the last of two equal names counts. */
  get members(): ReadonlyMap<string | number, Member> {
    this.#members ??= isOpening(this.text.charCodeAt(0)) ? this.#divide() : noMembers;
    return this.#members;
  }

  /** The white space before the closing bracket. */
  get tail(): string {
    const inner = isOpening(this.text.charCodeAt(0)) ? this.text.slice(1, -1) : "";
    return inner.slice(inner.trimEnd().length);
  }

  #divide(): ReadonlyMap<string | number, Member> {
    const { text } = this.#document;
    const members = new Map<string | number, Member>();
    for (let headStart = this.start + 1; ;) {
      let at = skipSpace(text, headStart);
      if (isClosing(text.charCodeAt(at))) return members;
      let key: string | number = members.size;
      if (this.text[0] === "{") {
        const end = endOfLeaf(text, at);
        key = text.slice(at + 1, end - 1);
        if (key.includes("\\")) key = JSON.parse(text.slice(at, end)) as string;
        at = skipSpace(text, text.indexOf(":", end) + 1);
      }
      const value = new Source(this.#document, at);
      members.set(key, { head: text.slice(headStart, at), value });
      headStart = skipSpace(text, at + value.text.length) + 1;
      if (text.charCodeAt(headStart - 1) !== comma) return members;
    }
  }
}

export function sourceOf(text: string): Source {
  const ends = new Map<number, number>();
  const open: number[] = [];
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === quote) at = endOfLeaf(text, at) - 1;
    else if (isOpening(code)) open.push(at);
    else if (isClosing(code)) ends.set(open.pop() as number, at + 1);
  }
  // `\s` includes a byte order mark.
  return new Source({ text, ends }, text.search(/\S/));
}

function endOfLeaf(text: string, start: number): number {
  let at = start + 1;
  if (text.charCodeAt(start) === quote) {
    for (; at < text.length && text.charCodeAt(at) !== quote; at++) if (text.charCodeAt(at) === backslash) at++;
    return at + 1;
  }
  for (; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === comma || isClosing(code) || isSpace(code)) break;
  }
  return at;
}

function skipSpace(text: string, start: number): number {
  let at = start;
  while (isSpace(text.charCodeAt(at))) at++;
  return at;
}

function isSpace(code: number): boolean {
  return code <= 0x20;
}

function isOpening(code: number): boolean {
  return code === 0x5b || code === 0x7b;
}

function isClosing(code: number): boolean {
  return code === 0x5d || code === 0x7d;
}

/** The integers that a JavaScript number rounds, by that number. Null stands for several that are rounded to the same one. */
export function roundedIntegers(source: Source): ReadonlyMap<number, string | null> {
  const texts = new Map<number, string | null>();
  const visit = (part: Source): void => {
    const { text } = part;
    if (!/\d{16}/.test(text)) return;
    for (const { value } of part.members.values()) visit(value);
    if (!/^-?\d{16,}$/.test(text) || Number.isSafeInteger(Number(text))) return;
    texts.set(Number(text), (texts.has(Number(text)) ? texts.get(Number(text)) : text) === text ? text : null);
  };
  visit(source);
  return new Map([...texts].filter(([number, text]) => text !== String(number)));
}
