/** Decides which histories a writer compares its member with, and in what order. */

import type { FileHeader, Position } from "@etcd-ts/api/backuppb";
import { isLater, type NamedFile } from "./backup-file.js";
import { type History, mayBeOfCluster } from "./catalogue.js";
import { ancestryOf } from "./current/inferred.js";
import { readSignOfLife } from "./current/objects.js";
import { causeOf, isInLine, readStanding, type Standing } from "./current/standing.js";
import { type EndFacts, isEmpty, type Lineage } from "./lineage.js";
import type { Signal } from "./object-store.js";
import { contradicts, type Finding, silent } from "./proof-check.js";
import { type Repository, withStableListing } from "./repository.js";
import type { SourceMember } from "./source-member.js";
import { type Verdict, verdict } from "./verdict.js";
import type { NewHistoryPolicy, Writer } from "./writer.js";

export interface Candidate extends EndFacts {
  readonly history: History;
  readonly header: FileHeader | undefined;
  /** The header of the last full backup, whose sample of keys is a fresh one. */
  readonly fullHeader: FileHeader | undefined;
  /** What is known without a snapshot. If `judgeCandidate` has closed the history, this is a contradiction. */
  readonly known: Finding;
  /** The ids of the histories that it descends from. The list is empty unless it is in line (see `lineOf`). */
  readonly supersedes: readonly string[];
}

/** What a writer knows before it takes a snapshot. */
export interface Survey {
  readonly histories: readonly History[];
  readonly standing: Standing;
  readonly member: SourceMember;
  readonly writer: Writer;
  readonly policy: NewHistoryPolicy;
  /** They are in the order in which the writer tries them. */
  readonly candidates: readonly Candidate[];
}

/**
 * The writer continues only an `open` history. A `closed` one stays a candidate, so that a forced cluster can name it as its
 * predecessor. These rules come before any comparison, because a restored or forced cluster can have its original's data.
 */
export function judgeCandidate(found: Survey, history: History): Verdict<"closed" | "ignored" | "open"> {
  const { standing, writer } = found;
  const { id } = history;
  const last = historiesOfCluster(found).find((each) => each.id === writer.lastHistory);
  const foreignFile = writer.abandoned?.get(id);
  if (writer.isForced === true)
    return verdict("closed", "the cluster was recovered, or started with --force-new-cluster");
  if (last && isBranchOf(standing, last, history)) return verdict("ignored", "it belongs to the member's original");
  // A branch that is in line may be the member's own: it may have joined the forced cluster before that had a history.
  if (last && isBranchOf(standing, history, last) && !isInLine(standing, id))
    return verdict("ignored", "it belongs to a drill");
  if (foreignFile !== undefined) return verdict("closed", foreignFile);
  if (isDiscarded(standing, id) && writer.isRepeated) return verdict("closed", `history ${id} was set aside`);
  return verdict("open", "nothing rules it out");
}

export function judgeOrder(found: Survey, { history, header }: Candidate): Verdict<"early" | "late"> {
  const { standing, member, writer, candidates } = found;
  const { id, files, newest } = history;
  const mayBeDrill = !["proof", "fork"].includes(causeOf(standing, id)) && !isInLine(standing, id);
  const hasOwnRevisions = newest.last > Math.max(files[0]?.last ?? 0, standing.current?.newest.last ?? 0);
  // A client does not remember the history that it wrote last, so it goes by the member id in the last file.
  const isOwn = writer.member === undefined ? header?.memberId === member.source.memberId : id === writer.lastHistory;
  if (candidates.some(({ supersedes }) => supersedes.includes(id))) return verdict("late", "its successor comes first");
  if (isDiscarded(standing, id)) return verdict("late", "the cluster has gone on in another history");
  if (mayBeDrill && !hasOwnRevisions && !isOwn) return verdict("late", "it may fit the original too");
  return verdict("early", "the history that was backed up last is the most likely one");
}

/** Comparing a member with a history may take a download of its last chain. */
const candidateCountMax = 8;
/** A timer may have taken any number of backups of an idle cluster's state. */
const headerCountMax = 16;

