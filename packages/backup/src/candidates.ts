/** The histories that a member may continue, with the proofs at their ends. */

import type { FileHeader, Position } from "@etcd-ts/api/backuppb";
import type { CancelSignal } from "@etcd-ts/client";
import { isLater, type NamedFile } from "./backup-file.js";
import { type History, mayBeOfCluster } from "./catalogue.js";
import { ancestryOf } from "./current/inferred.js";
import { isSpare, lineOf, readStanding, type Standing } from "./current/standing.js";
import { type EndFacts, isEmpty } from "./lineage.js";
import { type Repository, withStableListing } from "./repository.js";
import type { SourceMember } from "./source-member.js";

export interface Candidate extends EndFacts {
  readonly history: History;
  readonly header: FileHeader | undefined;
  /** The header of the last full backup. Its sample is a fresh one. */
  readonly fullHeader: FileHeader | undefined;
}

export interface Survey {
  readonly histories: readonly History[];
  readonly standing: Standing;
  readonly member: SourceMember;
  /** The one that was backed up last comes first, but successors precede their predecessors, and those without keys come last. */
  readonly candidates: readonly Candidate[];
}

/** A member that backs itself up remembers the history that it has last written. A client does not. */
interface Memory {
  readonly member?: string | undefined;
  readonly lastHistory?: string | undefined;
  /** The last history is then that of the cluster before the forced start. */
  readonly isForced?: boolean | undefined;
}

/** Comparing a member with a history may take a download of its last chain. */
const candidateCountMax = 8;
/** A timer may have taken any number of backups of an idle cluster's state. */
const headerCountMax = 16;

/** The headers are read at once, because a continuous backup soon merges the last file of its history. */
export function survey(
  repository: Repository,
  openMember: () => Promise<SourceMember>,
  writer: Memory,
  signal: CancelSignal | undefined,
): Promise<Survey> {
  return withStableListing(repository, async () => {
    // Listed before the member is asked, so that a member that is up to date has all that the store has.
    const standing = await readStanding(repository, signal);
    const { histories } = standing;
    const member = await openMember();
    const { clusterId } = member.source;
    const related = histories.filter((history) => mayBeOfCluster(history, clusterId));
    const last = writer.isForced === true ? undefined : related.find(({ id }) => id === writer.lastHistory);
    const own = related.filter((history) => last === undefined || !isOfOtherCluster(standing, history, last));
    const candidates: Candidate[] = [];
    for (const history of own.reverse().filter((each, i) => i < candidateCountMax || each === standing.current)) {
      const { files, newest } = history;
      const header = await firstHeader(repository, files.filter((file) => !isLater(newest, file)).reverse(), signal);
      const lastFull = files.filter(({ kind }) => kind !== "changes").slice(-2);
      const fullHeader = await firstHeader(repository, lastFull.reverse(), signal);
      candidates.push({ history, header, fullHeader, position: header?.end ?? positionOf(newest) });
    }
    const isOwn = ({ history, header }: Candidate): boolean =>
      writer.member === undefined ? header?.memberId === member.source.memberId : history.id === writer.lastHistory;
    const isLast = (candidate: Candidate): boolean =>
      candidates.some((other) => supersedes(standing, other, candidate)) ||
      isSpare(standing, candidate.history.id) ||
      (mayFitOriginal(standing, candidate) && !isOwn(candidate));
    const ordered = candidates.toSorted((left, right) => Number(isLast(left)) - Number(isLast(right)));
    return { histories, standing, member, candidates: inOrderOfTrial(ordered) };
  });
}

/** Whether the first history comes from the second, and is current or about to be. */
export function supersedes(standing: Standing, { history }: Candidate, { history: earlier }: Candidate): boolean {
  return (
    history !== earlier &&
    lineOf(standing, history.id).length > 0 &&
    ancestryOf(history, standing.histories).has(earlier.id)
  );
}

/**
 * Whether a forced start or a restore separates a history from the member's last one. No data can show that while the copy and the
 * original have made the same changes. A copy's history that is current or about to be stays open, because it may be that of the
 * member's own cluster: a member that joins a forced cluster before its first backup continues the old history.
 */
function isOfOtherCluster(standing: Standing, history: History, last: History): boolean {
  if (isCopyOf(standing, last, history)) return true;
  return isCopyOf(standing, history, last) && lineOf(standing, history.id).length === 0;
}

/** Whether a history descends from another through a forced start or a restore. */
function isCopyOf({ histories, origins }: Standing, history: History, original: History): boolean {
  const [ancestry, shared] = [ancestryOf(history, histories), ancestryOf(original, histories)];
  const beganAsCopy = (id = ""): boolean => ["force", "restore"].includes(origins.get(id)?.cause ?? "");
  return ancestry.has(original.id) && [...ancestry].some((id) => !shared.has(id) && beganAsCopy(id));
}

/**
 * The history of a forced or restored copy fits the original cluster too, if the copy has written nothing or only the same, as when
 * a lease expires in both. One that has written beyond the current history keeps its place, because that history may fit the copy.
 */
function mayFitOriginal(standing: Standing, { history }: Candidate): boolean {
  const cause = standing.origins.get(history.id)?.cause;
  const isCopy = cause !== undefined && cause !== "proof" && cause !== "fork";
  const sharedRevisionMax = Math.max(history.files[0]?.last ?? 0, standing.current?.newest.last ?? 0);
  return isCopy && lineOf(standing, history.id).length === 0 && history.newest.last <= sharedRevisionMax;
}

/**
 * A history without keys fits every cluster. It is left out once one with keys was backed up later, or it would hide for
 * good that a cluster has been emptied.
 */
function inOrderOfTrial(latestFirst: readonly Candidate[]): readonly Candidate[] {
  const withKeys = latestFirst.filter((candidate) => !isEmpty(candidate));
  const [latest] = withKeys;
  return latest === undefined ? latestFirst : [...withKeys, ...latestFirst.slice(0, latestFirst.indexOf(latest))];
}

/** Returns the position that the file's name gives. */
export function positionOf(file: Pick<NamedFile, "origin" | "last"> | undefined): Position {
  return { index: file?.origin?.index ?? 0, term: 0, revision: file?.last ?? 0 };
}

/** Prefers a header whose proof can be checked: a manual backup of the same state may have other recipients. */
async function firstHeader(
  repository: Repository,
  files: readonly NamedFile[],
  signal: CancelSignal | undefined,
): Promise<FileHeader | undefined> {
  let first: FileHeader | undefined;
  for (const file of files.slice(0, headerCountMax)) {
    const header = await repository.headerOf(file, signal);
    if (header?.proof !== undefined) return header;
    first ??= header;
  }
  return first;
}
