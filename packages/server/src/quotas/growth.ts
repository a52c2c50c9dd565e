/** Computes by how much a write can let the live keys under each limited prefix grow. */

import { latin1FromBytes, type ReadonlyStringMap, StringMap } from "@etcd-ts/api";
import type { RequestOp } from "@etcd-ts/api/etcdserverpb";
import type { Budget, Task } from "@etcd-ts/store";
import type { Amount, PrefixUsage } from "./prefix-usage.js";

/** Sizes are those of the key and its value. */
export interface Put {
  readonly size: number;
  /** It is undefined when the key is not live. */
  readonly present: number | undefined;
}

/** The amount is the most that the write adds, whichever branches it takes. */
export interface Growth extends Amount {
  /** The largest put to each key in any branch, by latin1 key. */
  readonly puts: ReadonlyStringMap<Put>;
}

/**
 * Computes the growth of each prefix. The larger branch of a transaction counts, and deletions and shrinking values
 * count as nothing.
 */
export function* growthTask(
  op: RequestOp,
  usage: PrefixUsage,
  revision: () => number,
  budget: Budget,
): Task<Map<string, Growth>> {
  const puts = new Map<string, StringMap<Put>>();

  function* amountsOf(ops: readonly RequestOp[]): Task<Map<string, Amount>> {
    const amounts = new Map<string, Amount>();
    const add = (prefix: string, more: Amount): void => {
      const { keys, bytes } = amounts.get(prefix) ?? nothing;
      amounts.set(prefix, { keys: keys + more.keys, bytes: bytes + more.bytes });
    };
    for (const { request } of ops) {
      if (--budget.left <= 0) yield;
      if (request?.kind === "requestPut" && !request.value.ignoreValue) {
        const key = latin1FromBytes(request.value.key);
        const prefixes = usage.prefixesOf(key);
        if (prefixes.length === 0) continue;
        const put = { size: key.length + request.value.value.length, present: usage.sizeAt(key, revision()) };
        budget.left--;
        budget.spendOnBytes(put.present ?? 0);
        for (const prefix of prefixes) {
          add(prefix, growthOf(put));
          const known = puts.get(prefix) ?? new StringMap<Put>();
          if (put.size > (known.get(key)?.size ?? 0)) puts.set(prefix, known.set(key, put));
        }
      } else if (request?.kind === "requestTxn") {
        const success = yield* amountsOf(request.value.success);
        const failure = yield* amountsOf(request.value.failure);
        for (const prefix of new Set([...success.keys(), ...failure.keys()])) {
          const [one, other] = [success.get(prefix) ?? nothing, failure.get(prefix) ?? nothing];
          add(prefix, { keys: Math.max(one.keys, other.keys), bytes: Math.max(one.bytes, other.bytes) });
        }
      }
    }
    return amounts;
  }

  const amounts = yield* amountsOf([op]);
  return new Map(
    Array.from(amounts, ([prefix, amount]) => [prefix, { ...amount, puts: puts.get(prefix) ?? new StringMap() }]),
  );
}

export function growthOf({ size, present }: Put): Amount {
  return { keys: Number(present === undefined), bytes: Math.max(0, size - (present ?? 0)) };
}

const nothing: Amount = { keys: 0, bytes: 0 };
