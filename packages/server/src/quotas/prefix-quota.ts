/** One rule on the keys and bytes under a prefix. Writes that are admitted but not yet counted hold a reservation. */

import { encodeUtf8, latin1FromBytes, type PrefixQuotaRule } from "@etcd-ts/api";
import type { PlainStatus } from "../refusal.js";
import type { Amount } from "./prefix-usage.js";
import type { Violations } from "./violations.js";

export interface OpenCall {
  readonly ended: boolean;
}

export class PrefixQuota {
  readonly rule: PrefixQuotaRule;
  /** As a latin1 string. */
  readonly prefix: string;
  readonly violations: Violations;
  readonly #reservations = new Map<OpenCall, Amount>();
  /** The sum of the reservations, and of those of ended calls that the counts may not include yet. */
  #reserved: Amount = { keys: 0, bytes: 0 };

  constructor(rule: PrefixQuotaRule, violations: Violations) {
    this.rule = rule;
    this.prefix = latin1FromBytes(encodeUtf8(rule.prefix));
    this.violations = violations;
  }

  /** The limit that `growth` would exceed, in words. A write that adds nothing always fits. */
  excess(used: Amount, growth: Amount): string | undefined {
    for (const unit of ["keys", "bytes"] as const) {
      const limit = this.rule[unit];
      const total = used[unit] + this.#reserved[unit] + growth[unit];
      if (limit !== undefined && growth[unit] > 0 && total > limit) {
        return `prefix ${JSON.stringify(this.rule.prefix)} would hold ${total} ${unit}, and its limit is ${limit}`;
      }
    }
    return undefined;
  }

  refusal(used: Amount, growth: Amount): PlainStatus | undefined {
    const detail = this.excess(used, growth);
    return detail === undefined ? undefined : this.violations.add(detail);
  }

  reserve(call: OpenCall, growth: Amount): void {
    this.#reservations.set(call, growth);
    this.#reserved.keys += growth.keys;
    this.#reserved.bytes += growth.bytes;
  }

  /** Forgets the calls that have ended. `isCounted`: the counts include all that was applied, so their share is free. */
  release(isCounted: boolean): void {
    const open = { keys: 0, bytes: 0 };
    for (const [call, { keys, bytes }] of this.#reservations) {
      if (call.ended) this.#reservations.delete(call);
      else {
        open.keys += keys;
        open.bytes += bytes;
      }
    }
    if (isCounted) this.#reserved = open;
  }
}
