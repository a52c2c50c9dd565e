/** Numbers in the texts of findings. */

/** Of what takes less than a few seconds: `1.2 s`, `43 ms`, `210 µs`. */
export function formatMoment(seconds: number): string {
  const [value, unit] =
    seconds >= 1 ? [seconds, "s"] : seconds >= 0.001 || seconds === 0 ? [seconds * 1e3, "ms"] : [seconds * 1e6, "µs"];
  return `${Number(value.toPrecision(2))} ${unit}`;
}

/** Ids of members as etcdctl writes them. */
export function formatId(id: string): string {
  return BigInt.asUintN(64, BigInt(id)).toString(16);
}
