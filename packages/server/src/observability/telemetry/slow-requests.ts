/**
 * The log's lines about requests that took long: what was asked, and where the time went. Messages and keys are etcd's,
 * since people and tools look for them. Nothing is prepared for them: what they tell is gathered when a request has
 * turned out to be slow.
 *
 * Source: etcd server/etcdserver/txn/util.go, pkg/traceutil/trace.go, server/etcdserver/api/v3rpc/interceptor.go.
 */

import { type AnyMethod, errorSpecs, InternalField, InternalRequestSpan, scanInternalRequest } from "@etcd-ts/api";
import { decodeInternalRaftRequest } from "@etcd-ts/api/etcdserverpb";
import { formatDuration } from "@etcd-ts/cli/go-values";
import type { ServerCall } from "@etcd-ts/grpc";
import type { Entry } from "@etcd-ts/raft";
import type { Outcome } from "@etcd-ts/store";
import { decodeTxnStart } from "@etcd-ts/store";
import type { Stages } from "../../consensus/timeline.js";
import type { Clock, Logger } from "../../env.js";
import type { MemberMetrics } from "../../metrics/member-metrics.js";
import { TokenBucket } from "../../quotas/token-bucket.js";
import type { CallListener, CallRecord } from "./call-listeners.js";
import { shownSummary, shownText } from "./shown-request.js";

export interface SlowRequestPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly counts: Pick<MemberMetrics, "slowApplies">;
  /** The thresholds come from `--warning-apply-duration` and `--warning-unary-request-duration`. */
  readonly applyMsMax: number;
  readonly unaryMsMax: number;
  /** Returns when a recent entry was written and committed here. */
  stagesOf(index: number): Stages;
}

/** The call of a slow request. */
export interface SlowCall {
  readonly path: string;
  readonly peer: { readonly address: string };
}

/** Describes a slow read. Its times are monotonic milliseconds. */
export interface SlowRead {
  /** Go's name of the operation: `range` or `transaction`. */
  readonly operation: "range" | "transaction";
  /** The request as text, without values. */
  readonly request: string | (() => string);
  readonly arrivedMs: number;
  /** The time at which the read was confirmed and the reading itself began. */
  readonly beganMs: number;
  readonly ms: number;
}

/** One step on a request's way, up to a moment; undefined when that is not known. */
export type Step = readonly [name: string, untilMs: number | undefined];

/**
 * The limit applies to each kind of line. Under overload every request is slow, and a line costs many times as much as
 * a put.
 */
const linesPerSecond = 10;

export class SlowRequests {
  /** A request that takes no longer than this is never logged as slow. */
  readonly msMax: number;
  readonly #ports: SlowRequestPorts;
  /** The entry that was applied last, and how long that took. */
  #entry: Entry | undefined;
  #applyMs = 0;
  readonly #lines: Readonly<Record<"apply" | "steps" | "call", TokenBucket>>;

  constructor(ports: SlowRequestPorts) {
    this.#ports = ports;
    this.msMax = Math.min(ports.applyMsMax, ports.unaryMsMax);
    const bucket = (): TokenBucket => new TokenBucket(linesPerSecond, 0);
    this.#lines = { apply: bucket(), steps: bucket(), call: bucket() };
  }

