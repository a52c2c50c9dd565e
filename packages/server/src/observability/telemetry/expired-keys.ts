/** Finds the keys that the expiry of a lease deleted, for the audit log. */

import { latin1FromBytes } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import type { Mvcc } from "@etcd-ts/store";
import type { Clock } from "../../env.js";
import { runSlices } from "../../scheduler/slices.js";
import { isDamage } from "../../storage/checksums/damage.js";
import { keyText } from "./shown-request.js";

const keysPerLine = 100;

/**
 * `revision` is the store's right after the revoke, which is an earlier one if the lease had no keys. `report` gets the
 * keys in batches, and is not called without any.
 */
export function reportExpiredKeys(
  { clock, mvcc }: { readonly clock: Clock; readonly mvcc: Pick<Mvcc, "recordAt" | "scanRecords"> },
  { lease, revision }: { readonly lease: bigint; readonly revision: number },
  report: (keys: readonly string[]) => void,
): void {
  let next = 0;
  const batch = (): true | undefined => {
    const keys: Uint8Array[] = [];
    mvcc.scanRecords(revision, next, revision + 1, (_main, _sub, isTombstone, record) => {
      return isTombstone && keys.push(Uint8Array.from(decodeKeyValue(record).key)) < keysPerLine;
    });
    const [first] = keys;
    if (first === undefined) return true;
    if (next === 0) {
      const before = mvcc.recordAt(latin1FromBytes(first), revision - 1);
      if (before === undefined || decodeKeyValue(before).lease !== lease) return true;
    }
    next += keys.length;
    report(keys.map((key) => keyText(key)));
    return undefined;
  };
  const guarded = (): true | undefined => {
    try {
      return batch();
    } catch (error) {
      if (isDamage(error)) return true;
      throw error;
    }
  };
  runSlices(clock, guarded, () => {});
}
