/** The checks of a stopped member's rows that a start leaves to later reads. */

import { emptyBytes } from "@etcd-ts/api";
import { decodeRole, decodeUser } from "@etcd-ts/api/authpb";
import { type Backend, Budget, Mvcc, type RestoringIndex, runToEnd } from "@etcd-ts/store";
import type { Env } from "../env.js";
import { bulkIndex } from "../storage/bulk-index.js";
import { loadCheckpoint } from "../storage/checkpoint/load-checkpoint.js";
import { noLeases } from "../storage/snapshot/image-status.js";

type CheckedBackend = Backend & Required<Pick<Backend, "damaged">>;

/** Throws `DatabaseDamagedError` when a user or role cannot be decoded. */
export function checkUsersAndRoles(backend: CheckedBackend): void {
  for (const [table, decode] of [
    ["authUsers", decodeUser],
    ["authRoles", decodeRole],
  ] as const) {
    backend.scan(table, emptyBytes, undefined, (_name, value) => {
      try {
        decode(value);
      } catch {
        throw backend.damaged(`a row of table "${table}" cannot be decoded`);
      }
      return true;
    });
  }
}

/**
 * Builds the index from all rows, and in the same pass compares them with the index checkpoint. Rejects with
 * `DatabaseDamagedError` when a row contradicts that or the rows before it.
 */
export async function checkedIndex(
  env: Pick<Env, "digest" | "disk" | "logger" | "process">,
  memberDirectory: string,
  backend: CheckedBackend,
  owner: Uint8Array | undefined,
): Promise<RestoringIndex> {
  const rows = bulkIndex(env);
  const checkpoint = await loadCheckpoint(env, memberDirectory, backend, owner);
  const budget = new Budget(Number.POSITIVE_INFINITY);
  const mvcc = new Mvcc({ backend, leases: noLeases, crc32c: env.digest.crc32c });
  if (checkpoint !== undefined) runToEnd(mvcc.replaceTask(backend, budget, undefined, checkpoint.rows));
  const check = checkpoint && runToEnd(mvcc.rowCheckTask(budget));
  backend.scanRecords(0, 0, Number.MAX_SAFE_INTEGER, (main, sub, tombstone, value) => {
    check?.add(main, sub, tombstone, value);
    try {
      rows.add(main, sub, tombstone, value);
    } catch (error) {
      throw backend.damaged((error as Error).message);
    }
    return true;
  });
  check?.finish();
  runToEnd(rows.finishTask(budget));
  return rows;
}
