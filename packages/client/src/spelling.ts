/** Tells a misspelt option from a property that has nothing to do with the call. */

/** The name among `known` that `name` is a misspelling of, if any. */
export function misspeltName(name: string, known: readonly string[]): string | undefined {
  const written = plain(name);
  return known.find((each) => {
    const right = plain(each);
    if (written === `${right}id`) return true;
    // Short words differ from unrelated ones by little: "port" and "sort", "tls" and "ttl".
    const editsMax = right.length < 4 ? 0 : right.length < 8 ? 1 : 2;
    return written[0] === right[0] && isWithin(editsMax, written, right);
  });
}

function plain(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, "");
}

/**
 * Returns whether at most `edits` insertions, deletions, replacements or swaps of neighbours turn one text into the
 * other.
 */
function isWithin(edits: number, a: string, b: string): boolean {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  if (at === a.length && at === b.length) return true;
  if (edits === 0) return false;
  const after = (inA: number, inB: number): boolean => isWithin(edits - 1, a.slice(at + inA), b.slice(at + inB));
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at];
  return after(1, 0) || after(0, 1) || after(1, 1) || (isSwap && after(2, 2));
}
