/** Reads the quota rules from their keys. */

import {
  decodeUtf8,
  latin1FromBytes,
  latin1Range,
  type QuotaRule,
  quotaKeyPrefix,
  quotaNameError,
  quotaRuleBytesMax,
  quotaRuleError,
  quotaRulesMax,
} from "@etcd-ts/api";
import type { RequestOp } from "@etcd-ts/api/etcdserverpb";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { Budget, type Mvcc, runToEnd, type Task } from "@etcd-ts/store";

export type StoredRule = { readonly name: string } & ({ readonly rule: QuotaRule } | { readonly error: string });

const interval = { lo: quotaKeyPrefix, hi: `${quotaKeyPrefix.slice(0, -1)}0`, point: false };

/** Whether any branch of these operations puts or deletes the key of a rule. */
export function* writesRules(ops: readonly RequestOp[], budget: Budget): Task<boolean> {
  for (const { request } of ops) {
    if (--budget.left <= 0) yield;
    if (request?.kind === "requestPut") {
      if (latin1FromBytes(request.value.key).startsWith(quotaKeyPrefix)) return true;
    } else if (request?.kind === "requestDeleteRange") {
      const { lo, hi } = latin1Range(latin1FromBytes(request.value.key), latin1FromBytes(request.value.rangeEnd));
      if (lo < interval.hi && (hi === undefined || (hi > interval.lo && hi > lo))) return true;
    } else if (request?.kind === "requestTxn") {
      if ((yield* writesRules(request.value.success, budget)) || (yield* writesRules(request.value.failure, budget)))
        return true;
    }
  }
  return false;
}

export class RuleTable {
  readonly #mvcc: Pick<Mvcc, "currentRevision" | "view">;
  #checkedRevision = 0;
  /** Holds the rules by key, with the revision at which each was written. */
  #rules = new Map<string, { readonly revision: number; readonly stored: StoredRule }>();

  constructor(mvcc: Pick<Mvcc, "currentRevision" | "view">) {
    this.#mvcc = mvcc;
  }

  /** All rules in the order of their names, if any has changed since the last call. Unchanged ones are the same objects. */
  changed(): readonly StoredRule[] | undefined {
    if (this.#checkedRevision === this.#mvcc.currentRevision()) return undefined;
    const view = this.#mvcc.view();
    const before = this.#rules;
    const rules: typeof before = new Map();
    let hasChanged = false;
    const task = view.visitTask(interval, new Budget(Number.POSITIVE_INFINITY), (key, at) => {
      let known = before.get(key);
      if (known?.revision !== at.main) {
        hasChanged = true;
        const revision = at.main;
        known = { revision, stored: parse(key.slice(quotaKeyPrefix.length), decodeKeyValue(view.record(at)).value) };
      }
      rules.set(key, known);
      return rules.size < quotaRulesMax;
    });
    runToEnd(task);
    this.#checkedRevision = view.currentRevision;
    this.#rules = rules;
    return hasChanged || rules.size !== before.size ? [...rules.values()].map(({ stored }) => stored) : undefined;
  }
}

function parse(name: string, value: Uint8Array): StoredRule {
  const nameError = quotaNameError(name);
  if (nameError !== undefined) return { name: name.slice(0, 64), error: nameError };
  if (value.length > quotaRuleBytesMax) return { name, error: `a quota rule has at most ${quotaRuleBytesMax} bytes` };
  try {
    const rule: unknown = JSON.parse(decodeUtf8(value, 0, value.length) ?? "");
    const error = quotaRuleError(rule);
    return error === undefined ? { name, rule: rule as QuotaRule } : { name, error };
  } catch {
    return { name, error: "the value is not JSON" };
  }
}
