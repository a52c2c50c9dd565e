/** The signs of two clusters that a member reports to `doctor`. It acts on none of them, so callers count too. */

import type { Rival } from "@etcd-ts/api/internal";
import { listsUrl } from "./addresses.js";
import { type Contact, idOf } from "./messages.js";
import type { OwnIdentity } from "./own-identity.js";
import {
  hasDiverged,
  isForcedApart,
  isSameCluster,
  isWorkingVoter,
  votersIn,
  type Witness,
  witnessesIn,
} from "./witnesses.js";

/**
 * `isDisputeLasting` means that a removal has been in dispute for longer than it takes a removed member to lose its
 * leader.
 */
export function rivalsOf(
  own: OwnIdentity,
  contacts: readonly Contact[],
  { isDisputeLasting = false }: { readonly isDisputeLasting?: boolean } = {},
): readonly Rival[] {
  const rivals = witnessesIn(own, contacts).flatMap((witness): Rival[] => {
    const kind = rivalKind(own, witness) ?? (isDisputeLasting && disputesRemoval(own, witness) ? "split" : undefined);
    const [memberId, clusterId] = [String(idOf(witness.id)), String(idOf(witness.clusterId))];
    return kind === undefined ? [] : [{ kind, memberId, clusterId, isHeld: !witness.isRunning }];
  });
  return [...new Map(rivals.map((rival) => [`${rival.kind} ${rival.memberId}`, rival])).values()];
}

/** Whether one of the two runs on although the other has removed it. */
export function disputesRemoval(own: OwnIdentity, witness: Witness): boolean {
  if (!isSameCluster(own, witness) || !witness.isRunning) return false;
  return witness.isSubjectRemoved || (own.removedIds.includes(idOf(witness.id)) && isWorkingVoter(witness));
}

function rivalKind(own: OwnIdentity, witness: Witness): Rival["kind"] | undefined {
  if (!witness.isRunning && witness.isHeld !== true) return undefined;
  // A running stranger matters only at a member's URL, where this cluster's clients may reach it too.
  if (witness.isStranger && witness.isRunning && !listsUrl(own.members, [witness.url])) return undefined;
  if (!isSameCluster(own, witness)) return "other-cluster";
  if (!witness.isRunning) return "held";
  if (idOf(witness.id) === own.id) return "duplicate";
  if (witness.isSubjectRemoved) return hasDiverged(own, witness) || isForcedApart(own, witness) ? "split" : undefined;
  const voters = votersIn(witness.table);
  const leadsAlone = voters.length === 1 && voters[0]?.id === idOf(witness.id);
  return leadsAlone && !witness.table.some(({ id }) => id === own.id) ? "split" : undefined;
}
