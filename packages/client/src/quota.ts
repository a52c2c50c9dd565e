/** Quotas and rate limits. Members of Go etcd store the rules but do not enforce them, and respond `unimplemented`. */

import { load, type QuotaRule, quotaKeyPrefix, quotaNameError, quotaRuleError, quotaRulesMax } from "@etcd-ts/api";
import type { QuotaStatus } from "@etcd-ts/api/loadpb";
import type { Caller, CallOptions } from "./caller.js";
import type { KvClient } from "./kv.js";
import type { EndpointOptions } from "./maintenance.js";
import { wholeCall } from "./whole-call.js";

export type { QuotaRule };

/** A rule with its use, as one member sees it. `rule` is undefined when the stored rule is invalid; `error` says why. */
export type Quota = Omit<QuotaStatus, "rule"> & { readonly rule: QuotaRule | undefined };

/** Sets, lists and deletes the rules for quotas and rate limits. */
export class QuotaClient {
  readonly #caller: Caller;
  readonly #kv: KvClient;
  readonly #isNamespaced: boolean;

  constructor(caller: Caller, kv: KvClient, isNamespaced: boolean) {
    this.#caller = caller;
    this.#kv = kv;
    this.#isNamespaced = isNamespaced;
  }

  /** Creates or replaces a rule. Rejects with a TypeError for an invalid one, and stores nothing if the member cannot enforce it. */
  async set(name: string, rule: QuotaRule, options: CallOptions = {}): Promise<void> {
    const key = this.#keyOf(name);
    const error = quotaNameError(name) ?? quotaRuleError(rule);
    if (error !== undefined) throw new TypeError(error);
    const call = wholeCall(this.#caller.clock, options);
    const present = await this.list({ ...options, ...call });
    if (present.length >= quotaRulesMax && !present.some((quota) => quota.name === name)) {
      throw new RangeError(`a cluster has at most ${quotaRulesMax} quota rules`);
    }
    await this.#kv.put(key, JSON.stringify(rule), { ...options, timeoutMs: call.timeoutMs });
    // The member reads the rules when it lists them.
    await this.list({ ...options, ...call });
  }

  /** Resolves with false if there was no such rule. */
  async delete(name: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#kv.delete(this.#keyOf(name), options)).deleted > 0;
  }

  /** Only root may list quotas. Leases, watchers and violations are those of the member that responds. */
  async list(options: EndpointOptions = {}): Promise<Quota[]> {
    const { endpoint } = options;
    const { quotas } = await this.#caller.unary(load.quotas, {}, { repeatable: true, endpoint }, options);
    return quotas.map((quota) => ({ ...quota, rule: quota.rule === "" ? undefined : JSON.parse(quota.rule) }));
  }

  #keyOf(name: string): string {
    if (this.#isNamespaced) throw new TypeError("quotas are managed by a client without a namespace");
    return quotaKeyPrefix + name;
  }
}
