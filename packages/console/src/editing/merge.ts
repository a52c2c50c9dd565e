/** Combines two edits of one text, line by line. Lines keep their bytes, their endings included. */

import type { ByteText } from "../basics/bytes.js";
import { diffLines } from "../values/text-diff.js";

/** Replaces the lines `lo` to `hi` of the base, half open. */
interface Hunk {
  readonly lo: number;
  hi: number;
  readonly lines: string[];
}

/** Undefined when both change the same lines, or insert at a place that the other changes. */
export function mergeEdits(base: ByteText, mine: ByteText, theirs: ByteText): ByteText | undefined {
  const lines = base.split("\n");
  const hunks = [...hunksOf(base, mine), ...hunksOf(base, theirs)].sort((a, b) => a.lo - b.lo || a.hi - b.hi);
  const parts: (readonly string[])[] = [];
  let previous: Hunk | undefined;
  for (const hunk of hunks) {
    if (previous !== undefined && JSON.stringify(hunk) === JSON.stringify(previous)) continue;
    if (previous !== undefined && overlaps(previous, hunk)) return undefined;
    parts.push(lines.slice(previous?.hi ?? 0, hunk.lo), hunk.lines);
    previous = hunk;
  }
  return [...parts, lines.slice(previous?.hi ?? 0)].flat().join("\n");
}

/** Neighbours are independent only if each replaces its lines one for one; otherwise their order is a guess. */
function overlaps(first: Hunk, second: Hunk): boolean {
  if (second.lo !== first.hi) return second.lo < first.hi;
  return [first, second].some(({ lo, hi, lines }) => lines.length !== hi - lo);
}

function hunksOf(base: string, edited: string): readonly Hunk[] {
  const hunks: Hunk[] = [];
  let line = 0;
  for (const { kind, text } of diffLines(base, edited)) {
    if (kind !== "same") {
      const last = hunks.at(-1);
      const hunk = last?.hi === line ? last : { lo: line, hi: line, lines: [] };
      if (hunk !== last) hunks.push(hunk);
      if (kind === "added") hunk.lines.push(text);
      else hunk.hi++;
    }
    if (kind !== "added") line++;
  }
  return hunks;
}
