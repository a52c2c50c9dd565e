/**
 * Whether a member's id, URL and cluster are current, as a function of its own files and of what other processes have
 * said in signed responses. Silence is no evidence. docs/internals/automatic-membership.md has the reasons.
 */

import { shownUrl } from "@etcd-ts/cli/internal";
import type { Member as ClusterMember } from "@etcd-ts/store";
import { hexId } from "../peers/identity.js";
import type { EntryId } from "../peers/message-gate.js";
import { listsAt, listsUrl, sharesUrl } from "./addresses.js";
import { isStranger } from "./cluster-name.js";
import { type Contact, claimAt, idOf, tableOf } from "./messages.js";
import type { OwnIdentity } from "./own-identity.js";
import {
  hasDiverged,
  isBelieved,
  isForcedApart,
  isSameCluster,
  isSoleVoter,
  isVouchedFor,
  listsRemoved,
  votersIn,
  type Witness,
  witnessesIn,
} from "./witnesses.js";

/** The URLs of a member's id, and the applied index of the table that gives them. */
export interface Place {
  readonly urls: readonly string[];
  readonly index: number;
}

/** Another process runs in the member's place. That stays true when the other one falls silent. */
export type Displacement =
  /** It has the member's id, at the id's URL. */
  ({ readonly kind: "duplicate"; readonly reason: string } & Place) | Superseded;

/** A larger cluster has a member at this member's URL, as the response from `url` has shown. */
export interface Superseded {
  readonly kind: "superseded";
  readonly reason: string;
  readonly url: string;
  readonly clusterId: string;
}

export type Verdict =
  | { readonly kind: "current" }
  /** It must never run under this id again. `forceId` is the witness's, if a forced start lies between the two. */
  | { readonly kind: "obsolete"; readonly reason: string; readonly forceId?: string | undefined }
  | Displacement
  /** It waits for as long as the responses show this. Nothing is recorded. */
  | { readonly kind: "doubtful"; readonly reason: string }
  /** Nothing shows that the URLs of its id lead to this process. */
  | { readonly kind: "elsewhere"; readonly reason: string };

/** `earlier` says what has been found before. After a duplicate, a URL is its own only if that leads to this process. */
export function judgeIdentity(own: OwnIdentity, contacts: readonly Contact[], earlier?: Displacement): Verdict {
  const witnesses = witnessesIn(own, contacts).filter((witness) => isBelieved(own, witness));
  const peers = witnesses.filter((witness) => isSameCluster(own, witness));
  const isVouched = isVouchedFor(own, contacts);
  const obsolete = judgeId(
    own,
    peers.filter((peer) => !(isVouched && peer.isSubjectRemoved && isForcedApart(own, peer))),
  );
  if (obsolete !== undefined) return obsolete;
  const taken = earlier?.kind === "duplicate" ? earlier : undefined;
  const place = judgeUrls(own, peers, taken);
  // A finding about another cluster can end, and so must not replace that of a duplicate.
  if (isVouched || place.kind === "duplicate" || (taken !== undefined && place.kind !== "current")) return place;
  if (earlier?.kind === "superseded" && !isWithdrawn(own, earlier, contacts)) return earlier;
  const others = witnesses.filter((witness) => !isSameCluster(own, witness));
  return judgeSuccessor(own, others) ?? judgeQuorum(own, others, contacts) ?? place;
}

/** A sole voter does not begin to serve beside a caller that would prove it an old copy as soon as it had a leader. */
export function judgeLeaderlessCallers(own: OwnIdentity, contacts: readonly Contact[]): Verdict | undefined {
  const callers = witnessesIn(own, contacts).filter(
    (caller) =>
      isSameCluster(own, caller) && !isBelieved(own, caller) && isBelieved(own, { ...caller, hasLeader: true }),
  );
  const caller = callers.find((each) => judgeId(own, [each]) !== undefined);
  if (caller === undefined) return undefined;
  const reason =
    `its files seem to be an old copy, but ${nameOf(caller)} has no leader to confirm that; start the other members, ` +
    "or to keep these files, stop that one";
  return { kind: "doubtful", reason };
}

