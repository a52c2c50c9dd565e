/** How `etcdctl import` shows keys and values: escaped, and each change on one line of limited length. */

import { formatId } from "@etcd-ts/api";
import { quote, shortened } from "@etcd-ts/cli";
import { type ByteText, showKey, toBytes } from "../transfer/bytes.js";
import type { MissingLeasePolicy, Planned } from "../transfer/import-keys.js";

const excerptBytes = 120;
/** Of a long value, this much is shown before the first difference. */
const contextBytes = 30;
const listedMax = 10;

export function keyText(key: ByteText): string {
  return shortened(showKey(key));
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

export function listed(names: readonly string[]): string {
  const rest = names.length > listedMax ? ` and ${names.length - listedMax} more` : "";
  return names.slice(0, listedMax).join(", ") + rest;
}

/** `+ key  "value"` for a new key, and `~ key  "old" -> "new"` for a changed one. */
export function writeLine(
  entry: Planned,
  { policy, hidesValues }: { readonly policy: MissingLeasePolicy; readonly hidesValues: boolean },
): string {
  const { key, value, current } = entry;
  const parts = [`${current === undefined ? "+" : "~"} ${keyText(key)}`];
  if (!hidesValues && current?.value !== value) {
    parts.push(current === undefined ? valueText(value) : differenceText(current.value, value));
  }
  return [...parts, ...leaseNotes(entry, policy)].join("  ");
}

function leaseNotes({ lease, current, isLeaseMissing }: Planned, policy: MissingLeasePolicy): readonly string[] {
  if (lease === undefined) {
    return current === undefined || current.lease === "0"
      ? []
      : [`(still expires with lease ${formatId(current.lease)})`];
  }
  if (!isLeaseMissing) return [`(expires with lease ${formatId(lease.id)})`];
  return [policy === "grant" ? `(gets a new lease of ${lease.ttlSeconds} s)` : "(without its lease)"];
}

function differenceText(before: ByteText, after: ByteText): string {
  let same = 0;
  while (same < before.length && before[same] === after[same]) same++;
  const from =
    same < excerptBytes - contextBytes || Math.max(before.length, after.length) <= excerptBytes
      ? 0
      : same - contextBytes;
  return `${valueText(before, from)} -> ${valueText(after, from)}`;
}

export function valueText(value: ByteText, from = 0): string {
  const [start, end] = [characterStart(value, from), characterStart(value, from + excerptBytes)];
  const excerpt = quote(toBytes(value.slice(start, end)));
  if (start === 0 && end >= value.length) return excerpt;
  return `${start > 0 ? "..." : ""}${excerpt}${end < value.length ? "..." : ""} (${value.length} bytes)`;
}

/** Moves an offset back over the continuation bytes of UTF-8, so that no character is cut in two. */
function characterStart(value: ByteText, offset: number): number {
  let start = offset;
  while (start > Math.max(0, offset - 3) && (value.charCodeAt(start) & 0xc0) === 0x80) start--;
  return start;
}
