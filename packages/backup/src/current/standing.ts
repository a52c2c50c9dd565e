/** Decides which history a restore takes: the one that the store's record names, unless another may have newer data. */

import { type History, mayBeOfCluster } from "../catalogue.js";
import { BackupError } from "../error.js";
import type { ObjectStore, Signal } from "../object-store.js";
import type { Listing, Repository } from "../repository.js";
import { type Verdict, verdict } from "../verdict.js";
import { ancestryOf, inferredHistory } from "./inferred.js";
import { hasLivedSince, hasShownLife, markOfFiles } from "./marks.js";
import { type Cause, type CurrentRecord, maySucceed, type OriginName, readOrigin, readRecord } from "./objects.js";

interface Recorded extends Listing {
  /** It is undefined when the store has no record, or the record is damaged. */
  readonly record: CurrentRecord | undefined;
  /** The history that the record names. In a store without a record, it is the one that release 1.0.0 restores. */
  readonly current: History | undefined;
}

export interface Standing extends Recorded {
  /** The histories that make a restore refuse. They include the `newcomers` and those that are `ahead`. */
  readonly undecided: readonly History[];
  readonly newcomers: readonly History[];
  readonly ahead: readonly History[];
}

/** The facts about a history that take further requests to the store. */
interface Life {
  /** A successor has taken the history for dead, and it has shown life since. */
  readonly hasComeBack: boolean;
  /** It began with a restore or a forced start, and the original has shown life since. */
  readonly hasOriginalLived: boolean;
}

type HistoryState = "undecided" | "newcomer" | "ahead" | "not-current";

/** A history is settled if something shows that it has not taken the current one's place. Until then it is a newcomer. */
export function judgeHistory(found: Recorded, history: History, life: Life): Verdict<HistoryState> {
  const isSettled = isSettledByNotes(found, history.id) || life.hasOriginalLived;
  if (found.record === undefined) return verdict("undecided", "the record is damaged");
  if (life.hasComeBack) return verdict("undecided", "it was taken for dead, and has shown life since");
  if (!isSettled) return verdict("newcomer", "it began after the record was written");
  if (isAhead(found, history)) return verdict("ahead", "it has gained later revisions");
  return verdict("not-current", "it is settled, and has no later revision of the same cluster");
}

/** Decides whether a restore that names no history takes the current one. */
export function judgeRestore({ current, undecided, ahead }: Standing): Verdict<"take" | "refuse"> {
  const doubt = `${current?.id} is current, but ${undecided.map(({ id }) => id).join(" or ")}`;
  if (current === undefined) return verdict("refuse", "none is current");
  if (undecided.length > ahead.length) return verdict("refuse", `${doubt} may have taken its place`);
  if (ahead.length > 0) return verdict("refuse", `${doubt} has gained later revisions`);
  return verdict("take", "no other history is undecided");
}

export async function readStanding(repository: Repository, signal?: Signal): Promise<Standing> {
  const listing = await repository.listing(signal);
  const { histories } = listing;
  const [latest, previous] = listing.records;
  const [undecided, newcomers, ahead]: [History[], History[], History[]] = [[], [], []];
  if (latest === undefined)
    return { ...listing, record: undefined, current: inferredHistory(histories), undecided, newcomers, ahead };
  const record = await readRecord(repository.store, latest, signal);
  // Two records with one number were written at the same moment, so neither counts.
  const current = latest.number === previous?.number ? undefined : histories.find(({ id }) => id === latest.history);
  const recorded = { ...listing, record, current };
  for (const history of histories.filter((each) => each !== current)) {
    const { kind } = judgeHistory(recorded, history, await readLife(repository.store, recorded, history, signal));
    if (kind === "undecided" || kind === "newcomer") undecided.push(history);
    if (kind === "newcomer") newcomers.push(history);
    if (kind === "ahead") ahead.push(history);
  }
  return { ...recorded, undecided: [...undecided, ...ahead], newcomers, ahead };
}

/** Reading a sign of life takes a request, so only the histories that were replaced last get one. */
const readSignsMax = 8;

