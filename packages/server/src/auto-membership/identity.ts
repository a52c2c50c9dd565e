/**
 * Whether a member's id, URL and cluster are current, as a function of its own files and of what other processes have
 * said in signed responses. Silence is no evidence. docs/internals/automatic-membership.md has the reasons.
 */

import type { Rival } from "@etcd-ts/api/internal";
import type { Member as ClusterMember } from "@etcd-ts/store";
import { hexId } from "../peers/identity.js";
import type { EntryId } from "../peers/message-gate.js";
import { type Claim, type Contact, idOf, tableOf } from "./messages.js";

/** What a member's flags, database and log say. */
export interface OwnIdentity {
  readonly id: bigint;
  readonly clusterId: bigint;
  /** Random for each process. */
  readonly instance: string;
  readonly advertisedUrls: readonly string[];
  /** URLs to which a signed request was sent that arrived at this process. */
  readonly reachedUrls: readonly string[];
  readonly members: readonly ClusterMember[];
  /** The URLs with which the log adds this member, while the database has not applied that entry. */
  readonly loggedUrls?: readonly string[] | undefined;
  readonly appliedIndex: number;
  /** Removals that it knows to be committed. */
  readonly removedIds: readonly bigint[];
  /** The member table with the log's changes; undefined when the table is lost, or the log does not follow it. */
  readonly log: LoggedMembers | undefined;
}

/** Every addition counts, but only a committed removal. A learner whose promotion is not committed is in both lists. */
export interface LoggedMembers {
  readonly lastIndex: number;
  readonly voterIds: readonly bigint[];
  readonly learnerIds: readonly bigint[];
}

/** The URLs of a member's id, and the applied index of the table that gives them. */
export interface Place {
  readonly urls: readonly string[];
  readonly index: number;
}

/** Another process runs in the member's place. That stays true when the other one falls silent. */
export type Displacement =
  /** It has the member's id, at the id's URL. */
  | ({ readonly kind: "duplicate"; readonly reason: string } & Place)
  /** A larger cluster has a member at its URL. */
  | { readonly kind: "superseded"; readonly reason: string };

export type Verdict =
  | { readonly kind: "current" }
  /** It must never run under this id again. */
  | { readonly kind: "obsolete"; readonly reason: string }
  | Displacement
  /** Nothing shows that the URLs of its id lead to this process. */
  | { readonly kind: "elsewhere"; readonly reason: string };

interface Witness extends Claim {
  readonly url: string;
  readonly table: readonly ClusterMember[];
  readonly isRunning: boolean;
}

/** `earlier`: what has been found before. After a duplicate, a URL is its own only if that leads to this process. */
export function judgeIdentity(own: OwnIdentity, contacts: readonly Contact[], earlier?: Displacement): Verdict {
  const witnesses = witnessesIn(own, contacts);
  const peers = witnesses.filter((witness) => isSameCluster(own, witness));
  const remover = peers.find((peer) => peer.isSubjectRemoved && (!hasDiverged(own, peer) || outranks(peer, own)));
  if (remover !== undefined)
    return {
      kind: "obsolete",
      reason: `the member has been permanently removed from the cluster, as ${nameOf(remover)} reports`,
    };
  const ahead = peers.find((peer) => showsLostEntries(own, peer));
  if (ahead !== undefined) {
    return { kind: "obsolete", reason: `its files are an old copy: ${nameOf(ahead)} has entries that they must hold` };
  }
  const successor = witnesses.find(
    (other) => !isSameCluster(own, other) && outranks(other, own) && listsUrl(other.table, own.advertisedUrls),
  );
  if (successor !== undefined) {
    const reason =
      `its files are of cluster ${hexId(own.clusterId)}, but its peer URL belongs to the larger cluster ${successor.clusterId} ` +
      `at ${successor.url}; to join that one, move the data directory aside, and to keep these files, stop that cluster ` +
      "and start this member once with --unsafe-rejoin";
    return { kind: "superseded", reason };
  }
  return earlier?.kind === "superseded" ? earlier : judgeUrls(own, peers, earlier);
}

/** `taken`: where another process has been found under its id. */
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
    `its files are those of member ${hexId(own.id)} at ${urls.join()}, which does not lead to this process; if the member has moved, ` +
    `run "etcdctl member update ${hexId(own.id)} --peer-urls=${own.advertisedUrls.join()}" or, without a quorum, start it once ` +
    "with --unsafe-rejoin; if the files are a copy, move the data directory aside";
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

