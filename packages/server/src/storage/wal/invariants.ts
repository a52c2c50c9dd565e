/**
 * What holds for everything that is written to the log. replay.ts refuses a log that breaks these rules as damaged, but only
 * at the next start, when the member may have acknowledged much that follows. Raft has already refused the messages that
 * would break them, so only a bug fails here.
 */

import { assert } from "@etcd-ts/api";
import { type Entry, type HardState, none } from "@etcd-ts/raft";

/** Asserts that entries and then a hard state may follow a log that has the state `known` and ends at `lastIndex`. */
export function assertMayFollow(
  known: HardState,
  lastIndex: number,
  entries: readonly Entry[],
  state: HardState,
): void {
  let endIndex = lastIndex;
  if (entries.length > 0) {
    const { index } = entries[0] as Entry;
    assert(index <= lastIndex + 1, "entries leave no gap in the log");
    assert(index > known.commit, "a committed entry is never replaced");
    assertConsecutive(entries, index);
    endIndex = index + entries.length - 1;
  }
  assert(state.term >= known.term, "the term never falls");
  if (state.term === known.term && known.vote !== none) assert(state.vote === known.vote, "a term has one vote");
  if (state.commit > known.commit) assert(state.commit <= endIndex, "only entries of the log are committed");
}

export function assertConsecutive(entries: readonly Entry[], firstIndex: number): void {
  let previousTerm = 0;
  for (let i = 0; i < entries.length; i++) {
    const { index, term } = entries[i] as Entry;
    assert(index === firstIndex + i, "entries have consecutive indexes");
    assert(term >= previousTerm, "the terms of entries never fall");
    previousTerm = term;
  }
}
