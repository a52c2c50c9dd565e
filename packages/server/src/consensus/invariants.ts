/**
 * Asserts the order that the Raft loop guarantees. It compares what leaves the loop with what the WAL has reported as saved.
 * Both come from this member's Raft, so no message of a peer can make them disagree.
 */

import { assert } from "@etcd-ts/api";
import { type Entry, type HardState, type Message, MessageType, none } from "@etcd-ts/raft";
import type { AppendWork } from "./append-work.js";

export class LoopInvariants {
  #savedState: HardState;
  #savedEntry: Entry | undefined;
  /** The index of the last entry or snapshot that was passed on to be applied. */
  #passedIndex: number | undefined;

  constructor(stateAtStart: HardState) {
    this.#savedState = stateAtStart;
  }

  /** The WAL has made these durable. */
  saved(hardState: HardState | undefined, entries: readonly Entry[]): void {
    if (hardState !== undefined) this.#savedState = hardState;
    if (entries.length > 0) this.#savedEntry = entries[entries.length - 1];
  }

  /** The responses of this work are about to be delivered. */
  responding({ messages }: AppendWork): void {
    let last: Entry | undefined;
    for (const { entries, responses } of messages) {
      if (entries.length > 0) last = entries[entries.length - 1];
      for (const response of responses) this.#checkResponse(response);
    }
    if (last !== undefined) assert(last === this.#savedEntry, "entries are saved before they are acknowledged");
  }

  /** These entries are about to be applied. */
  committing(entries: readonly Entry[], commitIndex: number): void {
    for (const { index } of entries) {
      assert(index === (this.#passedIndex ?? index - 1) + 1, "committed entries are passed on once, in order");
      this.#passedIndex = index;
    }
    assert((this.#passedIndex ?? 0) <= commitIndex, "only committed entries are applied");
  }

  installing(snapshotIndex: number): void {
    assert(snapshotIndex > (this.#passedIndex ?? 0), "a snapshot is ahead of the committed entries");
    this.#passedIndex = snapshotIndex;
  }

  #checkResponse({ type, term, to, reject }: Message): void {
    if (type !== MessageType.appResp && type !== MessageType.voteResp) return;
    const saved = this.#savedState;
    assert(term <= saved.term, "a term is saved before a response names it");
    // A request that names no candidate uses up no vote.
    if (type === MessageType.voteResp && !reject && term === saved.term && to !== none) {
      assert(to === saved.vote, "a vote is saved before it is granted");
    }
  }
}
