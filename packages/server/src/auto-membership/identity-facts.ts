/** Gathers the facts that `judgeIdentity` needs from a member's files and from signed responses. Silence proves nothing. */

import { listsAt, listsUrl, sharesUrl } from "./addresses.js";
import { isStranger } from "./cluster-name.js";
import type { IdentityFacts, Place, Situation, Superseded } from "./identity.js";
import { type Contact, claimAt, idOf, tableOf } from "./messages.js";
import { isSoleVoter, type OwnIdentity, storedUrlsOf } from "./own-identity.js";
import { hasDiverged, isForcedApart, votersIn, vouches, type Witness, witnessesIn } from "./witnesses.js";

export function gatherFacts(own: OwnIdentity, contacts: readonly Contact[], situation: Situation): IdentityFacts {
  const { earlier, lostLeaderId, recentUrls = [], otherLeader } = situation;
  const witnesses = witnessesIn(own, contacts);
  const peers = witnesses.filter(({ role }) => role === "peer");
  const others = witnesses.filter(({ role }) => role === "other-cluster");
  const taken = earlier?.kind === "duplicate" ? earlier : undefined;
  const place = placeOf(own, peers, taken);
  // Both copies of a member may advertise the same URL. Only a request that arrives shows which of them has it.
  const ownUrls = taken === undefined ? [...own.advertisedUrls, ...own.reachedUrls] : own.reachedUrls;
  const isLostLeader = ({ id, url }: Witness): boolean =>
    idOf(id) === lostLeaderId && listsAt(own.members, lostLeaderId, url);
  return {
    ...{ ...situation, own, place, isVouchedFor: peers.some(vouches), isSoleVoter: isSoleVoter(own) },
    otherLeader: otherLeader && !own.removedIds.includes(otherLeader.id) ? otherLeader : undefined,
    removers: peers.filter((peer) => hasRemoved(own, peer)),
    peersAhead: peers.filter((peer) => showsLostEntries(own, peer)),
    isRemovedByLeader: witnesses.some(
      (each) => isLostLeader(each) && each.isSameCluster && each.isSubjectRemoved && !isForcedApart(own, each),
    ),
    isRemovalClaimed: contacts.some((contact) => contact.kind === "member" && contact.isSubjectRemoved),
    twin: peers.find(({ hasOwnId, url }) => hasOwnId && place.urls.includes(url)),
    isAtPlace: place.urls.length === 0 || sharesUrl(place.urls, ownUrls),
    isReachedAtPlace: place.urls.some((url) => recentUrls.includes(url)),
    standing: earlier?.kind === "superseded" && !isWithdrawn(own, earlier, contacts) ? earlier : undefined,
    successor: others.find(
      (other) => !other.isStranger && outranks(other, own) && listsUrl(other.table, own.advertisedUrls),
    ),
    heir: heirOf(own, others, contacts),
    leaderlessCaller: witnesses.find(
      (each) => each.role === "leaderless-caller" && (hasRemoved(own, each) || showsLostEntries(own, each)),
    ),
  };
}

/** If each side has removed the other, only the smaller one yields. */
function hasRemoved(own: OwnIdentity, peer: Witness): boolean {
  return peer.isSubjectRemoved && (!hasDiverged(own, peer) || outranks(peer, own));
}

/** This is never true in both directions, so two clusters never both yield. */
function outranks(other: Witness, own: OwnIdentity): boolean {
  return other.hasLeader === true && votersIn(other.table).length > votersIn(own.members).length;
}

/**
 * A sole voter has stored every entry that was committed. One of two voters has stored at least every change of members.
 * Among more voters nothing can be shown, because a member that has lost entries looks like one that lags.
 */
function showsLostEntries(own: OwnIdentity, peer: Witness): boolean {
  if (own.log === undefined || peer.isQuarantined || peer.hasOwnId || peer.listsRemoved) return false;
  const { voterIds, learnerIds, lastIndex } = own.log;
  if (voterIds.length > 2 || !voterIds.includes(own.id) || learnerIds.includes(own.id)) return false;
  if (voterIds.length === 1 && (peer.appliedIndex ?? 0) > lastIndex) return true;
  return peer.table.some(({ id, isLearner }) => !voterIds.includes(id) && !(isLearner && learnerIds.includes(id)));
}

/** The URLs of this member's id in the newest table that has any. `taken` is where a duplicate was found earlier. */
function placeOf(own: OwnIdentity, peers: readonly Witness[], taken: Place | undefined): Place {
  const tables = peers
    .filter(({ isQuarantined }) => !isQuarantined)
    .map(({ table, appliedIndex }) => {
      const urls = table.find(({ id }) => id === own.id)?.peerUrls ?? [];
      // An earlier release does not say how new its table is. It can confirm a move, but not overrule the stored URL.
      return { urls, index: appliedIndex ?? (sharesUrl(urls, own.advertisedUrls) ? own.appliedIndex + 1 : 0) };
    });
  // A running member may have applied more entries between finding the duplicate and stopping.
  const known = { urls: taken?.urls ?? storedUrlsOf(own), index: Math.max(taken?.index ?? 0, own.appliedIndex) };
  return [known, ...tables].filter(({ urls }) => urls.length > 0).sort((a, b) => b.index - a.index)[0] ?? known;
}

/** Whether the URL that gave the finding now shows otherwise. Silence, a restart or an election there shows nothing. */
function isWithdrawn(own: OwnIdentity, { url, clusterId }: Superseded, contacts: readonly Contact[]): boolean {
  const contact = contacts.find((each) => each.url === url);
  if (contact === undefined) return false;
  if (contact.kind === "waiting" || isStranger(own, contact)) return true;
  const claim = claimAt(contact);
  if (claim === undefined) return false;
  const hasTable = contact.kind === "member" && !claim.isQuarantined;
  return claim.clusterId !== clusterId || (hasTable && !listsUrl(tableOf(claim), own.advertisedUrls));
}

/** Finds `IdentityFacts.heir`. A voter is lost to the quorum if its URL leads to another cluster's member or a waiting process. */
function heirOf(own: OwnIdentity, others: readonly Witness[], contacts: readonly Contact[]): Witness | undefined {
  const isRemoved = own.removedIds.includes(own.id);
  const heirs = others.filter(
    ({ id, url, table, isStranger }) =>
      (!isStranger || isRemoved) && listsAt(table, idOf(id), url) && listsUrl(own.members, [url]),
  );
  const lostUrls = [...heirs, ...contacts.filter(({ kind }) => kind === "waiting")].map(({ url }) => url);
  const voters = votersIn(own.members);
  const left = voters.filter(({ id, peerUrls }) => id === own.id || !sharesUrl(peerUrls, lostUrls));
  return isSoleVoter(own) || 2 * left.length > voters.length ? undefined : heirs.find(({ hasLeader }) => hasLeader);
}
