/**
 * The promise of every way back from a disaster: no revision names two states, and a client that resumes its watch gets an
 * error unless it has missed nothing. Both follow if the cluster goes on, compacted, above all that any client can have seen.
 */

import type { Member } from "@etcd-ts/server/internal";

/** Lua prints 14 digits. */
const revisionMax = 1e14;

export class RevisionAuditor {
  readonly #violation: (reason: string) => void;
  #highest = 0;

  constructor(violation: (reason: string) => void) {
    this.#violation = violation;
  }

  /** A cluster has had this revision. */
  used(revision: number): void {
    this.#highest = Math.max(this.#highest, revision);
  }

  /** Call this with a member of a cluster that goes on from an earlier or incomplete state, before it takes a write. */
  goesOn(way: string, { mvcc }: Pick<Member, "mvcc">): void {
    const [revision, compacted] = [mvcc.currentRevision(), mvcc.compactRevision()];
    // A client resumes its watch after the last revision that it has seen, which fails only below the compacted one.
    if (compacted <= this.#highest + 1) {
      const found = `goes on at revision ${revision}, compacted at ${compacted}, although ${this.#highest} was used`;
      this.#violation(`after ${way}, the cluster ${found}`);
    }
    if (revision >= revisionMax) this.#violation(`after ${way}, revision ${revision} has more than 14 digits`);
    this.used(revision);
  }
}
