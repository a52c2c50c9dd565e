/** A running member announces itself to the founders, and stops when a response shows that its identity is not current. */

import type { Rival } from "@etcd-ts/api/internal";
import { type Message, MessageType } from "@etcd-ts/raft";
import { updateMemberChange } from "@etcd-ts/store";
import type { Timer } from "../env.js";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import { founderUrls } from "./addresses.js";
import { isSoleVoter, isVouchedFor, judgeIdentity, type OwnIdentity, rivalsOf, type Verdict } from "./identity.js";
import type { Contact, StatusRequest } from "./messages.js";
import { advertisedUrls, type JoinParts } from "./parts.js";
import { Poll } from "./poll.js";

export type StoppingVerdict = Exclude<Verdict, { readonly kind: "current" | "elsewhere" }>;

export interface WatchPorts {
  own(): OwnIdentity;
  /** The member table has to get the advertised URLs. */
  readonly hasMoved: boolean;
  /** Called once: the member must stop. */
  refuted(verdict: StoppingVerdict): void;
  /** The member must stop, on a word that is not signed. Its next start looks for evidence. */
  contradicted(reason: string): void;
}

export class IdentityWatch {
  readonly #parts: JoinParts;
  readonly #member: Member;
  readonly #ports: WatchPorts;
  readonly #request: StatusRequest;
  readonly #poll: Poll;
  #rivals: readonly Rival[] = [];
  #hasMoved: boolean;
  #withdrawMove: (() => void) | undefined;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(parts: JoinParts, member: Member, ports: WatchPorts) {
    this.#parts = parts;
    this.#member = member;
    this.#ports = ports;
    this.#hasMoved = ports.hasMoved;
    this.#request = { subjectId: hexId(member.memberId), senderUrl: advertisedUrls(parts)[0] };
    this.#poll = new Poll(parts, this.#request, () => this.#judge());
  }

  get rivals(): readonly Rival[] {
    return this.#rivals;
  }

  /**
   * Whether the members that report this one as removed belong to a cluster that has split from this one and has no
   * better claim. They may have stopped since, so it is enough that a member with a leader still lists this one.
   */
  async isRemovalDisputed(): Promise<boolean> {
    const own = this.#ports.own();
    const poll = new Poll(this.#parts, this.#request);
    const isObsolete = (): boolean => judgeIdentity(own, poll.contacts).kind === "obsolete";
    await poll.gather(() => own.members.flatMap(({ peerUrls }) => peerUrls), 0, isObsolete);
    return !isObsolete() && (poll.contacts.some(reportsRemoval) || isVouchedFor(own, poll.contacts));
  }

  /**
   * Whether Raft must not get this message. Without the only voter no term begins and nobody leads, so such a message shows
   * its files to be an old copy, to which it has added entries of its own. As a follower it would acknowledge those as the
   * leader's. Another leader also stops it, because what it acknowledges to clients from then on will be lost.
   */
  rejects({ type, from, term }: Message): boolean {
    const member = this.#member;
    if (from === member.leader) return false;
    const isFromLeader = type === MessageType.app || type === MessageType.heartbeat;
    if (!isFromLeader && (term <= member.appliedTerm || term <= member.raftStatus().hardState.term)) return false;
    const own = this.#ports.own();
    if (!isSoleVoter(own)) return false;
    if (isFromLeader && !own.removedIds.includes(from)) {
      this.#ports.contradicted(
        `its files seem to be an old copy: they make it the only voter, but member ${hexId(from)} leads its cluster; ` +
          "if it stops like this again, move the data directory aside",
      );
    }
    return true;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#poll.ask(this.#urls());
    if (this.#hasMoved) this.#proposeMove();
    this.#timer = this.#member.clock.setTimer(this.#parts.intervalMs, () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#withdrawMove?.();
  }

  /** Every member that leads or has no leader contacts all members, so a follower finds those among its callers. */
  #urls(): readonly string[] {
    const { join, size, callers } = this.#parts;
    const member = this.#member;
    const follows = member.leader !== 0n && !member.isLeader && !member.quarantine.isActive;
    const members = this.#ports.own().members.filter(({ id }) => !follows || id === member.memberId);
    return [
      ...members.flatMap(({ peerUrls }) => peerUrls),
      ...founderUrls(join.target, size.value),
      ...callers.announcedUrls,
    ];
  }

  #judge(): void {
    if (this.#isStopped) return;
    const [own, contacts] = [this.#ports.own(), this.#poll.contacts];
    const verdict = judgeIdentity(own, contacts);
    // "member update" comes before the restart at the new URL, so a running member goes on until another takes its place.
    if (verdict.kind === "current" || verdict.kind === "elsewhere") return this.#noteRivals(rivalsOf(own, contacts));
    this.stop();
    this.#ports.refuted(verdict);
  }

  #noteRivals(rivals: readonly Rival[]): void {
    for (const { kind, memberId, clusterId } of rivals) {
      if (kind === "held" || this.#rivals.some((known) => known.kind === kind && known.memberId === memberId)) continue;
      const ids = { "remote-member-id": hexId(BigInt(memberId)), "remote-cluster-id": hexId(BigInt(clusterId)) };
      this.#member.logger.log("error", "automatic membership: there are signs of two clusters", { sign: kind, ...ids });
    }
    this.#rivals = rivals;
  }

  #proposeMove(): void {
    const member = this.#member;
    if (member.leader === 0n) return;
    const urls = advertisedUrls(this.#parts).toSorted();
    this.#withdrawMove?.();
    this.#withdrawMove = undefined;
    if (member.membership.member(member.memberId)?.peerUrls.join() === urls.join()) {
      this.#hasMoved = false;
      member.logger.log("info", "automatic membership: updated this member's peer URLs", { "peer-urls": urls });
    } else this.#withdrawMove = member.proposeConfChange(updateMemberChange(member.memberId, urls), () => {});
  }
}

function reportsRemoval(contact: Contact): boolean {
  return contact.kind === "member" && contact.isSubjectRemoved;
}
