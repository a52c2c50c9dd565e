/** The difference between two texts, line by line. */

const contextLines = 2;
/** Above this many pairs of lines, the part between the common beginning and end is shown as replaced. */
const comparisonsMax = 4_000_000;

/** Each line begins with `-`, `+` or a space. `...` stands for unchanged lines that are left out. */
export function lineDifference(before: readonly string[], after: readonly string[]): readonly string[] {
  let [head, tail] = [0, 0];
  const shared = Math.min(before.length, after.length);
  while (head < shared && before[head] === after[head]) head++;
  while (head + tail < shared && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const lines = [
    ...before.slice(0, head).map((line) => `  ${line}`),
    ...edits(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...before.slice(before.length - tail).map((line) => `  ${line}`),
  ];
  const isShown = lines.map((_, at) =>
    lines.slice(Math.max(0, at - contextLines), at + contextLines + 1).some((line) => line[0] !== " "),
  );
  return lines.flatMap((line, at) => (isShown[at] ? line : at === 0 || isShown[at - 1] ? "..." : []));
}

/** By the longest common subsequence. */
function edits(before: readonly string[], after: readonly string[]): readonly string[] {
  const width = after.length + 1;
  if ((before.length + 1) * width > comparisonsMax)
    return [...before.map((line) => `- ${line}`), ...after.map((line) => `+ ${line}`)];
  const lengths = new Uint16Array((before.length + 1) * width);
  const common = (i: number, j: number): number => lengths[i * width + j] ?? 0;
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      lengths[i * width + j] =
        before[i] === after[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  const lines: string[] = [];
  for (let [i, j] = [0, 0]; i < before.length || j < after.length;) {
    if (before[i] === after[j]) {
      lines.push(`  ${before[i++]}`);
      j++;
    } else if (j === after.length || (i < before.length && common(i + 1, j) >= common(i, j + 1)))
      lines.push(`- ${before[i++]}`);
    else lines.push(`+ ${after[j++]}`);
  }
  return lines;
}
