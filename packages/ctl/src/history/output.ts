/** The history of a key as text and as JSON. */

import { decodeUtf8, encodeBase64 } from "@etcd-ts/api";
import { hexEscaped, printable } from "@etcd-ts/cli";
import { leaseHex } from "../printer.js";
import type { Audit, AuditFile, Author, Gap } from "./audit-logs.js";
import type { KeyChange, KeyHistory, KeyState } from "./changes.js";
import { lineDifference } from "./difference.js";

export function historyText(history: KeyHistory, audit: Audit | undefined, { hex }: { readonly hex: boolean }): string {
  const { compactedRevision, changes } = history;
  const blocks = changes.map((change) => [
    headOf(change, audit),
    ...(audit === undefined ? [] : authorLines(audit.authors.get(change.revision) ?? [])),
    ...differenceLines(change, { hex }),
  ]);
  const notes = [
    ...(changes.length === 0
      ? [`The key has no changes${compactedRevision > 0 ? " since the last compaction" : ""}.`]
      : []),
    ...(compactedRevision > 0
      ? [`The cluster was compacted at revision ${compactedRevision}, so earlier changes are gone.`]
      : []),
    ...(audit === undefined ? [] : auditNotes(history, audit)),
  ];
  return [...blocks, ...(notes.length > 0 ? [notes] : [])].map((lines) => `${lines.join("\n")}\n`).join("\n");
}

/** Keys and values are in base64, as in the JSON of `get`. */
export function historyJson({ key, compactedRevision, changes }: KeyHistory, audit: Audit | undefined): string {
  const rows = changes.map((change) => ({
    revision: change.revision,
    type: change.after === undefined ? "DELETE" : "PUT",
    value: change.after && encodeBase64(change.after.value),
    lease: change.after?.lease ? leaseHex(change.after.lease) : undefined,
    ...timeOf(change, audit),
    authors: audit && (audit.authors.get(change.revision) ?? []),
  }));
  return `${JSON.stringify({ key: encodeBase64(Buffer.from(key)), compactedRevision, changes: rows, auditLogs: audit?.files })}\n`;
}

/** An audit log has the exact time, and a member's record is up to a second late. */
function timeOf(
  { revision, time }: KeyChange,
  audit: Audit | undefined,
): { readonly time?: string; readonly before?: string } {
  const [author] = audit?.authors.get(revision) ?? [];
  if (author?.certainty === "certain" && author.time !== undefined) return { time: author.time };
  if (time === undefined) return {};
  const text = new Date(time.timeMs).toISOString();
  return time.isUpperBound ? { before: text } : { time: text };
}

function headOf(change: KeyChange, audit: Audit | undefined): string {
  const { revision, before, after, isOldest } = change;
  const what =
    after === undefined ? "deleted" : isOldest ? "oldest value kept" : before === undefined ? "created" : "changed";
  const { time, before: bound } = timeOf(change, audit);
  const when = time === undefined ? (bound === undefined ? "" : `, before ${bound}`) : `, ${time}`;
  return `revision ${revision}, ${what}${printable(when.replace(/\.\d+Z$/, "Z"))}`;
}

function authorLines(authors: readonly Author[]): readonly string[] {
  if (authors.length === 0) return ["by: not in these audit logs"];
  return authors.map(({ certainty, action, user, commonName, address, code }) => {
    if (action === "lease_expired") return "by: the expiry of its lease";
    const who = user ?? (commonName === undefined ? "no user" : `no user, certificate ${commonName}`);
    const label = { certain: "by", probable: "probably by", possible: "possibly by" }[certainty];
    return printable(`${label}: ${who} from ${address}, ${action}${code === "OK" ? "" : `, which ended with ${code}`}`);
  });
}

function differenceLines({ before, after }: KeyChange, { hex }: { readonly hex: boolean }): readonly string[] {
  const linesOf = (state: KeyState | undefined): readonly string[] => {
    if (state === undefined) return [];
    const text = hex ? undefined : decodeUtf8(state.value, 0, state.value.length);
    return text === undefined ? [hexEscaped(state.value)] : text.split("\n");
  };
  const isSame = before !== undefined && after !== undefined && Buffer.compare(before.value, after.value) === 0;
  const lease =
    after !== undefined && after.lease !== (before?.lease ?? 0n)
      ? [`lease: ${after.lease === 0n ? "none" : leaseHex(after.lease)}`]
      : [];
  return [...lease, ...(isSame ? ["the value is the same"] : lineDifference(linesOf(before), linesOf(after)))];
}

function auditNotes({ changes }: KeyHistory, { authors, files }: Audit): readonly string[] {
  const missing = changes.filter(({ revision }) => !authors.has(revision)).length;
  const gaps = files.flatMap(({ path, gaps, unlistedGaps }) => [
    ...gaps.map((gap) => `${printable(path)} has a gap${placeOf(gap)}: ${gapText(gap)}.`),
    ...(unlistedGaps > 0 ? [`${printable(path)} has ${unlistedGaps} more gaps.`] : []),
  ]);
  if (missing === 0) return gaps;
  return [
    `The audit logs lack ${missing} of ${changes.length} changes. Each member logs only its own calls, Go etcd logs none, and a member that is killed loses its last lines.`,
    ...files.map(coverageOf),
    ...gaps,
  ];
}

function gapText({ kind, lines }: Gap): string {
  const count = `${lines} ${lines === 1 ? "line" : "lines"}`;
  return kind === "dropped" ? `the member dropped ${count}` : `${count} cannot be read`;
}

function placeOf({ afterRevision, beforeRevision }: Gap): string {
  if (afterRevision === undefined) return beforeRevision === undefined ? "" : ` before revision ${beforeRevision}`;
  return beforeRevision === undefined
    ? ` after revision ${afterRevision}`
    : ` between revisions ${afterRevision} and ${beforeRevision}`;
}

function coverageOf({ path, firstRevision, lastRevision }: AuditFile): string {
  const range =
    firstRevision === undefined
      ? "has no call with a revision"
      : `reaches from revision ${firstRevision} to ${lastRevision}`;
  return `${printable(path)} ${range}.`;
}
