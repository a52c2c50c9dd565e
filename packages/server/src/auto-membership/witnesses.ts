/**
 * Whose responses a member takes as evidence. A signature shows only that a process has the token or the CA, which a
 * neighbouring cluster or a copy of a volume may have too.
 */

import type { Member as ClusterMember } from "@etcd-ts/store";
import { listsAt, listsUrl, sharesUrl } from "./addresses.js";
import { isNamedApart, isStranger } from "./cluster-name.js";
import { type Claim, type Contact, claimAt, idOf, tableOf } from "./messages.js";
import type { OwnIdentity } from "./own-identity.js";

/** Another process that has responded from a member's files. */
export interface Witness extends Claim {
  readonly url: string;
  readonly table: readonly ClusterMember[];
  readonly isRunning: boolean;
  readonly isStranger: boolean;
  readonly clusterName?: string | undefined;
}

export function witnessesIn(own: OwnIdentity, contacts: readonly Contact[]): readonly Witness[] {
  return contacts.flatMap((contact) => {
    const claim = claimAt(contact);
    if (claim === undefined || claim.instance === own.instance) return [];
    const flags = { isRunning: contact.kind === "member", isStranger: isStranger(own, contact) };
    return [{ ...claim, ...flags, url: contact.url, clusterName: contact.clusterName, table: tableOf(claim) }];
  });
}

export function isBelieved(own: OwnIdentity, witness: Witness): boolean {
  const isKnown = sharesUrl(own.knownUrls, [witness.url]);
  if (!isSameCluster(own, witness)) return isKnown;
  if (isForcedApart(own, witness) && !mayFollow(own, witness)) return false;
  const isForcedSince = isForcedApart(own, witness) && witness.forceId !== "";
  // Clusters that were begun without `--join` and with the same flags have the same ids.
  const isNeighbour = isNamedApart(own.clusterName, witness.clusterName);
  return isKnown || (isSoleVoter(own) && witness.hasLeader === true && !isForcedSince && !isNeighbour);
}

/**
 * Across a forced start a peer counts if it is where this member expects it, or if its cluster has a place at this
 * member's URL. A copy that was forced on another machine has neither.
 */
function mayFollow(own: OwnIdentity, { id, url, table, forceId = "" }: Witness): boolean {
  if (idOf(id) === own.id || own.overruledIds.includes(forceId)) return false;
  return listsAt(own.members, idOf(id), url) || (listsAt(table, idOf(id), url) && listsUrl(table, own.advertisedUrls));
}

/** Whether another voter that has a leader counts this member in. A learner would not notice the loss of its leader. */
export function isVouchedFor(own: OwnIdentity, contacts: readonly Contact[]): boolean {
  return witnessesIn(own, contacts)
    .filter((peer) => isSameCluster(own, peer) && isBelieved(own, peer) && isWorkingVoter(peer))
    .some((peer) => idOf(peer.id) !== own.id && peer.table.some(({ id }) => id === own.id));
}

export function isWorkingVoter({ id, table, hasLeader, isQuarantined }: Witness): boolean {
  return hasLeader === true && !isQuarantined && votersIn(table).some((voter) => voter.id === idOf(id));
}

export function isSameCluster(own: OwnIdentity, { clusterId }: Witness): boolean {
  return idOf(clusterId) === own.clusterId;
}

/** Release 1.0.0 sends no force id, which matches any. */
export function isForcedApart(one: Pick<Claim, "forceId">, other: Pick<Claim, "forceId">): boolean {
  return one.forceId !== undefined && other.forceId !== undefined && one.forceId !== other.forceId;
}

export function isSoleVoter({ id, log }: OwnIdentity): boolean {
  return log?.voterIds.length === 1 && log.voterIds[0] === id;
}

/** Each side has removed a member that the other has kept, as only `--force-new-cluster` can bring about. */
export function hasDiverged(own: OwnIdentity, peer: Witness): boolean {
  return !own.removedIds.includes(own.id) && listsRemoved(own, peer);
}

export function listsRemoved({ removedIds }: OwnIdentity, { table }: Witness): boolean {
  return table.some(({ id }) => removedIds.includes(id));
}

export function votersIn(table: readonly ClusterMember[]): readonly ClusterMember[] {
  return table.filter(({ isLearner }) => !isLearner);
}