async function readLife(store: ObjectStore, found: Recorded, history: History, signal: Signal): Promise<Life> {
  const { record, histories, origins } = found;
  const { id, predecessor } = history;
  const lastSeen = record?.replaced.find((each) => each.id === id);
  let hasComeBack = lastSeen !== undefined && hasShownLife(lastSeen, markOfFiles(history));
  if (lastSeen !== undefined && record?.replaced.slice(-readSignsMax).includes(lastSeen))
    hasComeBack = await hasLivedSince(store, history, lastSeen, signal);
  // The origin takes a request too, so it is read only where nothing else decides.
  if (record === undefined || isSettledByNotes(found, id)) return { hasComeBack, hasOriginalLived: false };
  const { mark } = await readOrigin(store, origins.get(id), signal);
  const original = histories.find((each) => each.id === predecessor);
  const hasOriginalLived = mark && original ? await hasLivedSince(store, original, mark, signal) : false;
  return { hasComeBack, hasOriginalLived };
}

/** The record lists the history, it was set aside, or a member of an emptied or unrelated cluster began it. */
function isSettledByNotes(found: Recorded, id: string): boolean {
  return found.record?.known.includes(id) === true || found.aside.has(id) || causeOf(found, id) === "other";
}

/** Whether the current history's own cluster has written revisions to this one that neither the record nor that history has. */
function isAhead({ record, current, histories, origins }: Recorded, history: History): boolean {
  const { id, clusterId, newest } = history;
  // A record of release 1.1 lists no revisions. Its choice must stay valid, so its histories count as unchanged.
  const listed = record?.known.includes(id) === true ? (record.revisions[id] ?? newest.last) : 0;
  if (current === undefined || newest.last <= Math.max(listed, current.newest.last)) return false;
  const shared = ancestryOf(current, histories);
  // Where no origin records a restore, a new cluster id still reveals it.
  const hasSameId = histories.some((each) => shared.has(each.id) && mayBeOfCluster(each, clusterId));
  const branch = [...ancestryOf(history, histories)].filter((each) => !shared.has(each));
  return hasSameId && !branch.some((each) => isRestoredOrForced(origins.get(each)));
}

/** This includes the restore of a history that is not current, whose origin has the cause `unknown` but names a predecessor. */
export function isRestoredOrForced(origin: OriginName | undefined): boolean {
  return origin?.predecessor !== undefined && origin.cause !== "proof";
}

/** The history that a restore takes when it names none. */
export function defaultHistory(standing: Standing): History | undefined {
  return judgeRestore(standing).kind === "take" ? standing.current : undefined;
}

/** The history with the id, or else the default one. Throws a `BackupError` that lists the choices. */
export function chooseHistory(location: string, standing: Standing, id: string | undefined): History {
  const { histories } = standing;
  if (histories.length === 0) throw new BackupError(`${location} has no full backup`);
  const chosen = id === undefined ? defaultHistory(standing) : histories.find((history) => history.id === id);
  if (chosen !== undefined) return chosen;
  const list = histories.map(({ id, newest }) => `${id} (revision ${newest.last} at ${newest.takenAt.toISOString()})`);
  const choices = `choose one with --history: ${list.join(", ")}`;
  if (id !== undefined) throw new BackupError(`${location} has no history ${JSON.stringify(id)}; ${choices}`);
  const count = histories.length === 1 ? "1 history" : `${histories.length} histories`;
  const { reason } = judgeRestore(standing);
  throw new BackupError(
    `${location} has ${count}; ${choices}; ${reason}; "etcdctl backup set-current" records the choice`,
  );
}

/** Release 1.0.0 writes no origin. It begins a successor only when it has lost the proof. */
export function causeOf({ origins }: Listing, id: string): Cause {
  return origins.get(id)?.cause ?? "proof";
}

/**
 * The line of succession: a history, its predecessor, and so on back to the current history. It is empty unless the history
 * is the current one, or every history on the way is a newcomer that may become current by itself.
 */
export function lineOf(standing: Standing, id: string | undefined): readonly History[] {
  const line: History[] = [];
  for (let next = id; ;) {
    const history = standing.histories.find((each) => each.id === next);
    if (history === undefined || line.includes(history)) return [];
    line.push(history);
    if (history === standing.current) return line;
    if (!maySucceed(causeOf(standing, history.id)) || !standing.newcomers.includes(history)) return [];
    next = history.predecessor;
  }
}

export function isInLine(standing: Standing, id: string | undefined): boolean {
  return lineOf(standing, id).length > 0;
}
