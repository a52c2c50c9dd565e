/**
 * A running member announces itself to the founders, and stops when a response shows that its identity is not current.
 * In a working quorum it only reports that.
 */

import type { JoinMismatch, Rival } from "@etcd-ts/api/internal";
import { shownUrl } from "@etcd-ts/cli/internal";
import { type Message, MessageType } from "@etcd-ts/raft";
import type { Timer } from "../env.js";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import { founderUrls, listsAt } from "./addresses.js";
import { judgeIdentity, type Verdict } from "./identity.js";
import type { MemberMove } from "./member-move.js";
import { type Contact, idOf } from "./messages.js";
import { mismatchesOf } from "./mismatches.js";
import { type OwnIdentity, requestOf } from "./own-identity.js";
import { type JoinParts, longListenMs, type RunningMember } from "./parts.js";
import { Poll } from "./poll.js";
import { disputesRemoval, rivalsOf } from "./rivals.js";
import {
  isBelieved,
  isForcedApart,
  isSameCluster,
  isSoleVoter,
  isVouchedFor,
  votersIn,
  witnessesIn,
} from "./witnesses.js";

/** A leader without a quorum steps down within two election timeouts, and its followers notice within two more. */
const leaderLossTimeouts = 4;

export type StoppingVerdict = Exclude<Verdict, { readonly kind: "current" | "elsewhere" }>;

export interface WatchPorts {
  own(): OwnIdentity;
  readonly move: MemberMove;
  /** Called once: the member must stop. */
  refuted(verdict: StoppingVerdict): void;
  /** The member must stop, on a word that is not signed. Its next start looks for evidence. */
  contradicted(reason: string): void;
}

export class IdentityWatch {
  readonly #parts: JoinParts;
  readonly #member: Member;
  readonly #ports: WatchPorts;
  readonly #peers: RunningMember["peers"];
  readonly #poll: Poll;
  /** The member's identity at the beginning of the round. */
  #own: OwnIdentity;
  #rivals: readonly Rival[] = [];
  /** The last leader with which it was in a quorum of two or more voters. */
  #lastLeader: { readonly id: bigint; readonly seenAt: number } | undefined;
  /** The times of the first and the latest response that disagreed with it about a removal. */
  #dispute: { readonly since: number; readonly until: number } | undefined;
  #loggedKind: Verdict["kind"] = "current";
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(parts: JoinParts, { member, peers }: RunningMember, ports: WatchPorts) {
    this.#parts = parts;
    this.#member = member;
    this.#peers = peers;
    this.#ports = ports;
    this.#own = ports.own();
    this.#poll = new Poll(
      parts,
      (url) => requestOf(this.#own, url),
      (url) => this.#judge(url),
    );
  }

  get rivals(): readonly Rival[] {
    return this.#rivals;
  }

