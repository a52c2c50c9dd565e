/** The rule for work that no client waits for: it takes a tenth of the time, and so slows down on a busy machine. */

const pauseFactor = 9;
/** These limits give every task a least rate of progress. A pass is all the steps over one database. */
const pauseMsMax = { step: 1000, pass: 3_600_000 } as const;

/** The pause after a step or a pass that took `tookMs`. */
export function backgroundPauseMs(after: "step" | "pass", tookMs: number): number {
  return Math.min(pauseFactor * tookMs, pauseMsMax[after]);
}
