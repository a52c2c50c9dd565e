/** Turns a rebuilt database, with its log applied, into the one that the snapshot holds. */

import { bytesFromLatin1, emptyBytes, encodeUtf8, latin1FromBytes, messageBytes, StringSet } from "@etcd-ts/api";
import { decodeUser, encodeRole, encodeUser, sizeRole, sizeUser } from "@etcd-ts/api/authpb";
import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import { decodeRecord, encodeRevisionKey, leaseRowKey, RecordHead } from "@etcd-ts/store";
import { readMain, readSub, writeUint64 } from "@etcd-ts/store/rows";
import { keyTable } from "../storage/checksums/verify-tables.js";
import { keyNamed, type Report } from "./findings.js";
import { lostPutNamed } from "./key-survey.js";
import type { NamedRows } from "./mended-rows.js";
import { finishCompactions, lastRevisionKey, type Rebuilt, type Survey, standInTtlSeconds } from "./rebuild.js";
import type { SalvageEnv } from "./source.js";
import { rowsIn } from "./stored-rows.js";

const root = bytesFromLatin1("root");
/** It is above any revision that a token can have been given. */
const lateAuthRevision = 2 ** 40;

/** Reports the keys that are still lost or uncertain, and removes the stand-ins of the lost ones. */
export function settleKeys(
  { keys }: Survey,
  { mvcc, backend, standInValue, standInLeases }: Rebuilt,
  report: Report,
): void {
  const standIn = latin1FromBytes(standInValue);
  const lost: string[] = [];
  for (const [key, put] of keys.lost) {
    const record = mvcc.recordAt(key, mvcc.currentRevision());
    if (record !== undefined && latin1FromBytes(decodeRecord(record).value) === standIn) {
      lost.push(key);
      report("lost", ...lostPutNamed(key, put));
    } else if (put.isNameInDoubt) report("lost", "an earlier value of ", ...lostPutNamed(key, put));
  }
  const txn = mvcc.begin();
  for (const key of lost) txn.deleteKey(key);
  mvcc.publish(txn);
  for (const id of standInLeases) {
    if (backend.get("lease", leaseRowKey(id)) === undefined) continue;
    const name = BigInt.asUintN(64, id).toString(16);
    report("lost", `the TTL of lease ${name}; it gets ${standInTtlSeconds} seconds, and keeps its keys`);
  }
  if (keys.isExact) return;
  const view = mvcc.view();
  // A key that the log has written since has a later row, and is right again unless the replay has reported it.
  backend.scanRecords(0, 0, keys.last.main + 1, (main, _sub, tombstone, value) => {
    if (tombstone) return true;
    const { key: name, lease } = decodeRecord(value);
    const key = latin1FromBytes(name);
    const reason = keys.uncertain.get(key) ?? (main <= (keys.doubt?.main ?? 0) ? keys.doubt?.reason : undefined);
    if (reason === undefined) return true;
    const now = view.locate(key)?.main;
    if (now === main) report("uncertain", ...keyNamed(key), `: ${reason}`);
    else if (now === undefined && lease !== 0n) {
      report("uncertain", ...keyNamed(key), `: it is deleted, perhaps with a lease that it no longer had: ${reason}`);
    }
    return true;
  });
}

/** Reports the keys that a database, which could not be started from, has changed after the result's last revision. */
export function reportLaterRows({ name, rows }: NamedRows, revision: number, report: Report): void {
  const head = new RecordHead();
  const changed = new StringSet();
  for (const { value, isDamaged } of rowsIn(rows, keyTable, encodeRevisionKey(revision + 1, 0))) {
    if (!isDamaged && head.read(value)) changed.add(latin1FromBytes(value, head.keyStart, head.keyEnd));
  }
  for (const key of changed) report("uncertain", ...keyNamed(key), `: ${name} has a later change of it`);
}

export interface AuthOptions {
  /** An entry that turns authentication on may not have taken effect. */
  readonly mayHaveAuth: boolean;
  readonly rootPassword: Uint8Array | undefined;
}

/** Returns whether authentication is on. Rejects when nobody could sign in as root and there is no new password. */
export async function settleAuth(
  env: SalvageEnv,
  { tables, source }: Survey,
  { backend, auth, assumesAuth }: Rebuilt,
  { mayHaveAuth, rootPassword }: AuthOptions,
  report: Report,
): Promise<boolean> {
  if (tables.isLost("auth", "authRevision")) {
    const revision = new Uint8Array(8);
    writeUint64(revision, 0, lateAuthRevision);
    backend.put("auth", bytesFromLatin1("authRevision"), revision);
  }
  if (!auth.isEnabled && !mayHaveAuth) return false;
  if (assumesAuth || !auth.isEnabled) report("uncertain", "whether authentication was on; it is on in the snapshot");
  backend.put("auth", bytesFromLatin1("authEnabled"), Uint8Array.of(1));
  if (tables.isLost("authRoles", "root") && backend.get("authRoles", root) === undefined) {
    backend.put("authRoles", root, messageBytes({ size: sizeRole, encode: encodeRole }, { name: root }));
  }
  const user = backend.get("authUsers", root);
  if (user !== undefined && decodeUser(user).roles.includes("root")) return true;
  if (rootPassword === undefined) {
    throw new Error("authentication is on and the user root is lost; give it a new password with --root-password-file");
  }
  const password = encodeUtf8(await env.bcrypt.hash(rootPassword, source.config.bcryptCost));
  const created = { name: root, password, roles: ["root"], options: { noPassword: false } };
  backend.put("authUsers", root, messageBytes({ size: sizeUser, encode: encodeUser }, created));
  report("warning", "the user root was created again, with the given password");
  return true;
}

/**
 * Compacts the history, which has holes, and bumps the revision as a restore does, so that watchers and caches start over.
 * Returns the new revision.
 */
export async function bump(
  { keys }: Survey,
  { backend, mvcc, machine, alarms }: Rebuilt,
  next: (last: number) => number,
): Promise<number> {
  for (const { memberId, alarm } of alarms.get(AlarmType.CORRUPT)) alarms.deactivate(memberId, alarm);
  // A database without an applied index counts as incomplete.
  machine.sealEntry(machine.applied.index + 1, Math.max(1, machine.applied.term));
  mvcc.compact(mvcc.currentRevision());
  await finishCompactions({ machine, backend });
  const last = lastRevisionKey(keys);
  backend.deleteRecord(readMain(last), readSub(last), true);
  const revision = next(mvcc.currentRevision());
  backend.putRecord(revision, 0, false, emptyBytes);
  backend.put("meta", bytesFromLatin1("scheduledCompactRev"), encodeRevisionKey(revision, 0));
  backend.sealEntry(machine.applied.index, machine.applied.term);
  await backend.flush();
  return revision;
}
