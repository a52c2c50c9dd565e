/** Decides which history of a store is current, and which others keep a restore from taking it. */

import type { CancelSignal } from "@etcd-ts/client";
import { type History, mayBeOfCluster } from "../catalogue.js";
import { BackupError } from "../error.js";
import type { ObjectStore } from "../object-store.js";
import type { Listing, Repository } from "../repository.js";
import { ancestryOf, inferredHistory } from "./inferred.js";
import { type CurrentRecord, type Mark, type OriginName, readOrigin, readRecord, readSignOfLife } from "./objects.js";

type Signal = CancelSignal | undefined;

export interface Standing extends Listing {
  /** It is undefined when the store has no record, or it cannot be read. */
  readonly record: CurrentRecord | undefined;
  /** The history that the record names. In a store without a record, it is the one that release 1.0.0 restores. */
  readonly current: History | undefined;
  /** A restore has to name its history while there is any. */
  readonly undecided: readonly History[];
  /** Those that are undecided only because they have overtaken the current history. They never take over by themselves. */
  readonly ahead: readonly History[];
}

/** Reading a token takes a request. Histories that were replaced before these show life only by their files. */
const readTokensMax = 8;

export async function readStanding(repository: Repository, signal?: CancelSignal): Promise<Standing> {
  const { store } = repository;
  const listing = await repository.listing(signal);
  const {
    histories,
    records: [latest, previous],
  } = listing;
  if (latest === undefined)
    return { ...listing, record: undefined, current: inferredHistory(histories), undecided: [], ahead: [] };
  const record = await readRecord(store, latest, signal);
  const current = latest.number === previous?.number ? undefined : histories.find(({ id }) => id === latest.history);
  const undecided: History[] = [];
  const ahead: History[] = [];
  for (const history of histories.filter((each) => each !== current)) {
    if (record === undefined || (await isUndecided(store, listing, record, history, signal))) undecided.push(history);
    else if (current !== undefined && hasOvertaken(listing, record, history, current)) ahead.push(history);
  }
  return { ...listing, record, current, undecided: [...undecided, ...ahead], ahead };
}

async function isUndecided(
  store: ObjectStore,
  { histories, origins, aside }: Listing,
  { known, replaced }: CurrentRecord,
  history: History,
  signal: Signal,
): Promise<boolean> {
  const { id } = history;
  const lastSeen = replaced.find((each) => each.id === id);
  if (lastSeen !== undefined) {
    const isRecent = replaced.slice(-readTokensMax).includes(lastSeen);
    return isRecent ? hasLivedSince(store, history, lastSeen, signal) : hasShownLife(lastSeen, markOfFiles(history));
  }
  if (known.includes(id) || aside.has(id) || origins.get(id)?.cause === "other") return false;
  const { mark } = await readOrigin(store, origins.get(id), signal);
  const predecessor = histories.find((each) => each.id === history.predecessor);
  return mark === undefined || predecessor === undefined || !(await hasLivedSince(store, predecessor, mark, signal));
}

/**
 * Whether a history may have writes that a restore of the current one would lose. Release 1.0.0 reads no record, so its leader
 * can continue a history that was set aside.
 */
function hasOvertaken(
  listing: Listing,
  { known, revisions }: CurrentRecord,
  history: History,
  current: History,
): boolean {
  const { id, newest } = history;
  // A record of release 1.1 does not show what a history has gained since, and the choice that it holds must stay valid.
  const recorded = known.includes(id) ? (revisions[id] ?? newest.last) : 0;
  return newest.last > Math.max(recorded, current.newest.last) && !isCopy(listing, history, current);
}

/** Whether a history is of a restored or forced copy. Its cluster id shows that too, where no origin does. */
function isCopy({ histories, origins }: Listing, history: History, current: History): boolean {
  const shared = ancestryOf(current, histories);
  if (!histories.some((each) => shared.has(each.id) && mayBeOfCluster(each, history.clusterId))) return true;
  return [...ancestryOf(history, histories)].some((id = "") => !shared.has(id) && beganAsCopy(origins.get(id)));
}

/** The restore of a history that is not current has the cause `unknown`, but names that history. */
export function beganAsCopy(origin: OriginName | undefined): boolean {
  return origin?.predecessor !== undefined && origin.cause !== "proof";
}

/** A copy of the store may have missed the overwrites of a sign of life. One with a lower revision is older than the mark. */
async function hasLivedSince(store: ObjectStore, history: History, mark: Mark, signal: Signal): Promise<boolean> {
  const sign = await readSignOfLife(store, history.id, signal);
  const token = sign !== undefined && sign.revision >= mark.revision ? sign.token : "";
  return hasShownLife(mark, { ...markOfFiles(history), token });
}

export async function markOf(store: ObjectStore, history: History, signal: Signal): Promise<Mark> {
  return { ...markOfFiles(history), token: (await readSignOfLife(store, history.id, signal))?.token ?? "" };
}

function markOfFiles({ newest }: History): Mark {
  return { index: newest.origin?.index ?? 0, revision: newest.last, token: "" };
}

/** A file or a token that has been removed is no sign of life. */
export function hasShownLife(before: Mark, now: Mark): boolean {
  return now.index > before.index || now.revision > before.revision || (now.token !== "" && now.token !== before.token);
}

/** The history that a restore takes when it names none. */
export function defaultHistory({ current, undecided }: Standing): History | undefined {
  return undecided.length === 0 ? current : undefined;
}

/** Whether a history was begun after the record was written, and nothing has decided about it yet. */
export function isNewcomer({ undecided, ahead, record }: Standing, history: History): boolean {
  return undecided.includes(history) && !ahead.includes(history) && record?.known.includes(history.id) === false;
}

/** Whether a history was begun for lack of proof, by a writer of the cluster that has gone on with the current one. */
export function isSpare({ aside, origins, current }: Standing, id: string): boolean {
  return id !== current?.id && aside.has(id) && (origins.get(id)?.cause ?? "proof") === "proof";
}

/**
 * A history and its predecessors back to the current one. Empty unless it is the current one, or all on the way may become
 * current by themselves.
 */
export function lineOf(standing: Standing, id: string | undefined): readonly History[] {
  const line: History[] = [];
  for (let next = id; ; ) {
    const history = standing.histories.find((each) => each.id === next);
    if (history === undefined || line.includes(history)) return [];
    line.push(history);
    if (history === standing.current) return line;
    // Release 1.0.0 records a predecessor without a cause.
    const cause = standing.origins.get(history.id)?.cause ?? "proof";
    if (!isNewcomer(standing, history) || !["restore", "force", "proof"].includes(cause)) return [];
    next = history.predecessor;
  }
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
  throw new BackupError(
    `${location} has ${count}; ${choices}; ${doubtOf(standing)}; "etcdctl backup set-current" records the choice`,
  );
}

function doubtOf({ current, undecided, ahead }: Standing): string {
  if (current === undefined) return "none is current";
  const ids = undecided.map(({ id }) => id).join(" or ");
  const reason = ahead.length === undecided.length ? "has gained later revisions" : "may have taken its place";
  return `${current.id} is current, but ${ids} ${reason}`;
}
