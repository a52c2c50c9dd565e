/**
 * Checks the identity of a running member. In every round it sends requests to the founders and to whoever has called it.
 * That also tells them that this member exists. It judges the member after each response, and after an unsigned report from Raft.
 */

import type { JoinMismatch, Rival } from "@etcd-ts/api";
import type { Message } from "@etcd-ts/raft";
import { isDemoted, isFromDemotedLeader, isFromLeader } from "../bootstrap/demoted-leader.js";
import type { Timer } from "../env.js";
import { founderUrls } from "./addresses.js";
import { judgeIdentity, removedReason, type Situation, type Verdict } from "./identity.js";
import { gatherFacts } from "./identity-facts.js";
import { recordOf, writeRecord } from "./join-record.js";
import type { MemberMove } from "./member-move.js";
import { isSoleVoter, type OwnIdentity, requestOf } from "./own-identity.js";
import { type JoinParts, longListenMs, type RunningMember } from "./parts.js";
import { Poll } from "./poll.js";
import { mismatchesOf, Rivals } from "./rivals.js";
import { votersIn } from "./witnesses.js";

export interface WatchPorts {
  own(): OwnIdentity;
  readonly move: MemberMove;
  stopMember(reason: string): void;
}

export class IdentityWatch {
  readonly #parts: JoinParts;
  readonly #running: RunningMember;
  readonly #ports: WatchPorts;
  readonly #poll: Poll;
  readonly #rivals: Rivals;
  /** The member's identity at the beginning of the round. */
  #own: OwnIdentity;
  /** The last leader that it had as one of two or more voters. */
  #leader = { id: 0n, seenAt: Number.NEGATIVE_INFINITY, isConnected: false };
  #loggedKind: Verdict["kind"] = "current";
  #isCheckingRemoval = false;
  #timer: Timer | undefined;
  #isStopped = false;
  #isEnding = false;

  constructor(parts: JoinParts, running: RunningMember, ports: WatchPorts) {
    this.#parts = parts;
    this.#running = running;
    this.#ports = ports;
    this.#own = ports.own();
    this.#rivals = new Rivals(parts, running.member);
    this.#poll = new Poll(
      parts,
      (url) => requestOf(this.#own, url),
      (url) => this.#handleResponse(url),
    );
  }