/** Lists the store, and reads the candidates' headers at once, because a continuous backup soon merges its last file away. */
export function survey(
  repository: Repository,
  openMember: () => Promise<SourceMember>,
  given: Writer,
  signal: Signal,
): Promise<Survey> {
  return withStableListing(repository, async () => {
    // The store is listed before the member is asked, so that a member that is up to date has all that the listing shows.
    const standing = await readStanding(repository, signal);
    const { histories, current } = standing;
    const member = await openMember();
    const predecessor =
      given.predecessor ?? (await snapshotPredecessor(repository, { standing, member, writer: given }, signal));
    const writer = { ...given, predecessor };
    // A restored cluster may begin a history in the store that it was restored from, although it has a new id.
    const isRestored = histories.some(({ id }) => id === writer.predecessor);
    const isReplacing = replacesAll({ histories, writer });
    const policy = isRestored || isReplacing ? "allow" : (writer.newHistory ?? "same-cluster");
    const candidates: Candidate[] = [];
    const found: Survey = { histories, standing, member, writer, policy, candidates };
    for (const history of historiesOfCluster(found).reverse()) {
      if (candidates.length >= candidateCountMax && history !== current) continue;
      const { kind, reason } = judgeCandidate(found, history);
      if (kind === "ignored") continue;
      const { id, files, newest } = history;
      const header = await firstHeader(repository, files.filter((file) => !isLater(newest, file)).reverse(), signal);
      const lastFull = files.filter(({ kind }) => kind !== "changes").slice(-2);
      const fullHeader = await firstHeader(repository, lastFull.reverse(), signal);
      const known = kind === "closed" ? contradicts(reason) : silent;
      const supersedes = isInLine(standing, id) ? [...ancestryOf(history, histories)].slice(1) : [];
      const candidate = { history, header, fullHeader, known, supersedes, position: header?.end ?? positionOf(newest) };
      // A history without keys fits every cluster. If the new one continued it, `--abandon-history` would act again.
      if (!(isReplacing && isEmpty(candidate))) candidates.push(candidate);
    }
    const late = candidates.filter((each) => judgeOrder(found, each).kind === "late");
    return { ...found, candidates: inOrderOfTrial([...candidates.filter((each) => !late.includes(each)), ...late]) };
  });
}

/**
 * A snapshot file names no history. It is taken to come from the latest one in line, if the snapshot's cluster wrote that one, and
 * has shown no life in it since the restore. A wrong clock can only leave the choice to the operator, or to the wait for silence.
 */
async function snapshotPredecessor(
  repository: Repository,
  { standing, member, writer }: Pick<Survey, "member" | "standing" | "writer">,
  signal: Signal,
): Promise<string | undefined> {
  const { restoredAtMs = 0, restoredMemberIds = [] } = writer;
  const history = standing.histories.findLast(({ id }) => isInLine(standing, id));
  if (history === undefined || history.id === writer.lastHistory || +history.newest.takenAt >= restoredAtMs)
    return undefined;
  if (((await readSignOfLife(repository.store, history.id, signal))?.timeMs ?? 0) >= restoredAtMs) return undefined;
  if (history.clusterId === member.source.clusterId) return history.id;
  // A restore with other flags gives the cluster another id.
  const header = await firstHeader(repository, history.files.toReversed(), signal);
  return header !== undefined && restoredMemberIds.includes(header.memberId) ? history.id : undefined;
}

/** Whether the operator has given up every history of the store, and the member has written none of them. */
export function replacesAll({ histories, writer }: Pick<Survey, "histories" | "writer">): boolean {
  const { replaces = [], lastHistory } = writer;
  return histories.length > 0 && histories.every(({ id }) => replaces.includes(id) && id !== lastHistory);
}

function historiesOfCluster({ histories, member }: Survey): History[] {
  return histories.filter((history) => mayBeOfCluster(history, member.source.clusterId));
}

/** A writer that could not prove the current history began this one, but the current history has gone on since. */
function isDiscarded(standing: Standing, id: string): boolean {
  return id !== standing.current?.id && standing.aside.has(id) && causeOf(standing, id) === "proof";
}

/** Whether a history descends from another through a forced start or a restore. */
function isBranchOf(standing: Standing, history: History, original: History): boolean {
  const [ancestry, shared] = [ancestryOf(history, standing.histories), ancestryOf(original, standing.histories)];
  const beginsBranch = (id: string): boolean => !shared.has(id) && ["force", "restore"].includes(causeOf(standing, id));
  return ancestry.has(original.id) && [...ancestry].some(beginsBranch);
}

export function isOpen({ known }: Candidate): boolean {
  return known.kind !== "contradicts";
}

type Trial = Lineage & { readonly candidate: Candidate };

/** `first` is the first candidate. `best` is the one that the member belongs to, or else the first that nothing contradicts. */
export async function tryInOrder(
  candidates: readonly Candidate[],
  lineageOf: (candidate: Candidate) => Promise<Lineage>,
): Promise<{ readonly first: Trial | undefined; readonly best: Trial | undefined }> {
  let [first, best]: (Trial | undefined)[] = [];
  for (const candidate of candidates) {
    // While one history may be the member's, neither its predecessor nor a history without keys may take its place.
    if (best !== undefined && (best.candidate.supersedes.includes(candidate.history.id) || isEmpty(candidate)))
      continue;
    const trial = { ...(await lineageOf(candidate)), candidate };
    first ??= trial;
    if (trial.kind === "continues" || trial.kind === "behind") return { first, best: trial };
    if (trial.kind !== "differs") best ??= trial;
  }
  return { first, best };
}

/**
 * A history without keys fits every cluster, so it comes last. If a history with keys was backed up after it, it is left out.
 * Otherwise an emptied cluster would continue it, and nobody would notice the loss.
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
  signal: Signal,
): Promise<FileHeader | undefined> {
  let first: FileHeader | undefined;
  for (const file of files.slice(0, headerCountMax)) {
    const header = await repository.headerOf(file, signal);
    if (header?.proof !== undefined) return header;
    first ??= header;
  }
  return first;
}
