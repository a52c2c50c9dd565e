/** Decides which state a history had at a time, from the timestamps in the headers of its files. */

import type { FileHeader } from "@etcd-ts/api/backuppb";
import {
  type BackupFile,
  comparePlaces,
  covers,
  endOf,
  isLater,
  type NamedFile,
  nameOf,
  type Place,
  startOf,
} from "./backup-file.js";
import { positionOf } from "./candidates.js";
import { filesOf, type History, lastFileOf, missingBetween } from "./catalogue.js";
import { notHashed, peekHeader, readHeader } from "./changes-file.js";
import { openChecked } from "./checksum.js";
import { believableAt, candidatesAt, type Stamp, withRaisedIndexes } from "./clock-steps.js";
import type { SignOfLife } from "./current/objects.js";
import { BackupError, isUnreadable } from "./error.js";
import { isPolled } from "./polled.js";
import { eachConcurrently } from "./repository.js";

/** A state that the cluster is known to have had. */
export interface KnownMoment {
  readonly time: Date;
  readonly revision: number;
  /** It is undefined in backup format 1. */
  readonly index: number | undefined;
  /** It is set when the cluster may have had a later revision at the wanted time. */
  readonly candidates?: Candidates | undefined;
}

/** `last` is undefined when the backups end before the time. */
export interface Candidates {
  readonly first: number;
  readonly last: number | undefined;
}

export function candidatesText({ first, last }: Candidates): string {
  return last === undefined
    ? `the time is approximate: the backups end before it, so the cluster had revision ${first} or a later one`
    : `the time is approximate: the cluster had one of the revisions ${first} to ${last}, whose times were not recorded or disagree`;
}

/** The history begins after the time. */
export class TooEarlyError extends BackupError {}

/** Files whose headers are searched for steps of a clock. A week of continuous backup has about 300. */
const searchedCountMax = 500;
/** A member notes the time once a second, so a restore is never more exact than this. */
const resolutionMs = 1000;
/** A member that has just started applies its log again, and notes the present time for those changes. */
const replayMs = 2500;
const nowhere: Place = { revision: 0, index: 0 };

/** The last known moment that is not after `time`. Rejects when there is none, or a file that may have a later one is lost. */
export async function momentAtTime(
  history: History,
  time: Date,
  lastSign: SignOfLife | undefined,
): Promise<KnownMoment> {
  const isBefore = ({ takenAt }: NamedFile): boolean => takenAt <= time;
  refuseLaterFormat1(history, history.files.filter(isBefore), time);
  const stamps = await stampsOf(history, time);
  refuseAmbiguous(stamps, time);
  const isBelievable = believableAt(stamps, +time);
  const files = history.files.filter((file) => isBelievable(stampOf(file)));
  const before = files.filter(isBefore);
  const last = before.reduce<NamedFile | undefined>((a, b) => (a === undefined || isLater(b, a) ? b : a), undefined);
  const known = last && { time: last.takenAt, revision: last.last, index: last.origin?.index };
  const later = files.filter((file) => last === undefined || isLater(file, last));
  const next = later.find(({ kind, origin }) => origin === undefined || kind !== "full") ?? later[0];
  if (next === undefined && known !== undefined) {
    const confirmedMs = Math.max(+known.time, lastSign?.revision === known.revision ? lastSign.timeMs : 0);
    return +time <= confirmedMs + resolutionMs
      ? known
      : { ...known, candidates: { first: known.revision, last: undefined } };
  }
  const fail = (cause: string, Failure = BackupError): BackupError => {
    const instead =
      known === undefined
        ? ""
        : `; the backup before it is of revision ${known.revision}, at ${known.time.toISOString()}`;
    return new Failure(`cannot restore the state at ${time.toISOString()}: ${cause}${instead}`);
  };
  if (next === undefined) throw fail("there are no backups");
  const read = (file: NamedFile): Promise<FileHeader | undefined> =>
    headerOf(file).catch((error: unknown) => {
      throw isUnreadable(error) ? fail(error.message) : error;
    });
  const header = await read(next);
  // Changes are also shipped during a full backup and by other writers, so a file that overlaps may know a later moment.
  const others = overlapping(later, next);
  const isRepeated = isRepeatedState(next, last, others);
  const headers = isRepeated ? [] : [header];
  for (const file of others) headers.push(await read(file));
  const timestamps = headers.flatMap((each) => each?.timestamps ?? []);
  const withCandidates = (moment: KnownMoment): KnownMoment => {
    const bounds = headers.flatMap((each) => (each ? [lastCandidateIn(each, moment, +time)] : []));
    const disputed = isRepeated ? disputedRevision(header, moment, +time) : 0;
    const bound = Math.max(Math.min(next.last, ...bounds), disputed, caughtUpRevision(stamps, moment));
    // A backup's own time names its state.
    const isExact = bound <= moment.revision || +time === +moment.time;
    return isExact ? moment : { ...moment, candidates: { first: moment.revision, last: bound } };
  };
  const { timeMs, position } =
    timestamps
      .filter(({ timeMs }) => timeMs <= time.getTime())
      .sort((left, right) => comparePlaces(left.position ?? nowhere, right.position ?? nowhere))
      .at(-1) ?? {};
  if (
    timeMs !== undefined &&
    position !== undefined &&
    position.index > 0 &&
    (last?.origin === undefined || comparePlaces(position, endOf(last)) > 0)
  ) {
    return withCandidates({ time: new Date(timeMs), revision: position.revision, index: position.index });
  }
  if (last === undefined || known === undefined) {
    const earliest = new Date(header?.timestamps[0]?.timeMs ?? next.takenAt);
    throw fail(`the earliest time that the backups know is ${earliest.toISOString()}`, TooEarlyError);
  }
  const loss = lossBetween(last, next, header, later);
  if (loss !== undefined) throw fail(loss);
  return withCandidates(known);
}

