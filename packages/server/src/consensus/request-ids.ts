/**
 * Request ids and lease ids: unique among the members of a cluster and across restarts of one member.
 *
 * An id is (low 16 bits of the member id) << 48 | suffix, and the suffix counts up.
 *
 * For requests it starts at a random number. An id must differ only from the few that are still under way, but a repeated one
 * would give a client the result of another request. etcd starts at the time, so it can repeat ids after the clock was set back,
 * and on two members whose ids share their low bits.
 *
 * A lease can live for any time, so for leases the suffix starts at (start time in milliseconds, 40 bits) << 8, as in etcd. A member
 * that restarts then begins above what it used before, unless its clock was set back. The grant of an id that is in use is refused.
 *
 * The suffix fits a `number` exactly, which is what waiters are keyed by: a 64-bit map key costs ten times as much.
 *
 * Source: etcd pkg/idutil.
 */

import type { Random } from "../env.js";

const suffixBound = 2 ** 48;
/** A buffer for composing and splitting ids. Shifting and masking would allocate several bigints for each id. */
const scratch = new DataView(new ArrayBuffer(8));

export class RequestIds {
  readonly #prefix: number;
  #suffix: number;
  #leaseSuffix: number;

  /** Without `random`, request ids also start at the time. */
  constructor(memberId: bigint, startTimeMs: number, random?: Pick<Random, "integer">) {
    this.#prefix = Number(memberId & 0xffffn);
    this.#leaseSuffix = (Math.floor(startTimeMs) % 2 ** 40) * 256;
    // It starts in the lower half, so that it never wraps to 0.
    this.#suffix = random ? random.integer(2 ** 15) * 2 ** 32 + random.integer(2 ** 32) : this.#leaseSuffix;
  }

  /** The next suffix, 0 < suffix < 2^48. Make the whole id of it with `full`. */
  nextSuffix(): number {
    this.#suffix = (this.#suffix + 1) % suffixBound;
    return this.#suffix;
  }

  next(): bigint {
    return this.full(this.nextSuffix());
  }

  full(suffix: number): bigint {
    scratch.setUint16(0, this.#prefix);
    scratch.setUint16(2, Math.floor(suffix / 2 ** 32));
    scratch.setUint32(4, suffix);
    return scratch.getBigUint64(0);
  }

  /** The suffix of an id that this member made; undefined for another member's. */
  suffixOf(id: bigint): number | undefined {
    scratch.setBigUint64(0, id);
    if (scratch.getUint16(0) !== this.#prefix) return undefined;
    return scratch.getUint16(2) * 2 ** 32 + scratch.getUint32(4);
  }

  /** Returns the prefix of an id that another member made, and undefined for this member's. */
  otherMemberOf(id: bigint): number | undefined {
    scratch.setBigUint64(0, id);
    const prefix = scratch.getUint16(0);
    return prefix === this.#prefix ? undefined : prefix;
  }

  /** A lease id has no sign bit, and is never 0. */
  nextLeaseId(): bigint {
    for (;;) {
      this.#leaseSuffix = (this.#leaseSuffix + 1) % suffixBound;
      const id = this.full(this.#leaseSuffix) & 0x7fff_ffff_ffff_ffffn;
      if (id !== 0n) return id;
    }
  }
}