function judgeId(own: OwnIdentity, peers: readonly Witness[]): Verdict | undefined {
  const remover = peers.find((peer) => peer.isSubjectRemoved && (!hasDiverged(own, peer) || outranks(peer, own)));
  const witness = remover ?? peers.find((peer) => showsLostEntries(own, peer));
  if (witness === undefined) return undefined;
  const reason =
    remover === undefined
      ? `its files are an old copy: ${nameOf(witness)} has entries that they must hold`
      : `the member has been permanently removed from the cluster, as ${nameOf(witness)} reports`;
  return { kind: "obsolete", reason, forceId: isForcedApart(own, witness) ? witness.forceId : undefined };
}

function judgeSuccessor(own: OwnIdentity, others: readonly Witness[]): Superseded | undefined {
  const successor = others.find(
    (other) => !other.isStranger && outranks(other, own) && listsUrl(other.table, own.advertisedUrls),
  );
  if (successor === undefined) return undefined;
  const { url, clusterId } = successor;
  const reason =
    `its files are of cluster ${hexId(own.clusterId)}, but its peer URL belongs to the larger cluster ${clusterId} ` +
    `at ${shownUrl(url)}; if DNS is wrong, correct it; to join that one, move the data directory aside, and to keep these files, stop that cluster ` +
    "and start this member once with --unsafe-rejoin";
  return { kind: "superseded", reason, url, clusterId };
}

/** Neither an election in the other cluster nor a restart of its member withdraws the finding. */
function isWithdrawn(own: OwnIdentity, { url, clusterId }: Superseded, contacts: readonly Contact[]): boolean {
  const contact = contacts.find((each) => each.url === url);
  if (contact === undefined) return false;
  if (contact.kind === "waiting" || isStranger(own, contact)) return true;
  const claim = claimAt(contact);
  if (claim === undefined) return false;
  const hasTable = contact.kind === "member" && !claim.isQuarantined;
  return claim.clusterId !== clusterId || (hasTable && !listsUrl(tableOf(claim), own.advertisedUrls));
}

/** Finds a volume that has outlived its cluster: another one has been founded on the machines that a quorum would need. */
function judgeQuorum(own: OwnIdentity, others: readonly Witness[], contacts: readonly Contact[]): Verdict | undefined {
  const isRemoved = own.removedIds.includes(own.id);
  const heirs = others.filter(
    ({ id, url, table, isStranger }) =>
      (!isStranger || isRemoved) && listsAt(table, idOf(id), url) && listsUrl(own.members, [url]),
  );
  const heir = heirs.find(({ hasLeader }) => hasLeader === true);
  const lostUrls = [...heirs, ...contacts.filter(({ kind }) => kind === "waiting")].map(({ url }) => url);
  const voters = votersIn(own.members);
  const left = voters.filter(({ id, peerUrls }) => id === own.id || !sharesUrl(peerUrls, lostUrls));
  if (heir === undefined || isSoleVoter(own) || 2 * left.length > voters.length) return undefined;
  const reason =
    `its files are of cluster ${hexId(own.clusterId)}, which has no quorum left, and cluster ${heir.clusterId} runs in its place ` +
    `at ${shownUrl(heir.url)}; if DNS is wrong, correct it; to join that one, move the data directory aside, and to keep these files, stop that cluster`;
  return { kind: "doubtful", reason };
}

