/** One rule on the keys and bytes under a prefix. Writes that are admitted but not yet counted hold a reservation. */

import { encodeUtf8, latin1FromBytes, type PrefixQuotaRule } from "@etcd-ts/api";
import type { PlainStatus } from "../refusal.js";
import type { Growth } from "./growth.js";
import type { Amount } from "./prefix-usage.js";
import type { Violations } from "./violations.js";

export interface OpenCall {
  readonly ended: boolean;
}

interface Reservation extends Amount {
  calls: OpenCall[];
}

export class PrefixQuota {
  readonly rule: PrefixQuotaRule;
  /** As a latin1 string. */
  readonly prefix: string;
  readonly violations: Violations;
  /** Writes with the same targets share one, so that the losers of a race for a key are not refused. */
  readonly #reservations = new Map<OpenCall | string, Reservation>();
  /** The sum of the reservations, and of those of ended calls that the counts may not include yet. */
  #reserved: Amount = { keys: 0, bytes: 0 };

  constructor(rule: PrefixQuotaRule, violations: Violations) {
    this.rule = rule;
    this.prefix = latin1FromBytes(encodeUtf8(rule.prefix));
    this.violations = violations;
  }

  /** The limit that `growth` would exceed, in words. A write that adds nothing always fits. */
  excess(used: Amount, growth: Growth): string | undefined {
    const added = this.#unreserved(growth);
    for (const unit of ["keys", "bytes"] as const) {
      const limit = this.rule[unit];
      const total = used[unit] + this.#reserved[unit] + added[unit];
      if (limit !== undefined && added[unit] > 0 && total > limit) {
        return `prefix ${JSON.stringify(this.rule.prefix)} would hold ${total} ${unit}, and its limit is ${limit}`;
      }
    }
    return undefined;
  }

  refusal(used: Amount, growth: Growth): PlainStatus | undefined {
    const detail = this.excess(used, growth);
    return detail === undefined ? undefined : this.violations.add(detail);
  }

  reserve(call: OpenCall, growth: Growth): void {
    const { keys, bytes } = this.#unreserved(growth);
    const reservation = this.#reservations.get(growth.targets ?? call) ?? { keys: 0, bytes: 0, calls: [] };
    this.#reservations.set(growth.targets ?? call, reservation);
    reservation.calls.push(call);
    for (const sum of [reservation, this.#reserved]) {
      sum.keys += keys;
      sum.bytes += bytes;
    }
  }

  #unreserved({ keys, bytes, targets }: Growth): Amount {
    const held = targets === undefined ? undefined : this.#reservations.get(targets);
    return { keys: Math.max(0, keys - (held?.keys ?? 0)), bytes: Math.max(0, bytes - (held?.bytes ?? 0)) };
  }

  /** Forgets the calls that have ended. `isCounted`: the counts include all that was applied, so their share is free. */
  release(isCounted: boolean): void {
    const open = { keys: 0, bytes: 0 };
    for (const [owner, reservation] of this.#reservations) {
      reservation.calls = reservation.calls.filter(({ ended }) => !ended);
      if (reservation.calls.length === 0) this.#reservations.delete(owner);
      else {
        open.keys += reservation.keys;
        open.bytes += reservation.bytes;
      }
    }
    if (isCounted) this.#reserved = open;
  }
}
