/**
 * Decides when a member responds to a call that removes this member itself. The caller may then end its process at once.
 *
 * A peer that has applied the removal refuses this member's streams, which are dialled again ten times a second. That
 * report shows that the peer knows of the commit, and Go etcd makes it too.
 */

import type { ConfChangeOutcome } from "./applier.js";

type Done = (outcome: ConfChangeOutcome) => void;

export interface OwnRemovalPorts {
  readonly memberId: bigint;
  voters(): readonly bigint[];
  isLeader(): boolean;
}

export class OwnRemoval {
  readonly #ports: OwnRemovalPorts;
  /** Each call that waits, with the peers that have reported the removal since it began. */
  readonly #calls = new Map<Done, Set<bigint>>();

  constructor(ports: OwnRemovalPorts) {
    this.#ports = ports;
  }

  /** `propose` proposes the removal. It returns a function that cancels the wait, and so does this method. */
  wait(propose: (applied: Done) => () => void, done: Done): () => void {
    const cancel = (): void => {
      this.#calls.delete(end);
      withdraw();
    };
    const end: Done = (outcome) => {
      if (this.#calls.delete(end)) done(outcome);
    };
    this.#calls.set(end, new Set());
    const withdraw = propose((outcome) => {
      // A leader may be the only one to know of the commit. A sole remaining voter cannot learn it again after a crash.
      const isNeeded = this.#ports.isLeader() || this.#otherVoters().length === 1;
      if (outcome.kind === "refused" || !isNeeded) end(outcome);
    });
    return cancel;
  }

  /**
   * A peer has refused this member as removed. Returns whether a call was waiting. A quorum's reports also end the call of
   * a follower that the commit has not reached.
   */
  reported(by: bigint): boolean {
    const wasAwaited = this.#calls.size > 0;
    const voters = this.#otherVoters();
    for (const [end, reporters] of this.#calls) {
      reporters.add(by);
      if (voters.filter((id) => reporters.has(id)).length <= voters.length / 2) continue;
      end({ kind: "changed", effect: { kind: "memberRemoved", id: this.#ports.memberId } });
    }
    return wasAwaited;
  }

  stop(): void {
    for (const end of this.#calls.keys()) end({ kind: "refused", reason: "stopped" });
  }

  #otherVoters(): readonly bigint[] {
    return this.#ports.voters().filter((id) => id !== this.#ports.memberId);
  }
}