  /** Call this for every applied entry. */
  applied(entry: Entry, outcome: Outcome, ms: number): void {
    this.#entry = entry;
    this.#applyMs = ms;
    if (ms > this.#ports.applyMsMax && this.#countSlowApply())
      this.#logApply(ms, "", requestOf(entry).text, refusalOf(outcome));
  }

  /** The request of the entry applied last came in by `call`, `ms` ago. */
  write(call: SlowCall | undefined, ms: number): void {
    const entry = this.#entry;
    if (entry === undefined) return;
    const { clock, applyMsMax } = this.#ports;
    if (ms > applyMsMax && this.#mayLog("steps")) {
      const { operation, text } = requestOf(entry);
      const now = clock.now();
      this.#logSteps(operation, text, now - ms, this.writeSteps(now));
    }
    if (call !== undefined && isOfKeys(call.path)) this.call(call, ms, () => requestOf(entry).text);
  }

  /** On the way of the entry applied last, which has its result at `endedMs`. */
  writeSteps(endedMs: number): readonly Step[] {
    if (this.#entry === undefined) return [];
    const { writeBeganMs, writtenMs, committedMs } = this.#ports.stagesOf(this.#entry.index);
    return [
      ["wait for the log", writeBeganMs],
      ["write and sync of the log", writtenMs],
      ["agreement among raft nodes", committedMs],
      ["wait for earlier entries", endedMs - this.#applyMs],
      ["apply", endedMs],
    ];
  }

  read(call: SlowCall | undefined, { operation, request, arrivedMs, beganMs, ms }: SlowRead): void {
    if (ms > this.#ports.applyMsMax) {
      if (this.#countSlowApply())
        this.#logApply(ms, operation === "range" ? "read-only range " : "read-only txn ", textOf(request), undefined);
      if (this.#mayLog("steps"))
        this.#logSteps(operation, textOf(request), arrivedMs, readSteps(beganMs, arrivedMs + ms));
    }
    this.call(call, ms, request);
  }

  /** A unary call got its response after `ms`. */
  call(call: SlowCall | undefined, ms: number, request: string | (() => string)): void {
    const { clock, logger, unaryMsMax } = this.#ports;
    if (call === undefined || ms <= unaryMsMax || !this.#mayLog("call")) return;
    logger.log("warn", "request stats", {
      "start time": new Date(clock.wallTime() - ms).toISOString(),
      "time spent": formatDuration(ms),
      remote: call.peer.address,
      "response type": call.path,
      "request content": textOf(request),
    });
  }

  /** Returns whether it is to be logged. */
  #countSlowApply(): boolean {
    this.#ports.counts.slowApplies++;
    return this.#mayLog("apply");
  }

  #mayLog(kind: "apply" | "steps" | "call"): boolean {
    const bucket = this.#lines[kind];
    if (bucket.waitMs(this.#ports.clock.now()) > 0) return false;
    bucket.take(1);
    return true;
  }

  #logApply(ms: number, prefix: string, request: string, error: string | undefined): void {
    const { logger, applyMsMax } = this.#ports;
    logger.log("warn", "apply request took too long", {
      took: formatDuration(ms),
      "expected-duration": formatDuration(applyMsMax),
      prefix,
      request,
      ...(error === undefined ? {} : { error }),
    });
  }

  #logSteps(operation: string, detail: string, beganMs: number, steps: readonly Step[]): void {
    const { clock, logger } = this.#ports;
    const endedMs = clock.now();
    let lastMs = beganMs;
    const texts: string[] = [];
    for (const [name, untilMs] of steps) {
      if (untilMs === undefined) continue;
      // A step that was over before the previous one added no time.
      const durationMs = Math.max(0, untilMs - lastMs);
      texts.push(`'${name}' (duration: ${formatDuration(durationMs)})`);
      lastMs += durationMs;
    }
    const wallTime = (ms: number): string => new Date(clock.wallTime() - (endedMs - ms)).toISOString();
    logger.log("info", "trace", {
      operation,
      detail,
      duration: formatDuration(endedMs - beganMs),
      start: wallTime(beganMs),
      end: wallTime(endedMs),
      steps: texts,
      step_count: texts.length,
    });
  }
}

/** Returns the steps in the trace of a read. */
export function readSteps(beganMs: number, endedMs: number): readonly Step[] {
  return [
    ["agreement among raft nodes before linearized reading", beganMs],
    ["read of the keys", endedMs],
  ];
}

const isOfKeys = (path: string): boolean => path.startsWith("/etcdserverpb.KV/");

/** Unary calls of all other services: they are looked at when they end. */
export class SlowCalls implements CallListener {
  readonly #clock: Clock;
  readonly #slow: SlowRequests;

  constructor(clock: Clock, slow: SlowRequests) {
    this.#clock = clock;
    this.#slow = slow;
  }

  hears({ path, clientStreaming, serverStreaming }: AnyMethod): boolean {
    return !isOfKeys(path) && !clientStreaming && !serverStreaming;
  }

  begin(call: ServerCall): CallRecord {
    return {
      received: () => {},
      ended: () => this.#slow.call(call, this.#clock.now() - call.arrivedMs, ""),
    };
  }
}

interface ShownRequest {
  readonly operation: string;
  readonly text: string;
}

/** The request in an entry, without values. */
function requestOf({ data }: Entry): ShownRequest {
  if (data === undefined) return { operation: "", text: "" };
  const span = new InternalRequestSpan();
  scanInternalRequest(data, 0, data.length, span);
  // The beginning of a transaction is enough. The header follows it.
  const txn = span.field === InternalField.txn ? decodeTxnStart(data.subarray(span.start, span.end)) : undefined;
  const decoded =
    txn === undefined
      ? decodeInternalRaftRequest(data)
      : { ...decodeInternalRaftRequest(data, span.end), txn: txn.request };
  const { header = {}, ...request } = shownSummary("etcdserverpb.InternalRaftRequest", decoded);
  const [operation = ""] = Object.keys(request);
  const text = shownText({ header, ...request, ...(txn?.isWhole === false ? { truncated_size: data.length } : {}) });
  return { operation: operation === "txn" ? "transaction" : operation, text };
}

function refusalOf(outcome: Outcome): string | undefined {
  return outcome.kind === "refused" ? errorSpecs[outcome.reason].message : undefined;
}

function textOf(request: string | (() => string)): string {
  return typeof request === "string" ? request : request();
}