/** `taken` says where another process has been found under its id. */
function judgeUrls(own: OwnIdentity, peers: readonly Witness[], taken: Place | undefined): Verdict {
  const { urls, index } = currentPlace(own, peers, taken);
  const twin = peers.find((peer) => idOf(peer.id) === own.id && urls.includes(peer.url));
  if (twin !== undefined) {
    // The only voter moves without another member's consent, so either side may have the only copy of a write.
    const caution = isSoleVoter(own)
      ? "; they may hold writes that it lacks: to keep these files, stop that process and start this one once with --unsafe-rejoin"
      : "";
    const reason = `its files are a copy of those of ${nameOf(twin)}${caution}; to join as a new member, move the data directory aside and give it a peer URL of its own`;
    return { kind: "duplicate", reason, urls, index };
  }
  const ownUrls = taken === undefined ? [...own.advertisedUrls, ...own.reachedUrls] : own.reachedUrls;
  if (urls.length === 0 || sharesUrl(urls, ownUrls)) return { kind: "current" };
  const reason =
    `its files are those of member ${hexId(own.id)} at ${urls.map(shownUrl).join()}, which does not lead to this process; if the member has moved, ` +
    `run "etcdctl member update ${hexId(own.id)} --peer-urls=${own.advertisedUrls.map(shownUrl).join()}" or, without a quorum, start all members once ` +
    "with --unsafe-rejoin and their current peer URLs in --join; if the files are a copy, move the data directory aside";
  return { kind: "elsewhere", reason };
}

/** The URLs that its own files give its id. */
export function storedUrlsOf({ id, members, loggedUrls }: OwnIdentity): readonly string[] {
  return members.find((member) => member.id === id)?.peerUrls ?? loggedUrls ?? [];
}

/** The URLs of its id in the newest member table that gives any. */
function currentPlace(own: OwnIdentity, peers: readonly Witness[], taken: Place | undefined): Place {
  const urlsIn = (table: readonly ClusterMember[]): readonly string[] =>
    table.find(({ id }) => id === own.id)?.peerUrls ?? [];
  const stored = storedUrlsOf(own);
  const tables = peers
    .filter(({ isQuarantined }) => !isQuarantined)
    .map(({ table, appliedIndex }) => {
      const urls = urlsIn(table);
      // An earlier release does not say how new its table is. It can confirm a move, but not overrule the stored URL.
      return { urls, index: appliedIndex ?? (sharesUrl(urls, own.advertisedUrls) ? own.appliedIndex + 1 : 0) };
    });
  // A running member may apply more entries between the finding and its stop.
  const known = { urls: taken?.urls ?? stored, index: Math.max(taken?.index ?? 0, own.appliedIndex) };
  return [known, ...tables].filter(({ urls }) => urls.length > 0).sort((a, b) => b.index - a.index)[0] ?? known;
}

/** The latest entry that a peer of the same history has applied, and that every later leader must therefore have. */
export function latestCommitted(own: OwnIdentity, contacts: readonly Contact[]): EntryId | undefined {
  return witnessesIn(own, contacts)
    .filter(
      (peer) => isSameCluster(own, peer) && isBelieved(own, peer) && idOf(peer.id) !== own.id && !peer.isQuarantined,
    )
    .filter((peer) => peer.table.some(({ id }) => id === own.id) && !listsRemoved(own, peer))
    .map(({ appliedTerm = 0, appliedIndex = 0 }) => ({ term: appliedTerm, index: appliedIndex }))
    .filter(({ index }) => index > own.appliedIndex)
    .sort((a, b) => b.index - a.index)[0];
}

/** Of two clusters, at most one gives way to the other. */
function outranks(other: Witness, own: OwnIdentity): boolean {
  return other.hasLeader === true && votersIn(other.table).length > votersIn(own.members).length;
}

/**
 * One of at most two voters is in every quorum, so its log holds every change of members. The only voter's log holds
 * every entry. Among more voters, a member that has lost entries looks like one that lags.
 */
function showsLostEntries(own: OwnIdentity, peer: Witness): boolean {
  if (own.log === undefined || peer.isQuarantined || idOf(peer.id) === own.id || listsRemoved(own, peer)) return false;
  const { voterIds, learnerIds, lastIndex } = own.log;
  if (voterIds.length > 2 || !voterIds.includes(own.id) || learnerIds.includes(own.id)) return false;
  if (voterIds.length === 1 && (peer.appliedIndex ?? 0) > lastIndex) return true;
  return peer.table.some(({ id, isLearner }) => !voterIds.includes(id) && !(isLearner && learnerIds.includes(id)));
}

function nameOf({ id, url }: Witness): string {
  return `member ${id} at ${shownUrl(url)}`;
}
