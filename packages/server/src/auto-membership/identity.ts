/**
 * Decides whether a member may run on its files, or whether they are a copy or out of date. identity-facts.ts gathers
 * the facts; start-check.ts and identity-watch.ts act on the verdict.
 */

import { shownUrl } from "@etcd-ts/cli";
import { hexId } from "../peers/identity.js";
import type { OwnIdentity } from "./own-identity.js";
import { isForcedApart, type Witness } from "./witnesses.js";

/** What a caller knows besides the files and the responses. A fact that is absent is false. */
export interface Situation {
  /** The member has been opened, and has sent no Raft message yet. */
  readonly isStarting?: boolean;
  readonly isUnsafeRejoin?: boolean;
  /** It runs as one of two or more voters, and has had a leader so recently that an election may still be under way. */
  readonly isInWorkingQuorum?: boolean;
  /** Its last leader, if it is no longer connected to any. */
  readonly lostLeaderId?: bigint | undefined;
  /** A leader that it does not follow has sent it an unsigned Raft message. One that it has removed does not count. */
  readonly otherLeader?: { readonly id: bigint; readonly url: string | undefined } | undefined;
  /** A Raft request was refused because this member has been removed. That response is not signed either. */
  readonly isRemovalReported?: boolean;
  /** The URLs at which requests have reached this process in the last few seconds. */
  readonly recentUrls?: readonly string[];
  /** The finding that is recorded in the data directory. */
  readonly earlier?: Displacement | undefined;
}

export interface IdentityFacts extends Situation {
  readonly own: OwnIdentity;
  readonly isSoleVoter: boolean;
  /** Another voter that has a leader lists this member. */
  readonly isVouchedFor: boolean;
  /** Some running process says in a signed response that it has removed this member. It need not be a peer. */
  readonly isRemovalClaimed: boolean;
  /** Its own leader says so, and has disconnected it. While the connection lasts, a copy of the leader may be speaking. */
  readonly isRemovedByLeader: boolean;
  /** The peers that have removed this member. */
  readonly removers: readonly Witness[];
  /** The peers with entries that cannot have been committed without this member, although its log lacks them. */
  readonly peersAhead: readonly Witness[];
  readonly place: Place;
  /** `place`, where the cluster expects this member, is among this process's URLs. */
  readonly isAtPlace: boolean;
  /** Requests that were sent to the place have arrived at this process in the last few seconds. */
  readonly isReachedAtPlace: boolean;
  /** Another process that responds at the place under this member's id. */
  readonly twin: Witness | undefined;
  /** A member of another cluster that has a leader, more voters, and a member at this member's URL. */
  readonly successor: Witness | undefined;
  /** The data directory records a `successor` that was found earlier, and no response has shown otherwise since. */
  readonly standing: Superseded | undefined;
  /** A member of another cluster that has a leader, and runs on machines without which this one has no quorum. */
  readonly heir: Witness | undefined;
  /** A caller that would be among `removers` or `peersAhead` if it had a leader. */
  readonly leaderlessCaller: Witness | undefined;
}

/** The peer URLs that the newest member table gives this member's id, and the applied index of that table. */
export interface Place {
  readonly urls: readonly string[];
  readonly index: number;
}

/** Another process runs in this member's place. Such a finding is recorded, so that it outlasts that process's silence. */
export type Displacement = ({ readonly kind: "duplicate"; readonly reason: string } & Place) | Superseded;

/** The cluster `clusterId` has taken this member's URL, as the response from `url` has shown. */
export interface Superseded {
  readonly kind: "superseded";
  readonly reason: string;
  readonly url: string;
  readonly clusterId: string;
}

type Finding =
  | { readonly kind: "contradicted" | "reported" | "elsewhere" | "doubtful" | "current"; readonly reason: string }
  /** Its id must not be used again. `forceId` is that of the peer, if a forced start lies between the two. */
  | { readonly kind: "obsolete"; readonly reason: string; readonly forceId: string | undefined }
  | Displacement;

/** Without `mayRun`, a running member stops. A starting one joins under a new id if it is `obsolete`, and otherwise waits. */
export type Verdict = Finding & { readonly mayRun: boolean };

export const removedReason: string = "the member has been permanently removed from the cluster";

