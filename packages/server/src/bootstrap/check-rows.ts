/** The checks of a stopped member's rows that a start leaves to later reads. */

import { emptyBytes } from "@etcd-ts/api";
import { decodeRole, decodeUser } from "@etcd-ts/api/authpb";
import { type Backend, Budget, Mvcc, runToEnd } from "@etcd-ts/store";
import type { Env } from "../env.js";
import { loadCheckpoint } from "../storage/checkpoint/load-checkpoint.js";
import { noLeases } from "../storage/snapshot/image-status.js";

/** Throws `DatabaseDamagedError` when a user or role cannot be decoded, or a key differs from the index checkpoint. */
export async function checkRows(
  env: Pick<Env, "digest" | "disk" | "logger">,
  memberDirectory: string,
  backend: Backend & Required<Pick<Backend, "damaged">>,
  owner: Uint8Array | undefined,
): Promise<void> {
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
  const checkpoint = await loadCheckpoint(env, memberDirectory, backend, owner);
  if (checkpoint === undefined) return;
  const budget = new Budget(Number.POSITIVE_INFINITY);
  const mvcc = new Mvcc({ backend, leases: noLeases, crc32c: env.digest.crc32c });
  runToEnd(mvcc.replaceTask(backend, budget, undefined, checkpoint.rows));
  const check = runToEnd(mvcc.rowCheckTask(budget));
  backend.scanRecords(0, 0, Number.MAX_SAFE_INTEGER, (main, sub, tombstone, value) => {
    check.add(main, sub, tombstone, value);
    return true;
  });
  check.finish();
}
