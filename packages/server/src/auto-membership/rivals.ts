/** Reports the processes that do not fit into a member's cluster, to the log and to `doctor`. No report stops a member. */

import type { JoinMismatch, Rival } from "@etcd-ts/api";
import type { Member } from "../member/member.js";
import { leaderLossTimeouts } from "../peers/exclusion.js";
import { hexId } from "../peers/identity.js";
import { listsUrl, sharesUrl } from "./addresses.js";
import { otherJoinToken } from "./exchange.js";
import { type Contact, idOf } from "./messages.js";
import type { OwnIdentity } from "./own-identity.js";
import type { JoinParts } from "./parts.js";
import { hasDiverged, isForcedApart, votersIn, type Witness, witnessesIn } from "./witnesses.js";

export class Rivals {
  readonly #parts: JoinParts;
  readonly #member: Member;
  /** The times of the first and the latest response that disagreed with this member about a removal. */
  #dispute: { readonly since: number; readonly until: number } | undefined;
  current: readonly Rival[] = [];

  constructor(parts: JoinParts, member: Member) {
    this.#parts = parts;
    this.#member = member;
  }

  /** Call this after each response. `hasLeader` means that the member is connected to a leader, as one of several voters. */
  update(own: OwnIdentity, contacts: readonly Contact[], now: { respondedUrl: string; hasLeader: boolean }): void {
    const { clock, logger, quarantine } = this.#member;
    const witnesses = witnessesIn(own, contacts);
    const opponents = witnesses.filter((witness) => disputesRemoval(own, witness));
    if (opponents.length === 0) this.#dispute = undefined;
    // Only a new response prolongs a dispute. A dead machine's last response stays among the contacts until a request times out.
    if (opponents.some(({ url }) => url === now.respondedUrl))
      this.#dispute = { since: this.#dispute?.since ?? clock.now(), until: clock.now() };
    // Every removal is disputed for a moment, until the removed member has lost its leader.
    const { since = 0, until = 0 } = this.#dispute ?? {};
    const lasting = until - since > leaderLossTimeouts * this.#parts.config.electionMs ? opponents : [];
    // A quorum that works beside a forced or recovered cluster commits writes which that lacks. It must never follow that cluster.
    const [splitId] = lasting
      .filter((each) => each.role === "peer" && each.isSubjectRemoved)
      .flatMap((each) => splitIdOf(own, each) ?? []);
    if (splitId !== undefined && now.hasLeader && !quarantine.isActive) {
      this.#parts.history.overrule(splitId).catch((error: unknown) => {
        logger.log("warn", "automatic membership: failed to record a forced cluster", { error: String(error) });
      });
    }
    const rivals = rivalsOf(own, witnesses, lasting);
    for (const { kind, memberId, clusterId } of rivals) {
      if (kind === "held" || this.current.some((known) => known.kind === kind && known.memberId === memberId)) continue;
      const ids = { "remote-member-id": hexId(BigInt(memberId)), "remote-cluster-id": hexId(BigInt(clusterId)) };
      logger.log("error", "automatic membership: there are signs of two clusters", { sign: kind, ...ids });
    }
    this.current = rivals;
  }
}

/** `opponents` are the witnesses with which a dispute about a removal has lasted. */
export function rivalsOf(own: OwnIdentity, witnesses: readonly Witness[], opponents: readonly Witness[]): Rival[] {
  const rivals = witnesses.flatMap((witness): Rival[] => {
    const kind = rivalKind(own, witness) ?? (opponents.includes(witness) ? "split" : undefined);
    const [memberId, clusterId] = [String(idOf(witness.id)), String(idOf(witness.clusterId))];
    return kind === undefined ? [] : [{ kind, memberId, clusterId, isHeld: !witness.isRunning }];
  });
  return [...new Map(rivals.map((rival) => [`${rival.kind} ${rival.memberId}`, rival])).values()];
}

/** The id of the forced start or the recovery that lies between the two, if there is one. */
function splitIdOf(own: OwnIdentity, witness: Witness): string | undefined {
  if (isForcedApart(own, witness)) return witness.forceId;
  return witness.recoveryId === own.recoveryId ? undefined : witness.recoveryId;
}

/** Whether one of the two runs on although the other has removed it. */
function disputesRemoval(own: OwnIdentity, witness: Witness): boolean {
  if (!witness.isSameCluster || !witness.isRunning) return false;
  return witness.isSubjectRemoved || (own.removedIds.includes(idOf(witness.id)) && witness.isWorkingVoter);
}

function rivalKind(own: OwnIdentity, witness: Witness): Rival["kind"] | undefined {
  if (!witness.isRunning && witness.isHeld !== true) return undefined;
  // A running stranger matters only at a member's URL, where this cluster's clients may reach it too.
  if (witness.isStranger && witness.isRunning && !listsUrl(own.members, [witness.url])) return undefined;
  if (!witness.isSameCluster) return "other-cluster";
  if (!witness.isRunning) return "held";
  if (witness.hasOwnId) return "duplicate";
  if (witness.isSubjectRemoved) return hasDiverged(own, witness) || isForcedApart(own, witness) ? "split" : undefined;
  // Each of a new cluster's first entries adds one founder, so after the first a founder may list only itself.
  if (witness.appliedIndex !== undefined && witness.appliedIndex <= 1) return undefined;
  const voters = votersIn(witness.table);
  const leadsAlone = voters.length === 1 && voters[0]?.id === idOf(witness.id);
  return leadsAlone && !witness.listsOwnId ? "split" : undefined;
}

/** The members that have another join token or cluster name than this one. */
export function mismatchesOf(own: OwnIdentity, contacts: readonly Contact[]): readonly JoinMismatch[] {
  return own.members.flatMap(({ id, peerUrls }) => {
    const setting = contacts
      .filter(({ url }) => id !== own.id && sharesUrl(peerUrls, [url]))
      .map((contact) => differingSetting(own, id, contact))
      .find((each) => each !== undefined);
    return setting === undefined ? [] : [{ memberId: String(id), setting }];
  });
}

/** A member without `--join` has neither setting, and release 1.0.0 sends no name. */
function differingSetting(own: OwnIdentity, id: bigint, contact: Contact): JoinMismatch["setting"] | undefined {
  if (contact.kind === "silent") return contact.error === otherJoinToken ? "join-token" : undefined;
  const isMember = contact.kind === "member" && idOf(contact.id) === id && idOf(contact.clusterId) === own.clusterId;
  return isMember && (contact.clusterName ?? own.clusterName) !== own.clusterName ? "cluster-name" : undefined;
}