/** Returns the other changes files in backup format 2 that start before `next` ends. */
function overlapping(files: readonly NamedFile[], next: NamedFile): readonly NamedFile[] {
  if (next.origin === undefined) return [];
  return files
    .filter((file) => file !== next && file.kind === "changes" && file.origin !== undefined)
    .filter((file) => comparePlaces(startOf(file), endOf(next)) < 0);
}

/**
 * Whether `next` is a full backup's state, and one of the changes files has all that happened between `last` and it. Its times may
 * then be those of another member's clock, which is not searched for steps.
 */
function isRepeatedState(next: NamedFile, last: NamedFile | undefined, changes: readonly NamedFile[]): boolean {
  if (next.kind !== "state" || last?.origin === undefined) return false;
  return changes.some((file) => covers(file, endOf(last)) && covers(file, endOf(next)));
}

/**
 * The revision that another member's header gives for a time, if that member had passed `known` well before it, or else 0. One of
 * the two members then had a wrong clock or lagged behind, and the backups do not show which.
 */
function disputedRevision(header: FileHeader | undefined, known: KnownMoment, timeMs: number): number {
  const revisionAt = (atMs: number): number =>
    header?.timestamps.findLast((stamp) => stamp.timeMs <= atMs)?.position?.revision ?? 0;
  return revisionAt(timeMs - 2 * resolutionMs) > known.revision ? revisionAt(timeMs) : 0;
}

/** If the revisions after `known` were applied by a member that was catching up, the last of them. Otherwise 0. */
function caughtUpRevision(stamps: readonly Stamp[], known: KnownMoment): number {
  const later = stamps.filter(({ revision, isOfFile }) => !isOfFile && revision > known.revision).sort(comparePlaces);
  const firstPrompt = later.findIndex(({ isLate }) => isLate !== true);
  return (firstPrompt < 0 ? later.at(-1) : later[firstPrompt - 1])?.revision ?? 0;
}

/** The last revision that the cluster may have had at a time after `known`, by the header of the file that follows. */
function lastCandidateIn(header: FileHeader, known: KnownMoment, timeMs: number): number {
  const { journalId, timestamps, firstTimestamp, hashCompactRevision } = header;
  // Without a journal, only the times of the backups are known.
  if (journalId === 0n) return timestamps.find((stamp) => stamp.timeMs > timeMs)?.position?.revision ?? known.revision;
  // Earlier releases do not say when the journal began. They shipped continuously only from a journal that had all changes.
  const sinceMs = (firstTimestamp ?? (hashCompactRevision === notHashed ? undefined : timestamps[0]))?.timeMs ?? 0;
  if (timeMs >= sinceMs) return known.revision;
  return timestamps.findLast((stamp) => stamp.timeMs <= sinceMs + replayMs)?.position?.revision ?? known.revision;
}

