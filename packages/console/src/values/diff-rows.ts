/** Arranges the lines of a diff for display: unchanged runs are folded, and each changed line knows its counterpart. */

import type { DiffLine } from "./text-diff.js";

export type DiffRow =
  | { readonly kind: "gap"; readonly count: number }
  /** The same line on both sides if it is unchanged; one side is undefined for a line that was only added or removed. */
  | { readonly kind: "pair"; readonly old: DiffLine | undefined; readonly now: DiffLine | undefined };

/** Unchanged lines shown before and after a change. */
const contextLines = 3;

export function diffRows(lines: readonly DiffLine[], { isFolded }: { readonly isFolded: boolean }): readonly DiffRow[] {
  const pairs = pairsOf(lines);
  if (!isFolded) return pairs;
  const isNear = pairs.map(() => false);
  for (const [index, { old, now }] of pairs.entries()) {
    if (old !== now) isNear.fill(true, Math.max(0, index - contextLines), index + contextLines + 1);
  }
  const runs: (readonly DiffRow[])[] = [];
  for (let start = 0, end = 0; start < pairs.length; start = end) {
    while (end < pairs.length && isNear[end] === isNear[start]) end++;
    // A gap of one line would take as much space as the line.
    runs.push(isNear[start] || end - start === 1 ? pairs.slice(start, end) : [{ kind: "gap", count: end - start }]);
  }
  return runs.flat();
}

type Pair = Extract<DiffRow, { kind: "pair" }>;

function pairsOf(lines: readonly DiffLine[]): readonly Pair[] {
  const pairs: Pair[] = [];
  let removed: DiffLine[] = [];
  let added: DiffLine[] = [];
  const flush = (): void => {
    const count = Math.max(removed.length, added.length);
    for (let at = 0; at < count; at++) pairs.push({ kind: "pair", old: removed[at], now: added[at] });
    removed = [];
    added = [];
  };
  for (const line of lines) {
    if (line.kind === "removed") removed.push(line);
    else if (line.kind === "added") added.push(line);
    else {
      flush();
      pairs.push({ kind: "pair", old: line, now: line });
    }
  }
  flush();
  return pairs;
}
