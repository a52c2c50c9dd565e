/** One rule on the keys and bytes under a prefix. Writes that are admitted but not yet counted hold a reservation. */

import { encodeUtf8, latin1FromBytes, type PrefixQuotaRule } from "@etcd-ts/api";
import type { PlainStatus } from "../refusal.js";
import type { Growth } from "./growth.js";
import type { Amount } from "./prefix-usage.js";
import { Reservations } from "./reservations.js";
import type { Violations } from "./violations.js";

export class PrefixQuota {
  readonly rule: PrefixQuotaRule;
  /** The prefix is held as a latin1 string. */
  readonly prefix: string;
  readonly violations: Violations;
  readonly reservations: Reservations = new Reservations();

  constructor(rule: PrefixQuotaRule, violations: Violations) {
    this.rule = rule;
    this.prefix = latin1FromBytes(encodeUtf8(rule.prefix));
    this.violations = violations;
  }

  /** The limit that `growth` would exceed, in words. A write that adds nothing always fits. */
  excess(used: Amount, growth: Growth): string | undefined {
    const reserved = this.reservations.total(growth);
    for (const unit of ["keys", "bytes"] as const) {
      const limit = this.rule[unit];
      const total = used[unit] + reserved[unit];
      if (limit !== undefined && growth[unit] > 0 && total > limit) {
        return `prefix ${JSON.stringify(this.rule.prefix)} would hold ${total} ${unit}, and its limit is ${limit}`;
      }
    }
    return undefined;
  }

  refusal(used: Amount, growth: Growth): PlainStatus | undefined {
    const detail = this.excess(used, growth);
    return detail === undefined ? undefined : this.violations.add(detail);
  }
}