/** The times in the names of all files, and in the headers of those that are nearest to `time`. */
async function stampsOf({ files, chains }: History, time: Date): Promise<readonly Stamp[]> {
  const chained = new Set(chains.flatMap(filesOf));
  // A full backup is dated after the changes that were shipped meanwhile, and may repeat their times by another member's clock.
  const isRepeated = ({ kind }: NamedFile, place: Place): boolean =>
    kind !== "changes" &&
    chains.some(
      (chain) =>
        comparePlaces(chain.changes[0] ? startOf(chain.changes[0]) : place, place) < 0 &&
        chain.full.origin !== undefined &&
        comparePlaces(place, endOf(lastFileOf(chain))) <= 0,
    );
  const stamps: Stamp[] = [];
  const polledStamps: Stamp[] = [];
  const polledFiles = new Set<NamedFile>();
  const add = (file: NamedFile, stamp: Stamp): void => {
    if (!isRepeated(file, stamp)) (polledFiles.has(file) ? polledStamps : stamps).push(stamp);
  };
  const distanceOf = ({ takenAt }: NamedFile): number => Math.abs(+takenAt - +time);
  // A leader with another clock may have shipped changes that the chain has from the next one.
  const nearest = files
    .filter((file) => file.kind === "changes" || (file.kind === "state" && chained.has(file)))
    .sort((a, b) => distanceOf(a) - distanceOf(b));
  await eachConcurrently(nearest.slice(0, searchedCountMax), async (file) => {
    const header = await peekHeader(file).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
    });
    if (header !== undefined && isPolled(header)) polledFiles.add(file);
    for (const { timeMs, position, isLate } of header?.timestamps.slice(0, -1) ?? []) {
      if (position !== undefined) add(file, { timeMs, ...position, isOfFile: false, isLate });
    }
  });
  for (const file of files.filter((each) => chained.has(each))) add(file, stampOf(file));
  return [...stamps, ...withRaisedIndexes(polledStamps, [...stamps, ...files.map(stampOf)])];
}

function stampOf(file: NamedFile): Stamp {
  return { timeMs: +file.takenAt, ...positionOf(file), isOfFile: true };
}

function refuseAmbiguous(stamps: readonly Stamp[], time: Date): void {
  const candidates = candidatesAt(stamps, +time);
  if (candidates.length < 2) return;
  const revisions = [...new Set(candidates.map(({ revision }) => revision))];
  throw new BackupError(
    `cannot restore the state at ${time.toISOString()}: the clock was set back around then, so the time may mean ` +
      `revision ${revisions.join(" or ")}; choose one with --revision`,
  );
}

/**
 * After a downgrade, an earlier release continues the chain in backup format 1. Files in backup format 2 count as later than any in backup format
 * 1, so without this check a time in that period would restore the older keys of the last file in backup format 2.
 */
function refuseLaterFormat1(history: History, before: readonly NamedFile[], time: Date): void {
  const format2 = before.findLast(({ origin }) => origin !== undefined);
  const format1 = before.findLast(({ origin, last }) => origin === undefined && last > (format2?.last ?? last));
  if (format1 === undefined) return;
  throw new BackupError(
    `cannot restore the state at ${time.toISOString()}: history ${history.id} has files in backup format 2 up to revision ` +
      `${format2?.last} by then, and in backup format 1, where only keys are exact, up to revision ${format1.last}; choose one with --revision`,
  );
}

function lossBetween(
  last: BackupFile,
  next: NamedFile,
  header: FileHeader | undefined,
  later: readonly NamedFile[],
): string | undefined {
  const [first] = later;
  if (first?.origin !== undefined && first.kind === "full" && (next.kind !== "state" || isLater(next, first))) {
    return `the state file of ${nameOf(first)} is missing`;
  }
  const previous = header?.previous ?? { index: 0, revision: next.first - 1 };
  const isLost =
    last.origin === undefined
      ? previous.revision > last.last
      : comparePlaces(previous, endOf(last)) > 0 && !later.some((file) => covers(file, endOf(last)));
  return isLost ? `${missingBetween(last.last, previous.revision)} is missing before ${nameOf(next)}` : undefined;
}

/** Resolves with undefined for a full backup and in backup format 1. */
async function headerOf(file: NamedFile): Promise<FileHeader | undefined> {
  if (file.kind === "full" || file.origin === undefined) return undefined;
  const content = await openChecked(file);
  return readHeader(file, content).finally(() => content.close());
}
