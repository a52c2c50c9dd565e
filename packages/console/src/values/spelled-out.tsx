/** Text in which the characters that cannot be seen are named. */

import type { ComponentChildren } from "preact";

const invisible = /((?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}])/u;
const invisibleOrOuterSpace = /((?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}]|^ | $)/u;
const names: Readonly<Record<string, string>> = { " ": "SPACE", "\t": "TAB", "\n": "LF", "\r": "CR" };

const kindsMax = 4;

/** One of each kind of invisible character in a text, outer spaces included, and at most `kindsMax`. */
export function invisibleKindsIn(text: string): readonly string[] {
  const kinds = new Set<string>();
  for (const [character] of text.matchAll(new RegExp(invisibleOrOuterSpace, "gu"))) {
    if (kinds.add(character).size === kindsMax) break;
  }
  return [...kinds];
}

/** With `keepsTabs` a tab keeps its width, for indented lines, and the style sheet draws an arrow in it. */
export function spelledOut(text: string, { keepsTabs = false, namesOuterSpaces = false } = {}): ComponentChildren {
  return text.split(namesOuterSpaces ? invisibleOrOuterSpace : invisible).map((part, index) => {
    if (index % 2 === 0) return part;
    const isKept = keepsTabs && part === "\t";
    const code = (part.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
    return (
      <span key={index} class={isKept ? "tab-character" : "invisible-character"}>
        {isKept ? part : (names[part] ?? `U+${code}`)}
      </span>
    );
  });
}
