/** By how much a write can let the live keys under each limited prefix grow. */

import { latin1FromBytes } from "@etcd-ts/api";
import type { RequestOp } from "@etcd-ts/api/etcdserverpb";
import type { Budget, Task } from "@etcd-ts/store";
import type { Amount, PrefixUsage } from "./prefix-usage.js";

/** By prefix. Of a transaction's two branches the larger counts; deletions and shrinking values count as nothing. */
export function* growthTask(
  ops: readonly RequestOp[],
  usage: PrefixUsage,
  revision: () => number,
  budget: Budget,
): Task<Map<string, Amount>> {
  const growth = new Map<string, Amount>();
  const add = (prefix: string, keys: number, bytes: number): void => {
    const sum = growth.get(prefix);
    growth.set(prefix, { keys: keys + (sum?.keys ?? 0), bytes: bytes + (sum?.bytes ?? 0) });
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
      for (const prefix of prefixes) add(prefix, Number(present === undefined), bytes);
    } else if (request?.kind === "requestTxn") {
      const success = yield* growthTask(request.value.success, usage, revision, budget);
      const failure = yield* growthTask(request.value.failure, usage, revision, budget);
      for (const prefix of new Set([...success.keys(), ...failure.keys()])) {
        const larger = (unit: keyof Amount): number =>
          Math.max(success.get(prefix)?.[unit] ?? 0, failure.get(prefix)?.[unit] ?? 0);
        add(prefix, larger("keys"), larger("bytes"));
      }
    }
  }
  return growth;
}
