/** One rule on a user's leases, watchers and rates, as this member counts them. */

import type { UserQuotaRule } from "@etcd-ts/api";
import type { PlainStatus } from "../refusal.js";
import { isSettled, type OpenCall } from "./open-call.js";
import { TokenBucket } from "./token-bucket.js";
import type { Violations } from "./violations.js";

export class UserQuota {
  readonly rule: UserQuotaRule;
  readonly violations: Violations;
  readonly #requests: TokenBucket | undefined;
  readonly #bytes: TokenBucket | undefined;

  constructor(rule: UserQuotaRule, violations: Violations, nowMs: number) {
    this.rule = rule;
    this.violations = violations;
    const bucket = (rate: number | undefined): TokenBucket | undefined =>
      rate === undefined ? undefined : new TokenBucket(rate, nowMs);
    this.#requests = bucket(rule.requestsPerSecond);
    this.#bytes = bucket(rule.bytesPerSecond);
  }

  /** The limit that one more request would exceed, in words. */
  rateExcess(nowMs: number): string | undefined {
    const requestWaitMs = this.#requests?.waitMs(nowMs) ?? 0;
    const bytesWaitMs = this.#bytes?.waitMs(nowMs) ?? 0;
    if (requestWaitMs === 0 && bytesWaitMs === 0) return undefined;
    const { requestsPerSecond, bytesPerSecond } = this.rule;
    const limit = requestWaitMs >= bytesWaitMs ? `${requestsPerSecond} requests` : `${bytesPerSecond} bytes`;
    return `${this.#user} is limited to ${limit} per second; retry in ${Math.max(requestWaitMs, bytesWaitMs)} ms`;
  }

  /** A request that breaks the rule is not charged, so that report-only mode reports what enforcement would refuse. */
  charge(requests: number, bytes: number): void {
    this.#requests?.take(requests);
    this.#bytes?.take(bytes);
  }

  /** Why the user, who has `count` of them, may not have one more. */
  refusal(what: "leases" | "watchers", count: number): PlainStatus | undefined {
    const limit = this.rule[what];
    if (limit === undefined || count < limit) return undefined;
    return this.violations.add(`${this.#user} has ${count} ${what} on this member, and the limit is ${limit}`);
  }

  get #user(): string {
    return `user ${JSON.stringify(this.rule.user)}`;
  }
}

/** The leases that one user was granted through this member. etcd's format has no place for a lease's owner. */
export class UserLeases {
  readonly #exists: (id: bigint) => boolean;
  /** With the requests for each that are not settled. Clients may choose the id, so there can be several. */
  readonly #grants = new Map<bigint, readonly OpenCall[]>();
  #prunedMs = Number.NEGATIVE_INFINITY;

  constructor(exists: (id: bigint) => boolean) {
    this.#exists = exists;
  }

  /** It may include leases that have ended since the last `prune`. */
  get count(): number {
    return this.#grants.size;
  }

  add(id: bigint, call: OpenCall): void {
    this.#grants.set(id, [...(this.#grants.get(id) ?? []), call]);
  }

  /** Forgets leases that have ended. With many leases it runs less often, so that it takes little of the member's time. */
  prune(nowMs: number): void {
    if (nowMs - this.#prunedMs < Math.floor(this.#grants.size / 200)) return;
    this.#prunedMs = nowMs;
    for (const [id, calls] of this.#grants) {
      const open = calls.length === 0 ? calls : calls.filter((call) => !isSettled(call));
      if (open.length === 0 && !this.#exists(id)) this.#grants.delete(id);
      else if (open !== calls) this.#grants.set(id, open);
    }
  }
}