  get reports(): { readonly rivals: readonly Rival[]; readonly mismatches: readonly JoinMismatch[] } {
    return { rivals: this.#rivals.current, mismatches: mismatchesOf(this.#own, this.#poll.contacts) };
  }

  start(): void {
    if (this.#isStopped) return;
    this.#own = this.#ports.own();
    this.#observe(this.#own);
    this.#poll.ask(this.#urls(this.#own));
    this.#ports.move.advance(this.#own, this.#poll.contacts);
    this.#timer = this.#running.member.clock.setTimer(this.#parts.intervalMs, () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#ports.move.stop();
  }

  /**
   * Whether Raft must not get this message, because it would make a sole voter follow. Nobody else can lead or begin a term
   * in a sole voter's cluster, so its files may be an old copy. If it followed, it would take the entries that it wrote alone for the leader's.
   */
  mustIgnore(message: Message): boolean {
    const { member } = this.#running;
    if (message.from === member.leader) return false;
    // Raft has to learn the term of a demoted voter, or that one would never follow.
    if (isDemoted(member, message.from)) return isFromDemotedLeader(member, message);
    const isNewTerm = message.term > member.appliedTerm && message.term > member.raftStatus().hardState.term;
    return (isFromLeader(message) || isNewTerm) && isSoleVoter(this.#ports.own());
  }

  /** Stops the member if the verdict on an ignored message says so. */
  handleIgnored(message: Message): void {
    if (!isFromLeader(message) || isDemoted(this.#running.member, message.from)) return;
    const otherLeader = { id: message.from, url: this.#parts.callers.urlOf(message.from) };
    const verdict = judgeIdentity(gatherFacts(this.#ports.own(), [], { otherLeader }));
    if (!verdict.mayRun) this.#yield(verdict);
  }

  /** Stops a member that has applied its own removal. If only Raft's transport reports one, it asks the others first. */
  async handleRemovalReport(): Promise<void> {
    const { member } = this.#running;
    if (member.membership.isRemoved(member.memberId))
      return this.#yield({ kind: "reported", mayRun: false, reason: removedReason });
    if (this.#isCheckingRemoval) return;
    this.#isCheckingRemoval = true;
    const own = this.#ports.own();
    const poll = new Poll(this.#parts, (url) => requestOf(own, url));
    const isConfirmed = (): boolean => gatherFacts(own, poll.contacts, this.#observe(own)).isRemovedByLeader;
    await poll.gather(() => own.members.flatMap(({ peerUrls }) => peerUrls), 0, isConfirmed);
    const verdict = judgeIdentity(gatherFacts(own, poll.contacts, { ...this.#observe(own), isRemovalReported: true }));
    if (!verdict.mayRun) return this.#yield(verdict);
    member.clock.setTimer(this.#parts.intervalMs, () => {
      this.#isCheckingRemoval = false;
    });
  }

  #handleResponse(url: string): void {
    if (this.#isStopped) return;
    const [own, contacts] = [this.#ports.own(), this.#poll.contacts];
    const verdict = judgeIdentity(gatherFacts(own, contacts, this.#observe(own)));
    if (!verdict.mayRun) {
      this.stop();
      return this.#yield(verdict);
    }
    if (verdict.kind !== "current" && verdict.kind !== "elsewhere" && verdict.kind !== this.#loggedKind) {
      const message = "automatic membership: this member goes on in spite of a finding, because its quorum works";
      this.#running.member.logger.log("warn", message, { finding: verdict.reason });
    }
    this.#loggedKind = verdict.kind;
    this.#rivals.update(own, contacts, { respondedUrl: url, hasLeader: this.#leader.isConnected });
  }

  /** Records the verdict for the next start, and then stops the member, even if the write has failed. */
  #yield(verdict: Verdict): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    if (verdict.kind === "doubtful") return this.#ports.stopMember(verdict.reason);
    const { env, config, callers } = this.#parts;
    const record = recordOf(verdict, this.#running.member, verdict.kind === "reported" ? [] : callers.urls);
    void writeRecord(env.disk, config.dataDir, record)
      .catch((error: unknown) =>
        env.logger.log("warn", "automatic membership: failed to record the removal", { error: String(error) }),
      )
      .then(() => this.#ports.stopMember(verdict.reason));
  }

  /** Brings the last leader up to date, and returns the member's situation. */
  #observe(own: OwnIdentity): Situation {
    const { leader, isLeader, connections, clock } = this.#running.member;
    const voters = votersIn(own.members);
    const isConnected =
      (isLeader || connections.isActive(leader) || this.#running.peers.connectedSince(leader) !== undefined) &&
      voters.length >= 2 &&
      voters.some(({ id }) => id === own.id);
    this.#leader = isConnected ? { id: leader, seenAt: clock.now(), isConnected } : { ...this.#leader, isConnected };
    return {
      isInWorkingQuorum: clock.now() - this.#leader.seenAt <= longListenMs(this.#parts),
      lostLeaderId: isConnected ? undefined : this.#leader.id,
      recentUrls: this.#parts.callers.recentlyReachedUrls,
    };
  }

  /** A follower need not ask the other members, because its leader and every member without a leader call it. */
  #urls(own: OwnIdentity): readonly string[] {
    const { join, size, callers } = this.#parts;
    const { member } = this.#running;
    const follows = member.leader !== 0n && !member.isLeader && !member.quarantine.isActive;
    // Removed members are left out, so that a copy that was forced on another machine never calls its original.
    const members = own.members.filter(({ id }) =>
      id === own.id ? !this.#ports.move.isPending : !follows && !own.removedIds.includes(id),
    );
    return [
      ...members.flatMap(({ peerUrls }) => peerUrls),
      ...founderUrls(join.target, size.value),
      ...callers.announcedUrls,
    ];
  }
}
