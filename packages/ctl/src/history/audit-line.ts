/** What a line of an audit log says about one key. The format is in docs/reference/logs.md. */

import { election, kv, lease, lock } from "@etcd-ts/api";
import type { KeyChange } from "./changes.js";

/** The line comes from a file, so any field may have another type. */
export interface AuditLine {
  readonly ts?: string;
  readonly method?: string;
  readonly event?: string;
  readonly request?: Request;
  readonly user?: string;
  readonly common_name?: string;
  readonly address?: string;
  readonly code?: string;
  readonly branch?: string;
  /** Releases before 2.0 do not write it. */
  readonly changed?: boolean;
  readonly revision?: number;
  readonly took_ms?: number;
  readonly lease_id?: string;
  readonly dropped?: number;
}

interface Request {
  readonly key?: string;
  readonly range_end?: string;
  readonly ID?: string;
  readonly name?: string;
  readonly lease?: string;
  readonly leader?: { readonly key?: string };
  readonly success?: readonly Operation[];
  readonly failure?: readonly Operation[];
  readonly truncated_size?: number;
}

/** Text stands for the operations that a line leaves out. */
type Operation =
  string | { readonly request_put?: Request; readonly request_delete_range?: Request; readonly request_txn?: Request };

/**
 * `certain`: the line says that its call made the revision. `probable`: the call fits the key and the revision, but a
 * repeat or a call that changed nothing would look the same. `possible`: the call ended without a result at about that time.
 */
export type Certainty = "certain" | "probable" | "possible";

/** After these, the write may still have been applied. */
const openCodes: ReadonlySet<unknown> = new Set(["Canceled", "DeadlineExceeded", "Unavailable", "Unknown"]);
/** How far a change may be from a call without a result. It covers an election, and clocks that differ a little. */
const nearMs = 15_000;

/** Whether the line may belong to a change with another revision than its own. Such a line is compared by its time. */
export function isMatchedByTime(line: AuditLine, key: Buffer): boolean {
  if (line.method === lock.lock.path || line.method === election.campaign.path) return mayWrite(line, key, "put");
  return (
    line.revision === undefined &&
    openCodes.has(line.code) &&
    (mayWrite(line, key, "put") || mayWrite(line, key, "delete"))
  );
}

/** Undefined if the line is not about this change. */
export function certaintyOf(line: AuditLine, key: Buffer, change: KeyChange): Certainty | undefined {
  const kind = change.after === undefined ? "delete" : "put";
  if (isMatchedByTime(line, key)) {
    const endedMs = Date.parse(line.ts ?? "");
    const { timeMs = Number.NaN, isUpperBound = true } = change.time ?? {};
    const isNear = !isUpperBound && timeMs >= endedMs - (line.took_ms ?? 0) - nearMs && timeMs <= endedMs + nearMs;
    if (!isNear || !mayWrite(line, key, kind)) return undefined;
    return line.code === "OK" ? "probable" : "possible";
  }
  if (line.revision !== change.revision || line.changed === false) return undefined;
  if (line.event === "lease_expired" || line.method === lease.leaseRevoke.path) {
    const id = line.lease_id ?? line.request?.ID;
    return kind === "delete" && id !== undefined && id === String(change.before?.lease) ? "certain" : undefined;
  }
  // The key is compared even then, because a restored cluster uses revisions again.
  if (!mayWrite(line, key, kind)) return undefined;
  return line.changed === true ? "certain" : "probable";
}

function mayWrite({ method, request, branch }: AuditLine, key: Buffer, kind: "put" | "delete"): boolean {
  switch (method) {
    case kv.put.path:
      return kind === "put" && covers(request, key);
    case kv.deleteRange.path:
    case lock.unlock.path:
      return kind === "delete" && covers(request, key);
    case kv.txn.path:
      return txnMayWrite(request, branch, key, kind);
    case election.proclaim.path:
    case election.resign.path:
      return kind === (method === election.resign.path ? "delete" : "put") && covers(request?.leader, key);
    case lock.lock.path:
    case election.campaign.path: {
      const id = /^-?\d+$/.test(request?.lease ?? "") ? BigInt(request?.lease ?? "").toString(16) : undefined;
      return kind === "put" && id !== undefined && key.toString() === `${request?.name}/${id}`;
    }
    default:
      return false;
  }
}

/** A line does not say which branch of a nested transaction ran. */
function txnMayWrite(
  txn: Request | undefined,
  branch: string | undefined,
  key: Buffer,
  kind: "put" | "delete",
): boolean {
  const operations = [
    ...(branch === "failure" ? [] : (txn?.success ?? [])),
    ...(branch === "success" ? [] : (txn?.failure ?? [])),
  ];
  return (
    txn?.truncated_size !== undefined ||
    operations.some((operation) => {
      if (typeof operation === "string") return true;
      if (operation.request_txn !== undefined) return txnMayWrite(operation.request_txn, undefined, key, kind);
      return covers(kind === "put" ? operation.request_put : operation.request_delete_range, key);
    })
  );
}

function covers(request: Pick<Request, "key" | "range_end"> | undefined, key: Buffer): boolean {
  if (request?.key === undefined) return false;
  const starts = ordersOf(request.key, key);
  if (request.range_end === undefined) return starts.includes(0);
  const isBeforeEnd = request.range_end === "\0" || ordersOf(request.range_end, key).includes(1);
  return isBeforeEnd && starts.some((order) => order <= 0);
}

/**
 * How a logged key may compare with `key`. There can be several answers, because the log truncates long keys, and because
 * a key may itself begin with the `base64:` that marks one that is not text.
 */
function ordersOf(logged: string, key: Buffer): readonly number[] {
  const [, shown = logged, length] = /^(.*)… \((\d+) bytes\)$/s.exec(logged) ?? [];
  const readings = [
    Buffer.from(shown),
    ...(shown.startsWith("base64:") ? [Buffer.from(shown.slice(7), "base64")] : []),
  ];
  return readings.flatMap((bytes) => {
    if (length === undefined || !key.subarray(0, bytes.length).equals(bytes)) return Buffer.compare(bytes, key);
    return Number(length) === key.length || logged === key.toString() ? [-1, 0, 1] : [-1, 1];
  });
}
