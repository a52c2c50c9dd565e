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

/** With decimal units, as etcdctl writes sizes: `5.9 MB`, `64 MB`. */
export function formatSize(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  const value = bytes / 1000 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${units[power]}`;
}

/** `2030-01-31T12:00:00Z` */
export function formatDate(unixSeconds: number): string {
  return new Date(unixSeconds * 1000).toISOString().replace(".000", "");
}