/** The numbers are the rows of "The verdict" in docs/internals/automatic-membership.md. The first row that applies decides. */
export function judgeIdentity(facts: IdentityFacts): Verdict {
  const { own, otherLeader, twin, standing, successor, heir, leaderlessCaller } = facts;
  const { isStarting = false, isUnsafeRejoin = false, isInWorkingQuorum = false, isSoleVoter, isVouchedFor } = facts;
  const wasDuplicate = facts.earlier?.kind === "duplicate";
  const keepsId = isInWorkingQuorum && !facts.isRemovedByLeader;
  // A forced start removes all other members. That does not count while this member's own cluster is at work.
  const counts = (peer: Witness): boolean => !(isVouchedFor && peer.isSubjectRemoved && isForcedApart(own, peer));
  const remover = facts.removers.find(counts);
  const peerAhead = facts.peersAhead.find(counts);

  // 1. Another leader calls a sole voter.
  if (isSoleVoter && otherLeader) return { ...contradictedBy(own, otherLeader), mayRun: false };
  // 2. Raft's transport reports that the member has been removed.
  if (facts.isRemovalReported) {
    const isDisputed = !remover && !peerAhead && (isVouchedFor || facts.isRemovalClaimed);
    return { kind: "reported", mayRun: isInWorkingQuorum ? keepsId : isDisputed, reason: removedReason };
  }
  // 3. A peer has removed the member.
  if (remover) return { ...obsolete(own, remover, "removed"), mayRun: keepsId };
  // 4. A peer has entries that the member's log must once have had.
  if (peerAhead) return { ...obsolete(own, peerAhead, "behind"), mayRun: keepsId };
  // 5. Another process responds at the member's place, under its id.
  if (twin) return { ...duplicateOf(facts, twin), mayRun: isInWorkingQuorum && facts.isReachedAtPlace };
  // 6. Row 5 applied earlier, and no request to the place has reached this process.
  if (wasDuplicate && !facts.isAtPlace && !isUnsafeRejoin) return { ...elsewhere(facts), mayRun: false };
  // 7. Another cluster has more voters and a member at this member's URL, or was recorded as such.
  if (!isVouchedFor && standing) return { ...standing, mayRun: isInWorkingQuorum };
  if (!isVouchedFor && successor) return { ...supersededBy(own, successor), mayRun: isInWorkingQuorum };
  // 8. Another cluster runs on machines that the member's quorum needs.
  if (!isVouchedFor && heir) return { ...replacedBy(own, heir), mayRun: isInWorkingQuorum };
  // 9. The member starts away from its place, and may not move by itself.
  if (isStarting && !facts.isAtPlace && !isSoleVoter && !isUnsafeRejoin) return { ...elsewhere(facts), mayRun: false };
  // 10. The member starts, and row 3 or 4 would apply if a caller had a leader.
  if (isStarting && leaderlessCaller) return { ...doubtedBy(leaderlessCaller), mayRun: false };
  // 11. The member is away from its place, because it is being moved.
  if (!facts.isAtPlace) return { ...elsewhere(facts), mayRun: true };
  // 12. None of the above applies.
  return { kind: "current", mayRun: true, reason: "nothing speaks against its identity" };
}

const otherClusterSteps =
  "if DNS is wrong, correct it; to join that one, move the data directory aside (with the files in any --wal-dir), and to keep these files, stop that cluster";

function contradictedBy(own: OwnIdentity, { id, url }: NonNullable<IdentityFacts["otherLeader"]>): Finding {
  const leader = `member ${hexId(id)}${url === undefined ? "" : ` at ${shownUrl(url)}`}`;
  const reason =
    `its files make it the only voter, but ${leader} leads a cluster that has the same id and counts this member in. ` +
    "No data was deleted. There are two possible causes. " +
    "(1) That cluster is unrelated, began with the same flags, such as the defaults, and lists a dead member at this address: " +
    `run "etcdctl member remove ${hexId(own.id)}" in that cluster, or give this member another peer URL, and start it again. ` +
    "(2) These files are an old copy from that cluster: start this member again. If it stops again, move its data directory " +
    `and the files in any --wal-dir elsewhere, run "etcdctl member replace ${hexId(own.id)}" in that cluster, and start it with the settings ` +
    "that this prints in place of the --join flags";
  return { kind: "contradicted", reason };
}

function obsolete(own: OwnIdentity, peer: Witness, why: "removed" | "behind"): Finding {
  const reason =
    why === "removed"
      ? `${removedReason}, as ${nameOf(peer)} reports`
      : `its files are an old copy: ${nameOf(peer)} has entries that they must hold`;
  return { kind: "obsolete", reason, forceId: isForcedApart(own, peer) ? peer.forceId : undefined };
}

function duplicateOf({ isSoleVoter, place }: IdentityFacts, twin: Witness): Finding {
  // A sole voter commits without anybody else, so each of the two processes may hold writes that the other lacks.
  const caution = isSoleVoter
    ? "; they may hold writes that it lacks: to keep these files, stop that process and start this one once with --unsafe-rejoin"
    : "";
  const reason = `its files are a copy of those of ${nameOf(twin)}${caution}; to join as a new member, move the data directory aside (with the files in any --wal-dir) and give it a peer URL of its own`;
  return { kind: "duplicate", reason, ...place };
}

function elsewhere({ own, place }: IdentityFacts): Finding {
  const reason =
    `its files are those of member ${hexId(own.id)} at ${place.urls.map(shownUrl).join()}, which does not lead to this process; if the member has moved, ` +
    `run "etcdctl member update ${hexId(own.id)} --peer-urls=${own.advertisedUrls.map(shownUrl).join()}" or, without a quorum, start all members once ` +
    "with --unsafe-rejoin and their current peer URLs in --join; if the files are a copy, move the data directory aside (with the files in any --wal-dir)";
  return { kind: "elsewhere", reason };
}

function supersededBy(own: OwnIdentity, { url, clusterId }: Witness): Finding {
  const reason =
    `its files are of cluster ${hexId(own.clusterId)}, but its peer URL belongs to the larger cluster ${clusterId} ` +
    `at ${shownUrl(url)}; ${otherClusterSteps} and start this member once with --unsafe-rejoin`;
  return { kind: "superseded", reason, url, clusterId };
}

function replacedBy(own: OwnIdentity, { url, clusterId }: Witness): Finding {
  const reason = `its files are of cluster ${hexId(own.clusterId)}, which has no quorum left, and cluster ${clusterId} runs in its place at ${shownUrl(url)}; ${otherClusterSteps}`;
  return { kind: "doubtful", reason };
}

function doubtedBy(caller: Witness): Finding {
  const reason = `its files seem to be an old copy, but ${nameOf(caller)} has no leader to confirm that; start the other members, or to keep these files, stop that one`;
  return { kind: "doubtful", reason };
}

function nameOf({ id, url }: Witness): string {
  return `member ${id} at ${shownUrl(url)}`;
}
