/** By how much a write can let the live keys under each limited prefix grow. */

import { latin1FromBytes } from "@etcd-ts/api";
import type { RequestOp } from "@etcd-ts/api/etcdserverpb";
import type { Budget, Task } from "@etcd-ts/store";
import type { Amount, PrefixUsage } from "./prefix-usage.js";

export interface Growth extends Amount {
  /**
   * Names the keys that grow, each with its present size. Writes with equal targets replace each other's values, so only
   * the largest of them counts. Undefined for a write to many keys.
   */
  readonly targets: string | undefined;
}

const targetsLengthMax = 2048;

/** By prefix. Of a transaction's two branches the larger counts; deletions and shrinking values count as nothing. */
export function* growthTask(
  ops: readonly RequestOp[],
  usage: PrefixUsage,
  revision: () => number,
  budget: Budget,
): Task<Map<string, Growth>> {
  const growth = new Map<string, Growth>();
  const add = (prefix: string, more: Growth): void => {
    const { keys, bytes, targets } = growth.get(prefix) ?? noGrowth;
    growth.set(prefix, { keys: keys + more.keys, bytes: bytes + more.bytes, targets: joined(targets, more.targets) });
  };
  for (const { request } of ops) {
    if (--budget.left <= 0) yield;
    if (request?.kind === "requestPut" && !request.value.ignoreValue) {
      const key = latin1FromBytes(request.value.key);
      const prefixes = usage.prefixesOf(key);
      if (prefixes.length === 0) continue;
      const present = usage.sizeAt(key, revision());
      budget.left--;
      budget.spendOnBytes(present ?? 0);
      const bytes = Math.max(0, key.length + request.value.value.length - (present ?? 0));
      const targets = `${present}:${key.length}:${key}`;
      for (const prefix of prefixes) add(prefix, { keys: Number(present === undefined), bytes, targets });
    } else if (request?.kind === "requestTxn") {
      const success = yield* growthTask(request.value.success, usage, revision, budget);
      const failure = yield* growthTask(request.value.failure, usage, revision, budget);
      for (const prefix of new Set([...success.keys(), ...failure.keys()])) {
        add(prefix, larger(success.get(prefix) ?? noGrowth, failure.get(prefix) ?? noGrowth));
      }
    }
  }
  return growth;
}

const noGrowth: Growth = { keys: 0, bytes: 0, targets: "" };

function larger(one: Growth, other: Growth): Growth {
  const targets = one.targets === other.targets ? one.targets : joined(one.targets, other.targets);
  return { keys: Math.max(one.keys, other.keys), bytes: Math.max(one.bytes, other.bytes), targets };
}

function joined(one: string | undefined, other: string | undefined): string | undefined {
  if (one === undefined || other === undefined || one.length + other.length > targetsLengthMax) return undefined;
  return one + other;
}
