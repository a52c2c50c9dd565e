/** Numbers from the text of a member's `/metrics`. */

/** The value of a metric without labels. */
export function gauge(metrics: string | undefined, name: string): number | undefined {
  const value = new RegExp(`^${name} (\\S+)$`, "m").exec(metrics ?? "")?.[1];
  return value === undefined ? undefined : Number(value);
}

/** The bounds of the bucket of a histogram without labels that holds the quantile; undefined without observations. */
export function quantileBucket(
  metrics: string,
  name: string,
  quantile: number,
): { readonly lo: number; readonly hi: number; readonly count: number } | undefined {
  const count = gauge(metrics, `${name}_count`) ?? 0;
  let lo = 0;
  for (const [, bound, value] of metrics.matchAll(new RegExp(`^${name}_bucket\\{le="(.*)"\\} (\\S+)$`, "gm"))) {
    const hi = bound === "+Inf" ? Number.POSITIVE_INFINITY : Number(bound);
    if (count > 0 && Number(value) >= count * quantile) return { lo, hi, count };
    lo = hi;
  }
  return undefined;
}
