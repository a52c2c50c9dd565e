/** Checks that data directories have one history. Salvage cannot know which of two is the right one, so the operator chooses. */

import { compareBytes, emptyBytes, latin1FromBytes, limits } from "@etcd-ts/api";
import { isTombstoneKey, readMain } from "@etcd-ts/store/rows";
import type { MemberConfig } from "../config/member-config.js";
import { describeRow } from "../storage/checksums/damage.js";
import { keyTable } from "../storage/checksums/verify-tables.js";
import type { Position } from "./log-tail.js";
import type { NamedLog } from "./logs.js";
import { clusterIdOf, type Source, walDirectoryOf } from "./source.js";
import type { StateRows } from "./state-rows.js";
import type { Gap, StoredRow } from "./stored-rows.js";

/** A database that can be read. */
export interface Candidate {
  readonly source: Source;
  readonly tables: StateRows;
}

export interface Directory extends NamedLog {
  readonly config: MemberConfig;
  readonly database: Candidate | undefined;
}

interface Difference {
  readonly text: string;
  /** It is false where damage may explain the difference. */
  readonly isCertain: boolean;
}

/** Throws unless the directories are of one cluster, and their logs and applied indexes fit together. */
export function refuseStrangers(directories: readonly Directory[]): void {
  const ids = directories.map(clusterOf);
  for (const [at, directory] of directories.entries()) {
    for (const [before, earlier] of directories.slice(0, at).entries()) {
      const [id, earlierId] = [ids[at], ids[before]];
      if (id !== undefined && earlierId !== undefined && id !== earlierId) {
        throw new Error(`${directory.name} is of cluster ${id}, but ${earlier.name} is of cluster ${earlierId}`);
      }
      if (areJumpApart(directory, earlier)) {
        throw divergence(earlier.name, directory.name, "a recovery, a forced start or a restore lies between them");
      }
      if (directory.runs.some((run) => earlier.runs.some((other) => run.contradicts(other)))) {
        throw divergence(earlier.name, directory.name, "their logs differ");
      }
      if (hasOtherCommits(directory, earlier) || hasOtherCommits(earlier, directory)) {
        throw divergence(earlier.name, directory.name, "they have committed different entries");
      }
    }
  }
}

/** Throws if intact rows of two databases contradict each other. Returns a difference that damage may explain. */
export function compareDatabases(one: Candidate, other: Candidate): string | undefined {
  let doubt: string | undefined;
  for (const find of [keyDifferences, stateDifferences]) {
    for (const differences of [find(one, other), find(other, one)]) {
      for (const { text, isCertain } of differences) {
        if (isCertain) throw divergence(one.source.name, other.source.name, text);
        doubt ??= text;
      }
    }
  }
  return doubt;
}

function divergence(one: string, other: string, reason: string): Error {
  return new Error(
    `${one} and ${other} have different histories: ${reason}; salvage each without the other, and choose the snapshot to restore`,
  );
}

function clusterOf({ name, config, runs, database }: Directory): string | undefined {
  const owner = database?.tables.owner;
  const metadata = runs.find((run) => run.metadata !== undefined)?.metadata ?? owner;
  if (metadata === undefined) return undefined;
  if (owner === undefined || compareBytes(owner, metadata) === 0) return clusterIdOf(metadata);
  throw new Error(`the database in ${name} and the write-ahead log ${walDirectoryOf(config)} do not belong together`);
}

/** The side that has jumped looks newer, and has compacted the rows that would show what the other has beyond it. */
function areJumpApart(one: Directory, other: Directory): boolean {
  const [first = 0, second = 0] = [one, other].map((each) => Math.max(0, ...commitsOf(each).map(({ index }) => index)));
  if (first === 0 || second === 0) return false;
  const differs = (name: string): boolean => {
    const [a, b] = [one, other].map(({ database }) => {
      const isKnown = Boolean(database?.tables.applied?.index) && database?.tables.isLost("cluster", name) === false;
      return isKnown ? (database?.tables.get("cluster", name) ?? emptyBytes) : undefined;
    });
    return a !== undefined && b !== undefined && compareBytes(a, b) !== 0;
  };
  return Math.abs(first - second) >= limits.indexJumpMin || differs("recovery") || differs("restore");
}