  get mismatches(): readonly JoinMismatch[] {
    return mismatchesOf(this.#own, this.#poll.contacts);
  }

  /**
   * Whether the member goes on although Raft's transport reports its removal: it is in a working quorum, the report
   * comes from a process that it does not believe, or a peer with a leader still lists it.
   */
  async isRemovalDisputed(): Promise<boolean> {
    const own = this.#ports.own();
    const poll = new Poll(this.#parts, (url) => requestOf(own, url));
    const isDismissed = (): boolean => this.#isRemovedByLeader(own, poll.contacts);
    await poll.gather(() => own.members.flatMap(({ peerUrls }) => peerUrls), 0, isDismissed);
    if (this.#isInWorkingQuorum(own)) return !isDismissed();
    if (judgeIdentity(own, poll.contacts).kind === "obsolete") return false;
    return poll.contacts.some(reportsRemoval) || isVouchedFor(own, poll.contacts);
  }

  /**
   * Whether Raft must not get this message. Without the only voter no term begins and nobody leads, so such a message shows
   * its files to be an old copy, to which it has added entries of its own. As a follower it would acknowledge those as the
   * leader's. Another leader also stops it, because what it acknowledges to clients from then on will be lost. An unrelated
   * member with the same ids stops too, because its files are those that a copy from before the first entry would have.
   */
  rejects({ type, from, term }: Message): boolean {
    const member = this.#member;
    if (from === member.leader) return false;
    const isFromLeader = type === MessageType.app || type === MessageType.heartbeat;
    if (!isFromLeader && (term <= member.appliedTerm || term <= member.raftStatus().hardState.term)) return false;
    const own = this.#ports.own();
    if (!isSoleVoter(own)) return false;
    if (isFromLeader && !own.removedIds.includes(from)) {
      this.#ports.contradicted(describeOtherLeader(own.id, from, this.#parts.callers.urlOf(from)));
    }
    return true;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#own = this.#ports.own();
    this.#noteLeader(this.#own);
    this.#poll.ask(this.#urls(this.#own));
    this.#ports.move.advance(this.#own, this.#poll.contacts);
    this.#timer = this.#member.clock.setTimer(this.#parts.intervalMs, () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#ports.move.stop();
  }

  /** Every member that leads or has no leader contacts all members, so a follower finds those among its callers. */
  #urls(own: OwnIdentity): readonly string[] {
    const { join, size, callers } = this.#parts;
    const member = this.#member;
    const follows = member.leader !== 0n && !member.isLeader && !member.quarantine.isActive;
    // A copy that was forced on another machine thus never calls the cluster from which it was taken.
    const members = own.members.filter(({ id }) =>
      id === own.id ? !this.#ports.move.isPending : !follows && !own.removedIds.includes(id),
    );
    return [
      ...members.flatMap(({ peerUrls }) => peerUrls),
      ...founderUrls(join.target, size.value),
      ...callers.announcedUrls,
    ];
  }

  #judge(respondedUrl: string): void {
    if (this.#isStopped) return;
    const [own, contacts] = [this.#ports.own(), this.#poll.contacts];
    const verdict = judgeIdentity(own, contacts);
    // "member update" comes before the restart at the new URL, so a running member goes on until another takes its place.
    if (verdict.kind !== "current" && verdict.kind !== "elsewhere") {
      if (this.#yieldsTo(verdict, own, contacts)) {
        this.stop();
        return this.#ports.refuted(verdict);
      }
      const message = "automatic membership: this member goes on in spite of a finding, because its quorum works";
      if (verdict.kind !== this.#loggedKind) this.#member.logger.log("warn", message, { finding: verdict.reason });
    }
    this.#loggedKind = verdict.kind;
    this.#noteRivals(rivalsOf(own, contacts, { isDisputeLasting: this.#noteDispute(own, contacts, respondedUrl) }));
  }

  #yieldsTo(verdict: StoppingVerdict, own: OwnIdentity, contacts: readonly Contact[]): boolean {
    if (!this.#isInWorkingQuorum(own)) return true;
    if (verdict.kind === "obsolete") return this.#isRemovedByLeader(own, contacts);
    // Of two processes with one id, the leader counts the one that the members reach at the id's URL.
    return verdict.kind === "duplicate" && !verdict.urls.some((url) => this.#parts.callers.wasRecentlyReachedAt(url));
  }

  /** A quorum still counts as working during an election. */
  #isInWorkingQuorum(own: OwnIdentity): boolean {
    this.#noteLeader(own);
    const seenAt = this.#lastLeader?.seenAt ?? Number.NEGATIVE_INFINITY;
    return this.#member.clock.now() - seenAt <= longListenMs(this.#parts);
  }

  /** Returns whether it is one of two or more voters, and leads or is connected to its leader now. */
  #noteLeader(own: OwnIdentity): boolean {
    const { leader, isLeader, connections, clock } = this.#member;
    const voters = votersIn(own.members);
    const isConnected = isLeader || connections.isActive(leader) || this.#peers.connectedSince(leader) !== undefined;
    if (!isConnected || voters.length < 2 || !voters.some(({ id }) => id === own.id)) return false;
    this.#lastLeader = { id: leader, seenAt: clock.now() };
    return true;
  }

  /** A leader disconnects the member that it removes. Until then, the response may be that of a copy of the leader. */
  #isRemovedByLeader(own: OwnIdentity, contacts: readonly Contact[]): boolean {
    if (this.#noteLeader(own)) return false;
    return witnessesIn(own, contacts)
      .filter((peer) => peer.isSubjectRemoved && isSameCluster(own, peer) && !isForcedApart(own, peer))
      .some(({ id, url }) => idOf(id) === this.#lastLeader?.id && listsAt(own.members, idOf(id), url));
  }

  /**
   * Returns whether a dispute about a removal lasts. A quorum that works beside a forced cluster acknowledges writes
   * which that lacks, so a later restart must not decide for the forced one.
   */
  #noteDispute(own: OwnIdentity, contacts: readonly Contact[], respondedUrl: string): boolean {
    const { clock, logger } = this.#member;
    const { config, history } = this.#parts;
    const opponents = witnessesIn(own, contacts).filter((witness) => disputesRemoval(own, witness));
    if (opponents.length === 0) this.#dispute = undefined;
    // The last response of a machine that has died stays among the contacts until the next request times out.
    if (opponents.some(({ url }) => url === respondedUrl))
      this.#dispute = { since: this.#dispute?.since ?? clock.now(), until: clock.now() };
    const { since = 0, until = 0 } = this.#dispute ?? {};
    if (until - since <= leaderLossTimeouts * config.electionMs) return false;
    const forced = opponents.find((peer) => peer.isSubjectRemoved && isForcedApart(own, peer) && isBelieved(own, peer));
    if (forced?.forceId !== undefined && !this.#member.quarantine.isActive && this.#noteLeader(own)) {
      history
        .overrule(forced.forceId)
        .catch((error: unknown) =>
          logger.log("warn", "automatic membership: failed to record a forced cluster", { error: String(error) }),
        );
    }
    return true;
  }

  #noteRivals(rivals: readonly Rival[]): void {
    for (const { kind, memberId, clusterId } of rivals) {
      if (kind === "held" || this.#rivals.some((known) => known.kind === kind && known.memberId === memberId)) continue;
      const ids = { "remote-member-id": hexId(BigInt(memberId)), "remote-cluster-id": hexId(BigInt(clusterId)) };
      this.#member.logger.log("error", "automatic membership: there are signs of two clusters", { sign: kind, ...ids });
    }
    this.#rivals = rivals;
  }
}

function describeOtherLeader(ownId: bigint, leaderId: bigint, leaderUrl: string | undefined): string {
  const leader = `member ${hexId(leaderId)}${leaderUrl === undefined ? "" : ` at ${shownUrl(leaderUrl)}`}`;
  return (
    `its files make it the only voter, but ${leader} leads a cluster that has the same id and counts this member in. ` +
    "No data was deleted. There are two possible causes. " +
    "(1) That cluster is unrelated, began with the same flags, such as the defaults, and lists a dead member at this address: " +
    `run "etcdctl member remove ${hexId(ownId)}" in that cluster, or give this member another peer URL, and start it again. ` +
    "(2) These files are an old copy from that cluster: start this member again. If it stops again, move its data directory " +
    `and the files in any --wal-dir elsewhere, run "etcdctl member replace ${hexId(ownId)}" in that cluster, and start it with the settings ` +
    "that this prints in place of the --join flags"
  );
}

function reportsRemoval(contact: Contact): boolean {
  return contact.kind === "member" && contact.isSubjectRemoved;
}
