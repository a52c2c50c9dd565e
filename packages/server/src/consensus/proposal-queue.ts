/**
 * The proposals that Raft has not seen yet. This member's own are passed on in batches. Raft would drop a proposal while no
 * leader is known or leadership is being transferred, so all wait here meanwhile, including those of other members.
 */

import { type Entry, type Message, type NodeId, none, type RawNode } from "@etcd-ts/raft";
import type { Clock } from "../env.js";
import { boundProposal } from "../retries/peer-messages.js";
import type { DiskStall } from "./disk-stall.js";
import { ForwardedProposals } from "./forwarded-proposals.js";

/** A proposal that waits to be appended or forwarded, which needs a leader. The queue sets `term` and `isBound`. */
export interface PendingProposal {
  /** Must not change. */
  readonly data: Uint8Array;
  readonly key: number;
  /** The term in which it was appended or sent to the leader; 0 before that. */
  term: number;
  /** Whether it can be appended in that term only. */
  isBound: boolean;
}

export interface ProposalQueueEvents {
  send(messages: readonly Message[]): void;
  /** Raft refused a proposal, or never saw it because there is no leader and this member's disk hangs. */
  proposalDropped(key: number, reason: "by raft" | "no leader"): void;
  /** Whether the leader has confirmed that it takes proposals that are bound to a term. */
  bindsProposals(leader: NodeId): boolean;
  /** Called before proposals are forwarded to a leader without that support. Returns those that may be forwarded. */
  forwarding(proposals: readonly PendingProposal[]): readonly PendingProposal[];
  /** This member leads, and is about to append these proposals of a member; returns those that it should. */
  appending<Proposal extends Pick<Entry, "data">>(from: NodeId, proposals: readonly Proposal[]): readonly Proposal[];
  /** Whether proposals should wait although a leader is known. `RaftLoop.poke` must follow when that ends. */
  holdsProposals(): boolean;
}

export interface ProposalQueuePorts {
  readonly raft: RawNode;
  readonly clock: Clock;
  readonly events: ProposalQueueEvents;
  readonly stall: DiskStall;
  readonly electionTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly proposalBatchBytesMax: number;
  isTransferring(): boolean;
  /** Handles a message that has waited here as if it had just arrived. */
  step(message: Message): void;
}

export class ProposalQueue {
  readonly #ports: ProposalQueuePorts;
  readonly #own: PendingProposal[] = [];
  readonly #forwarded = new ForwardedProposals();

  constructor(ports: ProposalQueuePorts) {
    this.#ports = ports;
  }

  get ownCount(): number {
    return this.#own.length;
  }

  get isEmpty(): boolean {
    return this.#own.length === 0 && this.#forwarded.isEmpty;
  }

  add(proposal: PendingProposal): void {
    this.#own.push(proposal);
  }

  withdraw(key: number): boolean {
    const at = this.#own.findIndex((proposal) => proposal.key === key);
    if (at >= 0) this.#own.splice(at, 1);
    return at >= 0;
  }

  /** Sends a copy to the leader that has taken the proposal, if that checks write ids and is another member. */
  resend(proposal: PendingProposal): void {
    const { id, lead, term } = this.#ports.raft;
    if (!proposal.isBound || proposal.term !== term || lead === id || lead === none) return;
    this.#ports.events.send([boundProposal({ from: id, to: lead }, term, [proposal])]);
  }

  /** Takes another member's proposals. A `logTerm` binds them to that term: they are appended here in it, or nowhere. */
  receive(message: Message): void {
    const { raft, clock, events } = this.#ports;
    const { id, lead, term } = raft;
    if (message.logTerm !== 0 && (lead !== id || term !== message.logTerm)) return;
    if (!this.#takesProposals || !this.#forwarded.isEmpty) {
      this.#forwarded.hold(message, clock.now() + this.#heldMsMax);
      return;
    }
    const entries = lead === id ? events.appending(message.from, message.entries) : message.entries;
    if (entries.length > 0) raft.step(entries === message.entries ? message : { ...message, entries });
  }

  tick(): void {
    if (!this.#forwarded.isEmpty) this.#forwarded.dropExpired(this.#ports.clock.now());
  }

  /** Passes on what a leader can take now. Returns true if it has stopped after `bytesMax`, and more proposals wait. */
  flush(bytesMax: number): boolean {
    const { clock, events, stall, proposalBatchBytesMax } = this.#ports;
    if (stall.isSuspended) {
      for (const { key } of this.#own.splice(0)) events.proposalDropped(key, "no leader");
    }
    if (!this.#forwarded.isEmpty && this.#takesProposals) {
      for (const message of this.#forwarded.take(clock.now())) this.#ports.step(message);
    }
    if (this.#own.length === 0 || !this.#takesProposals) return false;
    let flushedBytes = 0;
    while (this.#own.length > 0 && flushedBytes < bytesMax) {
      let count = 0;
      let bytes = 0;
      for (const proposal of this.#own) {
        if (count > 0 && bytes + proposal.data.length > proposalBatchBytesMax) break;
        bytes += proposal.data.length;
        count++;
      }
      this.#handOver(this.#own.splice(0, count));
      flushedBytes += bytes;
    }
    return this.#own.length > 0;
  }

  #handOver(batch: readonly PendingProposal[]): void {
    const { raft, events } = this.#ports;
    const { id, lead, term } = raft;
    const isBound = lead === id || events.bindsProposals(lead);
    for (const proposal of batch) {
      proposal.term = term;
      proposal.isBound = isBound;
    }
    if (isBound && lead !== id) return events.send([boundProposal({ from: id, to: lead }, term, batch)]);
    const taken = isBound ? events.appending(id, batch) : events.forwarding(batch);
    if (taken.length === 0 || raft.proposeMany(taken) === undefined) return;
    for (const { key } of taken) events.proposalDropped(key, "by raft");
  }

  get #heldMsMax(): number {
    const { stall, electionTimeoutMs, requestTimeoutMs } = this.#ports;
    // If the disk recovers before anybody takes over, the term continues, and no member sends its proposals again.
    if (stall.isHandingOver || stall.isSuspended) return requestTimeoutMs;
    // Raft gives a transferee one election timeout, and an election may take another.
    return 2 * electionTimeoutMs;
  }

  /** Reads Raft's current state, because a tick or a message may have deposed the leader since the last Ready. */
  get #takesProposals(): boolean {
    const { raft, events, stall } = this.#ports;
    return raft.lead !== none && !stall.isSuspended && !this.#ports.isTransferring() && !events.holdsProposals();
  }
}
