/** Finds the callers of a key's changes in the members' audit logs, and the gaps in those logs. */

import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream";
import { createGunzip } from "node:zlib";
import { ExitCode, ExitError, fileErrorText } from "@etcd-ts/cli";
import { type AuditLine, type Certainty, certaintyOf, isMatchedByTime } from "./audit-line.js";
import type { KeyChange, KeyHistory } from "./changes.js";

export interface Author {
  readonly certainty: Certainty;
  /** The name of the method, such as `Put`, or `lease_expired`. */
  readonly action: string;
  readonly user: string | undefined;
  readonly commonName: string | undefined;
  readonly address: string | undefined;
  readonly code: string | undefined;
  readonly time: string | undefined;
}

/** Lines are missing between the revisions. Either is undefined at the beginning or the end of the file. */
export interface Gap {
  readonly kind: "dropped" | "unreadable";
  lines: number;
  readonly afterRevision: number | undefined;
  beforeRevision: number | undefined;
}

export interface AuditFile {
  readonly path: string;
  firstRevision: number | undefined;
  lastRevision: number | undefined;
  readonly gaps: Gap[];
  /** Further gaps, which are only counted. */
  unlistedGaps: number;
}

export interface Audit {
  /** By revision. Only the most certain ones are kept. */
  readonly authors: ReadonlyMap<number, readonly Author[]>;
  readonly files: readonly AuditFile[];
}

const certainties: readonly Certainty[] = ["possible", "probable", "certain"];
const authorsMax = 8;
const gapsMax = 20;

export async function readAuditLogs(paths: readonly string[], history: KeyHistory): Promise<Audit> {
  const key = Buffer.from(history.key);
  const byRevision = new Map(history.changes.map((change) => [change.revision, [change]]));
  const authors = new Map<number, readonly Author[]>();
  const match = (line: AuditLine): void => {
    const changes: readonly KeyChange[] = isMatchedByTime(line, key)
      ? history.changes
      : (byRevision.get(line.revision ?? 0) ?? []);
    for (const change of changes) {
      const certainty = certaintyOf(line, key, change);
      if (certainty !== undefined)
        authors.set(change.revision, withAuthor(authors.get(change.revision) ?? [], authorOf(line, certainty)));
    }
  };
  const files: AuditFile[] = [];
  for (const path of new Set(paths)) {
    try {
      files.push(await readFile(path, match));
    } catch (error) {
      throw new ExitError(ExitCode.io, `the audit log ${path} cannot be read: ${fileErrorText(error, path)}`);
    }
  }
  return { authors, files };
}

async function readFile(path: string, match: (line: AuditLine) => void): Promise<AuditFile> {
  const file: AuditFile = { path, firstRevision: undefined, lastRevision: undefined, gaps: [], unlistedGaps: 0 };
  const addGap = (kind: Gap["kind"], lines: number): void => {
    const last = file.gaps.at(-1);
    if (last?.kind === kind && last.beforeRevision === undefined) last.lines += lines;
    else if (file.gaps.length === gapsMax) file.unlistedGaps++;
    else file.gaps.push({ kind, lines, afterRevision: file.lastRevision, beforeRevision: undefined });
  };
  const raw = createReadStream(path);
  // The pipeline passes an error on to its last stream, where the loop below gets it.
  const input = path.endsWith(".gz") ? pipeline(raw, createGunzip(), () => {}) : raw;
  for await (const text of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY })) {
    if (text === "") continue;
    try {
      const line = JSON.parse(text) as AuditLine;
      if (typeof line.dropped === "number") addGap("dropped", line.dropped);
      match(line);
      // With `--audit-log=stderr`, the lines of the member's log are among them.
      if (typeof line.revision !== "number" || (line.method ?? line.event) === undefined) continue;
      file.firstRevision ??= line.revision;
      file.lastRevision = line.revision;
      for (const gap of file.gaps) gap.beforeRevision ??= line.revision;
    } catch {
      addGap("unreadable", 1);
    }
  }
  return file;
}

function authorOf(line: AuditLine, certainty: Certainty): Author {
  const text = (value: unknown): string | undefined => (typeof value === "string" ? value : undefined);
  return {
    certainty,
    action: text(line.event) ?? text(line.method)?.replace(/.*\//, "") ?? "",
    user: text(line.user),
    commonName: text(line.common_name),
    address: text(line.address),
    code: text(line.code),
    time: text(line.ts),
  };
}

/** A file may be given twice under two names. */
function withAuthor(known: readonly Author[], author: Author): readonly Author[] {
  const lead = certainties.indexOf(author.certainty) - certainties.indexOf(known[0]?.certainty ?? "possible");
  if (lead > 0) return [author];
  // Two calls make the same revision only if a restore has undone the first.
  if (lead === 0 && author.certainty === "certain")
    return (author.time ?? "") >= (known[0]?.time ?? "") ? [author] : known;
  const isKnown = known.some(
    ({ action, user, address }) => action === author.action && user === author.user && address === author.address,
  );
  return lead < 0 || isKnown || known.length === authorsMax ? known : [...known, author];
}
