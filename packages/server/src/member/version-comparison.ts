/**
 * Compares the rows of a snapshot with this member's own while they arrive. A member that has been down for long shares no
 * revision with its peers at which they could compare hashes, but a row that both still have must be the same.
 */

import { compareBytes } from "@etcd-ts/api";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { isDamage } from "../storage/checksums/damage.js";

export class VersionComparison {
  /** Whether a row has had other bytes here. */
  differs = false;
  readonly #backend: () => Pick<BufferedBackend, "getRecord">;
  #lastRevision: number;

  /** `lastRevision` is this member's own last revision. */
  constructor(backend: () => Pick<BufferedBackend, "getRecord">, lastRevision: number) {
    this.#backend = backend;
    this.#lastRevision = lastRevision;
  }

  /** Takes the record of a put. */
  add(main: number, sub: number, record: Uint8Array): void {
    if (this.differs || main > this.#lastRevision) return;
    try {
      const own = this.#backend().getRecord(main, sub);
      this.differs = own !== undefined && compareBytes(own, record) !== 0;
    } catch (error) {
      // The member is quarantined now, and the snapshot repairs it.
      if (!isDamage(error)) throw error;
      this.#lastRevision = 0;
    }
  }
}
