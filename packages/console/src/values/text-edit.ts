/**
 * Editing a text without changing bytes that the user did not touch. A text area turns CRLF and CR into LF, so the line
 * endings are put back from the text before the edit. CodeMirror has `editing/line-endings.ts` for that.
 *
 * Source: html.spec.whatwg.org/multipage/form-elements.html#the-textarea-element (API value).
 */

import { withLineFeeds } from "@etcd-ts/ctl/transfer";
import { type ByteText, decodeText } from "../basics/bytes.js";
import { diffLines } from "./text-diff.js";
import { hasControls } from "./value-kind.js";

const lineEnding = /\r\n|\r|\n/g;

/** Undefined for a binary value, which cannot be edited as text. */
export function editableText(value: ByteText): string | undefined {
  const text = decodeText(value);
  return text === undefined || hasControls(text) ? undefined : text;
}

export function lineEndingsOf(text: string): readonly string[] {
  return text.match(lineEnding) ?? [];
}

/**
 * The text after `withLineFeeds(original)` was edited into `edited`. Unchanged and changed lines keep their line endings;
 * new lines get the ending that most lines have.
 */
export function editedText(original: string, edited: string): string {
  if (!original.includes("\r")) return edited;
  const endings = lineEndingsOf(original);
  const usual = usualEnding(endings);
  const sources = sourceLines(withLineFeeds(original), edited);
  let line = 0;
  return edited.replace(/\n/g, () => endings[sources[line++] ?? -1] ?? usual);
}

/** For each line of `after`, the index of the line of `before` that it came from; undefined for a new line. */
function sourceLines(before: string, after: string): readonly (number | undefined)[] {
  const sources: (number | undefined)[] = [];
  let removed: number[] = [];
  let addedCount = 0;
  // Replaced lines are paired from the end: when a line is split or joined, the ending stays with the last part.
  const flush = (): void => {
    for (let back = addedCount; back > 0; back--) sources.push(removed.at(-back));
    removed = [];
    addedCount = 0;
  };
  for (const { kind, before: number = 0 } of diffLines(before, after)) {
    if (kind === "removed") removed.push(number - 1);
    else if (kind === "added") addedCount++;
    else {
      flush();
      sources.push(number - 1);
    }
  }
  flush();
  return sources;
}

/** The most frequent one; LF if there is none. */
export function usualEnding(endings: readonly string[]): string {
  const count = (ending: string): number => endings.filter((each) => each === ending).length;
  return ["\n", "\r\n", "\r"].reduce((best, ending) => (count(ending) > count(best) ? ending : best));
}
