/** Durations in days, for settings that Go etcd does not have. */

import { parseDuration } from "./go-values.js";

/** Rewrites `30d` or `1d12h` in hours, which are Go's largest unit. Any other text stays as it is. */
export function daysAsHours(text: string): string {
  const inHours = text.replace(/^[-+]?\d+(\.\d+)?d/, (days) => `${Number.parseFloat(days) * 24}h`);
  return parseDuration(inHours) === undefined ? text : inHours;
}