/** In one history a committed index has one term, and the terms do not fall. */
function hasOtherCommits(one: Directory, other: Directory): boolean {
  return commitsOf(one).some(({ index, term }) => {
    const same = other.runs.flatMap((run) => (index <= run.committed.index ? (run.entryAt(index) ?? []) : []));
    return (
      same.some((entry) => entry.term !== term) || commitsOf(other).some((at) => at.index <= index && at.term > term)
    );
  });
}

function commitsOf({ runs, database }: Directory): readonly Position[] {
  const applied = database?.tables.isUnverified === false ? database.tables.applied : undefined;
  return [applied ?? [], runs.map(({ committed }) => committed)].flat().filter(({ term }) => term !== 0);
}

/** Finds the rows of `one` that `other` has with other content, or lacks although it must have them. */
function* keyDifferences(one: Candidate, other: Candidate): Generator<Difference> {
  const never = Number.POSITIVE_INFINITY;
  const compacted = other.tables.compaction.scheduled ?? never;
  const isCompactedAsFar = (one.tables.compaction.finished ?? 0) >= compacted;
  const hasAppliedAll = (other.tables.applied?.index ?? 0) >= (one.tables.applied?.index ?? never);
  const isVerified = !one.tables.isUnverified && !other.tables.isUnverified;
  const pieces = other.source.rows.pieces(keyTable)[Symbol.iterator]();
  const next = (): StoredRow | Gap | undefined => pieces.next().value;
  let piece = next();
  for (const row of one.source.rows.pieces(keyTable)) {
    if (row.kind === "gap" || row.value.length === 0) continue;
    while (piece !== undefined && isBefore(piece, row.key)) piece = next();
    if (piece === undefined && !hasAppliedAll) return;
    if (piece?.kind === "gap") continue;
    if (piece !== undefined && compareBytes(piece.key, row.key) === 0) {
      if (isSame(row, piece)) continue;
      const isCertain = isVerified && isIntact(row) && isIntact(piece);
      yield { text: `${describeRow(keyTable, row.key)} differs`, isCertain };
    } else if (readMain(row.key) > compacted || (isCompactedAsFar && !isTombstoneKey(row.key))) {
      // Releases of etcd differ in the tombstones that a compaction keeps.
      yield {
        text: `only ${one.source.name} has ${describeRow(keyTable, row.key)}`,
        isCertain: isVerified && isIntact(row),
      };
    }
  }
}

function isBefore(piece: StoredRow | Gap, key: Uint8Array): boolean {
  if (piece.kind === "row") return compareBytes(piece.key, key) < 0;
  return piece.hi !== undefined && compareBytes(piece.hi, key) <= 0;
}

function isIntact({ checksum, isDamaged }: StoredRow): boolean {
  return checksum !== undefined && !isDamaged;
}

function isSame(one: StoredRow, other: StoredRow): boolean {
  const hasChecksums = one.checksum !== undefined && other.checksum !== undefined;
  // Different values can have one checksum, so it stands in only for bytes that are damaged.
  if (hasChecksums && (one.isDamaged || other.isDamaged)) return one.checksum === other.checksum;
  return compareBytes(one.value, other.value) === 0;
}

/** These tables keep no history, so they can be compared only at the same index. */
function* stateDifferences({ tables: one }: Candidate, { tables: other }: Candidate): Generator<Difference> {
  if (one.applied === undefined || one.applied.index !== other.applied?.index) return;
  const isCertain = !one.isUnverified && !other.isUnverified;
  if (one.isAuthEnabled && !other.isAuthEnabled && !other.isLost("auth", "authEnabled")) {
    yield { text: "authentication is on in only one", isCertain };
  }
  for (const [table, key, value] of one.rows()) {
    if (table !== "authUsers" && table !== "authRoles" && table !== "lease") continue;
    const name = latin1FromBytes(key);
    const found = other.get(table, name);
    if (found === undefined && (other.isLost(table, name) || other.hasLosses("overflow"))) continue;
    // Members may store different TTLs for one lease.
    if (found !== undefined && (table === "lease" || compareBytes(found, value) === 0)) continue;
    yield { text: `table "${table}" differs`, isCertain };
  }
}