/** Signs that a second cluster, or a second process with a member's id, exists. */
export function rivalsOf(own: OwnIdentity, contacts: readonly Contact[]): readonly Rival[] {
  const rivals = witnessesIn(own, contacts).flatMap((witness): Rival[] => {
    const kind = rivalKind(own, witness);
    const [memberId, clusterId] = [String(idOf(witness.id)), String(idOf(witness.clusterId))];
    return kind === undefined ? [] : [{ kind, memberId, clusterId }];
  });
  return [...new Map(rivals.map((rival) => [`${rival.kind} ${rival.memberId}`, rival])).values()];
}

function rivalKind(own: OwnIdentity, witness: Witness): Rival["kind"] | undefined {
  if (!witness.isRunning && witness.isHeld !== true) return undefined;
  if (!isSameCluster(own, witness)) return "other-cluster";
  if (!witness.isRunning) return "held";
  if (idOf(witness.id) === own.id) return "duplicate";
  if (witness.isSubjectRemoved) return hasDiverged(own, witness) ? "split" : undefined;
  const voters = votersIn(witness.table);
  const leadsAlone = voters.length === 1 && voters[0]?.id === idOf(witness.id);
  return leadsAlone && !witness.table.some(({ id }) => id === own.id) ? "split" : undefined;
}

/** Whether a running member that has a leader counts this one in. Its leader then watches over the cluster. */
export function isVouchedFor(own: OwnIdentity, contacts: readonly Contact[]): boolean {
  return witnessesIn(own, contacts).some(
    (witness) =>
      isSameCluster(own, witness) && witness.hasLeader === true && witness.table.some(({ id }) => id === own.id),
  );
}

/** The latest entry that a peer of the same history has applied, and that every later leader must therefore have. */
export function latestCommitted(own: OwnIdentity, contacts: readonly Contact[]): EntryId | undefined {
  return witnessesIn(own, contacts)
    .filter((peer) => isSameCluster(own, peer) && idOf(peer.id) !== own.id && !peer.isQuarantined)
    .filter((peer) => peer.table.some(({ id }) => id === own.id) && !listsRemoved(own, peer))
    .map(({ appliedTerm = 0, appliedIndex = 0 }) => ({ term: appliedTerm, index: appliedIndex }))
    .filter(({ index }) => index > own.appliedIndex)
    .sort((a, b) => b.index - a.index)[0];
}

export function isSoleVoter({ id, log }: OwnIdentity): boolean {
  return log?.voterIds.length === 1 && log.voterIds[0] === id;
}

/** Each side has removed a member that the other has kept, as only `--force-new-cluster` can bring about. */
function hasDiverged(own: OwnIdentity, peer: Witness): boolean {
  return !own.removedIds.includes(own.id) && listsRemoved(own, peer);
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

function witnessesIn(own: OwnIdentity, contacts: readonly Contact[]): readonly Witness[] {
  return contacts.flatMap((contact) => {
    const claim = contact.kind === "member" ? contact : contact.kind === "starting" ? contact.claim : undefined;
    if (claim === undefined || claim.instance === own.instance) return [];
    return [{ ...claim, url: contact.url, table: tableOf(claim), isRunning: contact.kind === "member" }];
  });
}

function isSameCluster(own: OwnIdentity, { clusterId }: Witness): boolean {
  return idOf(clusterId) === own.clusterId;
}

function listsRemoved({ removedIds }: OwnIdentity, { table }: Witness): boolean {
  return table.some(({ id }) => removedIds.includes(id));
}

export function listsUrl(table: readonly ClusterMember[], urls: readonly string[]): boolean {
  return table.some(({ peerUrls }) => sharesUrl(peerUrls, urls));
}

/** Host names are the same in any case. */
function sharesUrl(left: readonly string[], right: readonly string[]): boolean {
  const folded = (url: string): string => (url.startsWith("http") ? url.toLowerCase() : url);
  return left.some((url) => right.some((other) => folded(url) === folded(other)));
}

function votersIn(table: readonly ClusterMember[]): readonly ClusterMember[] {
  return table.filter(({ isLearner }) => !isLearner);
}

function nameOf({ id, url }: Witness): string {
  return `member ${id} at ${url}`;
}
