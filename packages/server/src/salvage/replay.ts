/**
 * Applies entries to a state that may have lost rows. An entry whose result depends on something lost may then have
 * another result than it had, so whatever it can write is reported as uncertain. So is a key whose version or revisions
 * may differ, since clients compare them.
 */

import { emptyBytes, latin1FromBytes } from "@etcd-ts/api";
import {
  decodeInternalRaftRequest,
  type InternalRaftRequest,
  type PutRequest,
  type TxnRequest,
} from "@etcd-ts/api/etcdserverpb";
import { type Entry, EntryType } from "@etcd-ts/raft";
import type { MemberState } from "../member/member-parts.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import { keyNamed, type Report } from "./findings.js";

interface Keys {
  readonly key: Uint8Array;
  readonly rangeEnd?: Uint8Array;
}

/** Describes the flaws that the state has before the entries are replayed. */
export interface Flaws {
  /** Alarms, permissions or leases are lost, so a request that succeeds now may have been refused. */
  readonly hasLostState: boolean;
  /** Any key or revision may be wrong. */
  readonly isGeneral: boolean;
  /** These keys are lost or uncertain. */
  readonly keys: readonly string[];
  /** Those of them whose version may be wrong. */
  readonly versions: ReadonlySet<string>;
}

/** Returns whether an entry that turns authentication on or off may have had another effect. */
export async function replay(
  { backend, machine, mvcc }: Pick<MemberState, "machine" | "mvcc"> & { readonly backend: BufferedBackend },
  entries: readonly Entry[],
  flaws: Flaws,
  report: Report,
): Promise<boolean> {
  const options = { shouldApply: true, wantsResult: () => false, nowMs: 0 };
  let isGeneral = flaws.isGeneral || flaws.hasLostState;
  let mayHaveAuth = false;
  const renumbered = new Set<string>();
  for (const entry of entries) {
    if (entry.type !== EntryType.normal) {
      machine.sealEntry(entry.index, entry.term);
      continue;
    }
    const outcome = machine.apply(entry, options, Number.POSITIVE_INFINITY);
    if (backend.isCongested) await backend.whenRelieved();
    const request = isGeneral || flaws.keys.length > 0 ? requestOf(entry) : undefined;
    if (request === undefined) continue;
    const reads = [...keptBy(request.put), ...readsOf(request.txn)];
    const isDoubtful = isGeneral
      ? flaws.hasLostState || reads.length > 0 || outcome?.kind === "refused"
      : reads.some((read) => flaws.keys.some((key) => isAmong(key, read)));
    if (isDoubtful) reportEffects(entry, request, "depends on lost data", report);
    for (const key of putsOf(entry).map((put) => latin1FromBytes(put.key))) {
      if (isDoubtful) renumbered.delete(key);
      else if (isGeneral || flaws.versions.has(key)) renumbered.add(key);
    }
    if ((request.authEnable ?? request.authDisable) !== undefined) mayHaveAuth ||= isDoubtful;
    // From here on the revisions may differ, too. The lease of a lost key is not known.
    isGeneral ||= isDoubtful || request.leaseRevoke !== undefined;
  }
  for (const key of renumbered) {
    if (mvcc.view().locate(key) === undefined) continue;
    report("uncertain", ...keyNamed(key), ": its version and revisions depend on lost data");
  }
  return mayHaveAuth;
}

/** Reports entries that the database may or may not have applied. Returns whether one turns authentication on. */
export function reportUnapplied(entries: readonly Entry[], report: Report): boolean {
  let mayHaveAuth = false;
  for (const entry of entries) {
    const request = requestOf(entry);
    if (request === undefined) continue;
    reportEffects(entry, request, "may not have been applied", report);
    mayHaveAuth ||= request.authEnable !== undefined;
  }
  return mayHaveAuth;
}

/** The requests besides writes of keys whose effects last. */
const otherChanges = [
  "leaseGrant",
  "leaseRevoke",
  "authEnable",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserRevokeRole",
  "authRoleAdd",
  "authRoleDelete",
  "authRoleGrantPermission",
  "authRoleRevokePermission",
] as const;

function reportEffects({ index }: Entry, request: InternalRaftRequest, fault: string, report: Report): void {
  const { put, deleteRange, txn } = request;
  for (const { key, rangeEnd = emptyBytes } of [put ?? [], deleteRange ?? [], writesOf(txn)].flat() as Keys[]) {
    const keys = rangeEnd.length === 0 ? ["key ", key] : ["the keys from ", key, " to ", rangeEnd];
    report("uncertain", ...keys, `: entry ${index} of the log ${fault}`);
  }
  const change = otherChanges.find((name) => request[name] !== undefined);
  if (change !== undefined) report("uncertain", `the effect of ${change}: entry ${index} of the log ${fault}`);
}

/** The puts of an entry, in both branches of a transaction. */
export function putsOf(entry: Entry): readonly PutRequest[] {
  const request = requestOf(entry);
  return [request?.put ?? [], writesOf(request?.txn)].flat().filter((write): write is PutRequest => "value" in write);
}

function requestOf({ type, data = emptyBytes }: Entry): InternalRaftRequest | undefined {
  try {
    return type === EntryType.normal ? decodeInternalRaftRequest(data) : undefined;
  } catch {
    // It may be a request of the v2 API, which writes no key.
    return undefined;
  }
}

function readsOf(txn: TxnRequest | undefined): readonly Keys[] {
  if (txn === undefined) return [];
  const nested = [...txn.success, ...txn.failure].flatMap(({ request }) => {
    if (request?.kind === "requestTxn") return readsOf(request.value);
    return request?.kind === "requestPut" ? keptBy(request.value) : [];
  });
  return [...txn.compare, ...nested];
}

/** A put that keeps the value or the lease reads its key, and fails if the key does not exist. */
function keptBy(put: PutRequest | undefined): readonly Keys[] {
  return put !== undefined && (put.ignoreValue || put.ignoreLease) ? [put] : [];
}

/** Returns the writes of both branches. */
function writesOf(txn: TxnRequest | undefined): readonly Keys[] {
  return [...(txn?.success ?? []), ...(txn?.failure ?? [])].flatMap(({ request }) => {
    if (request?.kind === "requestTxn") return writesOf(request.value);
    return request === undefined || request.kind === "requestRange" ? [] : [request.value];
  });
}

function isAmong(key: string, keys: Keys): boolean {
  const [lo, hi] = [latin1FromBytes(keys.key), latin1FromBytes(keys.rangeEnd ?? emptyBytes)];
  return hi === "" ? key === lo : key >= lo && (hi === "\0" || key < hi);
}
