/**
 * How the state without revisions got from one backup to the next. The member's journal says so exactly. Where there is
 * none (Go etcd), or it begins too late, the two ends are known and the revisions between them are marked as uncertain.
 */

import type { Position, StateChange, Uncertainty } from "@etcd-ts/api/backuppb";
import type { StatePart } from "@etcd-ts/store";
import type { Pacer } from "./pacer.js";
import { partOf, stateParts, type UnversionedState } from "./unversioned-state.js";

/** The state at a position. */
export interface Moment {
  readonly position: Position;
  readonly state: UnversionedState;
}

/** Every change after `start`, up to the moment that it belongs to. */
export interface Journal {
  readonly start: Position;
  readonly changes: readonly StateChange[];
}

export interface Timeline {
  readonly changes: readonly StateChange[];
  readonly uncertainties: readonly Uncertainty[];
}

/** Builds the timeline of a changes file, from `previous` to `current`. */
export async function timelineSince(
  previous: Moment,
  current: Moment,
  journal: Journal,
  pacer: Pacer,
): Promise<Timeline> {
  if (journal.start.index <= previous.position.index) {
    return { changes: journal.changes.filter(({ index }) => index > previous.position.index), uncertainties: [] };
  }
  const known = { position: journal.start, state: await stateAtIndex(current, journal, journal.start.index, pacer) };
  const { changes, uncertainties } = await bridge(previous, known, pacer);
  return { changes: [...changes, ...journal.changes], uncertainties };
}

/**
 * Builds the timeline of a full backup. It reaches back to its oldest revision, and to the previous backup if there is
 * one.
 */
export async function timelineBefore(
  previous: Moment | undefined,
  current: Moment,
  journal: Journal,
  pacer: Pacer,
): Promise<Timeline> {
  if (previous !== undefined && previous.position.index < journal.start.index) {
    const { changes, uncertainties } = await timelineSince(previous, current, journal, pacer);
    return { changes, uncertainties: [...uncertaintyBefore(previous), ...uncertainties] };
  }
  const first = { position: journal.start, state: await stateAtIndex(current, journal, journal.start.index, pacer) };
  const oldest = Math.min(current.state.compactRevision, previous?.position.revision ?? Number.POSITIVE_INFINITY);
  const changes = journal.changes.filter(({ revision }) => revision >= oldest);
  return { changes, uncertainties: uncertaintyBefore(first) };
}

/** `index` is not before the journal's start. */
export async function stateAtIndex(
  current: Moment,
  journal: Journal,
  index: number,
  pacer: Pacer,
): Promise<UnversionedState> {
  const state = await current.state.copy(pacer);
  await pacer.each(journal.changes.filter((change) => change.index > index).reverse(), (change) => state.undo(change));
  return state;
}

/** The parts that may have been different at any time before this state. */
export function partsUnknownBefore(state: UnversionedState): readonly StatePart[] {
  const isUntouched = { auth: state.authRevision <= 1, compaction: state.compactRevision === 0 };
  return stateParts.filter((part) => !((part === "auth" || part === "compaction") && isUntouched[part]));
}

function uncertaintyBefore({ position, state }: Moment): readonly Uncertainty[] {
  const parts = partsUnknownBefore(state);
  return position.revision > 1 ? [{ firstRevision: 1, endRevision: position.revision, parts }] : [];
}

/** Between two known moments the earlier one counts, so that no user and no lease comes from the future. */
async function bridge(from: Moment, to: Moment, pacer: Pacer): Promise<Timeline> {
  const differences = await from.state.differencesTo(to.state, pacer);
  const [firstRevision, endRevision] = [from.position.revision, to.position.revision];
  // The exception: data that may have been protected is never restored with authentication off.
  const enablesAuth = to.state.isAuthEnabled && !from.state.isAuthEnabled;
  const changes = differences
    .map((row) => {
      const revision = enablesAuth && partOf(row) === "auth" ? firstRevision : endRevision;
      return { index: to.position.index, revision, ...row };
    })
    .sort((left, right) => left.revision - right.revision);
  // The auth revision and the compaction revision only rise, so equal ends prove that nothing changed between them. A
  // lease or an alarm can come and go, but that takes an entry that makes no revision.
  const uncertain = new Set(differences.map(partOf));
  if (to.position.index - from.position.index !== endRevision - firstRevision) uncertain.add("leases").add("alarms");
  const parts = stateParts.filter((part) => uncertain.has(part));
  const isExact = parts.length === 0 || firstRevision === endRevision;
  return { changes, uncertainties: isExact ? [] : [{ firstRevision, endRevision, parts }] };
}
