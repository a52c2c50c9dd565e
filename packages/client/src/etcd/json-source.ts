/** The text of each part of a JSON document, which `JSON.parse` does not give on Node 20. The document must be valid. */

export interface Source {
  readonly text: string;
  /** The fields of an object or the items of an array. As in `JSON.parse`, the last of two equal names counts. */
  readonly members: ReadonlyMap<string | number, Member>;
  /** The white space before the closing bracket. */
  readonly tail: string;
}

export interface Member {
  /** What stands between the comma and the value: white space, and a field's name. */
  readonly head: string;
  readonly value: Source;
}

const noMembers: Source["members"] = new Map();

export function sourceOf(document: string): Source {
  const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},]|[^\s[\]{},:"]+/g;
  const next = (): RegExpExecArray => tokens.exec(document) as RegExpExecArray;
  const read = (first: RegExpExecArray): Source => {
    if (first[0] !== "{" && first[0] !== "[") return { text: first[0], members: noMembers, tail: "" };
    const members = new Map<string | number, Member>();
    let end = tokens.lastIndex;
    let token = next();
    for (; token[0] !== "}" && token[0] !== "]"; token = next()) {
      if (token[0] === ",") {
        end = tokens.lastIndex;
        continue;
      }
      const [key, start] = first[0] === "{" ? [JSON.parse(token[0]) as string, next()] : [members.size, token];
      members.set(key, { head: document.slice(end, start.index), value: read(start) });
      end = tokens.lastIndex;
    }
    return { text: document.slice(first.index, tokens.lastIndex), members, tail: document.slice(end, token.index) };
  };
  return read(next());
}

/** The integers that a JavaScript number rounds, by that number. Null stands for several that are rounded to the same one. */
export function roundedIntegers(source: Source): ReadonlyMap<number, string | null> {
  const texts = new Map<number, string | null>();
  const visit = ({ text, members }: Source): void => {
    for (const { value } of members.values()) visit(value);
    if (!/^-?\d{16,}$/.test(text) || Number.isSafeInteger(Number(text))) return;
    texts.set(Number(text), (texts.has(Number(text)) ? texts.get(Number(text)) : text) === text ? text : null);
  };
  visit(source);
  return new Map([...texts].filter(([number, text]) => text !== String(number)));
}
