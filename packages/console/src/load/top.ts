/** Who loads the member, as `etcdctl top` shows it. See `proto/loadpb/load.proto`. */

import type { ByteText } from "../basics/bytes.js";
import type { Api } from "../gateway/api.js";
import { Code, isCode } from "../gateway/gateway.js";

/** All are per second. */
export interface Traffic {
  readonly name: ByteText;
  readonly requests: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly errors: number;
}

export interface Caller {
  readonly key: ByteText;
  readonly user: string;
  readonly address: string;
}

export interface SlowRequest extends Caller {
  readonly method: string;
  readonly seconds: number;
  /** When the measurement ended, by the browser's clock. */
  readonly timeMs: number;
}

export interface LaggingWatcher extends Caller {
  readonly revisionsBehind: number;
  readonly queuedBytes: number;
}

export interface Top {
  readonly total: Traffic;
  readonly prefixes: readonly Traffic[];
  readonly users: readonly Traffic[];
  readonly addresses: readonly Traffic[];
  readonly slowest: readonly SlowRequest[];
  readonly laggingWatchers: readonly LaggingWatcher[];
}

/** The gateway writes numbers as texts, and leaves out zeros. */
type Wire = Readonly<Partial<Record<string, string>>>;

type WireTop = { readonly duration_ms?: string; readonly total?: Wire } & Readonly<
  Partial<Record<"prefixes" | "users" | "addresses" | "slowest" | "lagging_watchers", readonly Wire[]>>
>;

export const measurementMs = 2000;
export const rowsMax = 10;

/** Takes `measurementMs`. It needs no leader. `depth` is the number of parts between `/` that make a prefix. */
export async function measureTop(api: Api, depth: number, signal: AbortSignal): Promise<Top> {
  const request = { duration_ms: measurementMs, depth, limit: rowsMax };
  const top = await api.gateway.call<WireTop>("load/top", request, { signal });
  const seconds = Number(top.duration_ms ?? measurementMs) / 1000;
  const traffic = (row: Wire): Traffic => ({
    name: atob(row["name"] ?? ""),
    requests: numberIn(row, "requests") / seconds,
    receivedBytes: numberIn(row, "received_bytes") / seconds,
    sentBytes: numberIn(row, "sent_bytes") / seconds,
    errors: numberIn(row, "errors") / seconds,
  });
  const { total = {}, prefixes = [], users = [], addresses = [], slowest = [], lagging_watchers: lagging = [] } = top;
  return {
    total: traffic(total),
    prefixes: prefixes.map(traffic),
    users: users.map(traffic),
    addresses: addresses.map(traffic),
    slowest: slowest.map((row) => ({
      ...callerIn(row),
      method: row["method"]?.split("/").at(-1) ?? "",
      seconds: numberIn(row, "microseconds") / 1e6,
      timeMs: Date.now(),
    })),
    laggingWatchers: lagging.map((row) => ({
      ...callerIn(row),
      revisionsBehind: numberIn(row, "revisions_behind"),
      queuedBytes: numberIn(row, "queued_bytes"),
    })),
  };
}

/** The member has no Load service: it is Go etcd or an older release. */
export function isNotOffered(error: unknown): boolean {
  return isCode(error, Code.notFound) || isCode(error, Code.unimplemented);
}

function numberIn(row: Wire, field: string): number {
  return Number(row[field] ?? 0);
}

function callerIn({ key = "", user = "", address = "" }: Wire): Caller {
  return { key: atob(key), user, address };
}
