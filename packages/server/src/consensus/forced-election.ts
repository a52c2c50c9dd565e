/**
 * The election by which followers replace a leader that still sends heartbeats. `member/takeover.ts` decides when.
 *
 * The candidate campaigns as if the leader had told it to take over, so the voters do not wait for the election timeout.
 * Raft's rules for granting a vote are unchanged. The leader goes on sending entries until then, so the candidate's log may
 * be too short. A voter with a longer log that is as dissatisfied then campaigns in the same way.
 */

import { type Message, MessageType } from "@etcd-ts/raft";
import { isTransferVote } from "./fast-failover.js";

/** Election timeouts for which the old leader gets no vote. Its log is the longest, so it would win again. */
const barredTimeouts = 3;

export interface ForcedElectionPorts {
  readonly memberId: bigint;
  readonly electionTicks: number;
  readonly raft: { readonly lead: bigint; readonly term: number };
  voters(): readonly bigint[];
  /** Positive when this member's log is more up to date than the one in the vote request. */
  compareLog(request: Message): number;
  /** Returns false if this member may not campaign. */
  campaign(): boolean;
}

export class ForcedElection {
  /** The leader that this member wants to see replaced; 0n for none. */
  unwanted = 0n;
  readonly #ports: ForcedElectionPorts;
  #barred = { id: 0n, ticks: 0 };
  /** This member campaigns after so many ticks, if that term has no leader by then. */
  #next: { readonly term: number; ticks: number } | undefined;

  constructor(ports: ForcedElectionPorts) {
    this.#ports = ports;
  }

  /** Returns false if this member may not campaign. */
  begin(): boolean {
    if (!this.#ports.campaign()) return false;
    this.#bar();
    return true;
  }

  /** Inspects a message from another member. Returns false if Raft must not see it. */
  admits(message: Message): boolean {
    const { type, from, term } = message;
    if (type !== MessageType.vote && type !== MessageType.preVote) return true;
    if (!isTransferVote(message)) return this.#barred.ticks === 0 || from !== this.#barred.id;
    const { memberId, raft, voters, compareLog } = this.#ports;
    if (this.unwanted === 0n || term <= raft.term) return true;
    this.#bar();
    // Those with longer logs start one tick apart, so that the votes are not split.
    const earlier = voters().filter((id) => id < memberId && id !== from && id !== this.unwanted);
    if (compareLog(message) > 0) this.#next = { term, ticks: 1 + earlier.length };
    return true;
  }

  tick(): void {
    const { raft, campaign } = this.#ports;
    if (this.#barred.ticks > 0) this.#barred.ticks--;
    const next = this.#next;
    if (next === undefined || --next.ticks > 0) return;
    this.#next = undefined;
    if (raft.term === next.term && raft.lead === 0n) campaign();
  }

  #bar(): void {
    this.#barred = { id: this.unwanted, ticks: barredTimeouts * this.#ports.electionTicks };
  }
}
