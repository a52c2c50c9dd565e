/**
 * Decides whose responses a member believes. A valid signature is not enough, because a neighbouring cluster or a copy
 * may have the same join token or CA. See "Whom a member believes" in docs/internals/automatic-membership.md.
 */

import type { Member as ClusterMember } from "@etcd-ts/store";
import { listsAt, listsUrl, sharesUrl } from "./addresses.js";
import { isNamedApart, isStranger } from "./cluster-name.js";
import { type Claim, type Contact, claimAt, idOf, tableOf } from "./messages.js";
import { isSoleVoter, type OwnIdentity } from "./own-identity.js";

/**
 * A `peer` has this member's cluster id and is believed. An `other-cluster` has another cluster id and is believed. A
 * `leaderless-caller` would be a peer if it had a leader. Nothing that an `unknown` says is evidence.
 */
export type Role = "peer" | "other-cluster" | "leaderless-caller" | "unknown";

/** Another process that has a member's files and has responded at `url`. */
export interface Witness extends Claim {
  readonly url: string;
  readonly role: Role;
  readonly table: readonly ClusterMember[];
  /** It has been started. Otherwise it is still checking its own identity. */
  readonly isRunning: boolean;
  /** It is a voter, is not quarantined, and has a leader. A learner would not notice that its leader is gone. */
  readonly isWorkingVoter: boolean;
  readonly isSameCluster: boolean;
  /** It has another cluster id and another cluster name. */
  readonly isStranger: boolean;
  readonly hasOwnId: boolean;
  readonly listsOwnId: boolean;
  /** Its table has a member that this member has removed. */
  readonly listsRemoved: boolean;
}

export function witnessesIn(own: OwnIdentity, contacts: readonly Contact[]): readonly Witness[] {
  return contacts.flatMap((contact) => {
    const claim = claimAt(contact);
    if (claim === undefined || claim.instance === own.instance) return [];
    const [id, table] = [idOf(claim.id), tableOf(claim)];
    const isVoter = votersIn(table).some((voter) => voter.id === id);
    return {
      ...{ ...claim, table, url: contact.url, role: roleOf(own, contact, claim) },
      isRunning: contact.kind === "member",
      isWorkingVoter: isVoter && claim.hasLeader === true && !claim.isQuarantined,
      isSameCluster: idOf(claim.clusterId) === own.clusterId,
      isStranger: isStranger(own, contact),
      hasOwnId: id === own.id,
      listsOwnId: table.some((member) => member.id === own.id),
      listsRemoved: table.some((member) => own.removedIds.includes(member.id)),
    };
  });
}

function roleOf(own: OwnIdentity, { url, clusterName }: Contact, claim: Claim): Role {
  const isKnown = sharesUrl(own.knownUrls, [url]);
  if (idOf(claim.clusterId) !== own.clusterId) return isKnown ? "other-cluster" : "unknown";
  if (claim.recoveryId !== undefined && own.overruledIds.includes(claim.recoveryId)) return "unknown";
  if (isForcedApart(own, claim) && !mayFollow(own, url, claim)) return "unknown";
  if (isKnown) return "peer";
  // An old copy of a sole voter knows none of the members that joined later, so it has to believe those that call it.
  // It does not believe a forced copy of itself, or a cluster whose ids are equal only because its flags were.
  const isForcedSince = isForcedApart(own, claim) && claim.forceId !== "";
  if (!isSoleVoter(own) || isForcedSince || isNamedApart(own.clusterName, clusterName)) return "unknown";
  return claim.hasLeader === true ? "peer" : "leaderless-caller";
}

/**
 * A process on the other side of a forced start counts if it responds where this member expects it, or if its cluster
 * lists this member's URL. Neither is true of a copy that was forced on another machine.
 */
function mayFollow(own: OwnIdentity, url: string, claim: Claim): boolean {
  const [id, table] = [idOf(claim.id), tableOf(claim)];
  if (id === own.id || own.overruledIds.includes(claim.forceId ?? "")) return false;
  if (listsAt(own.members, id, url)) return true;
  // A member that has lost its database has URLs only from its flags and its log.
  const isExpected = own.members.every(({ peerUrls }) => peerUrls.length === 0) && sharesUrl(own.knownUrls, [url]);
  return listsAt(table, id, url) && (isExpected || listsUrl(table, own.advertisedUrls));
}

/** Whether the witness shows that this member's cluster is at work, and still counts it as a member. */
export function vouches({ role, isWorkingVoter, hasOwnId, listsOwnId }: Witness): boolean {
  return role === "peer" && isWorkingVoter && !hasOwnId && listsOwnId;
}

/** Whether a forced start lies between the two. Release 1.0.0 sends no force id, which matches any. */
export function isForcedApart(one: Pick<Claim, "forceId">, other: Pick<Claim, "forceId">): boolean {
  return one.forceId !== undefined && other.forceId !== undefined && one.forceId !== other.forceId;
}

/** Whether each of the two has removed a member that the other has kept. Only a forced start leads to that. */
export function hasDiverged(own: OwnIdentity, witness: Witness): boolean {
  return witness.isSubjectRemoved && witness.listsRemoved && !own.removedIds.includes(own.id);
}

export function votersIn(table: readonly ClusterMember[]): readonly ClusterMember[] {
  return table.filter(({ isLearner }) => !isLearner);
}
