/** What an operator can do about a data directory that a member refuses: the last sentence of each such error. */

const guide = "docs/operations/troubleshooting.md";

/** The way out when this member's data cannot be used. */
export const replaceOrRestore: string =
  'if the other members have a quorum, replace this member ("etcdctl member replace"); ' +
  `otherwise restore a backup ("etcdutl snapshot restore"); see ${guide}`;

/** One line: what was found, then what to do about it. */
export function withAdvice(finding: string, advice: string = replaceOrRestore): string {
  return `${finding}. No data was deleted. To recover: ${advice}`;
}
