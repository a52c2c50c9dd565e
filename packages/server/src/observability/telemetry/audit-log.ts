/**
 * The audit log: a line of JSON for each call, that says who did what to which keys, from where, with which result and
 * when; never what is in the keys, nor any secret.
 *
 *     {"ts":"2026-12-18T17:20:01.023Z","method":"/etcdserverpb.KV/Put","request":{"key":"a","value_size":3},
 *      "user":"alice","address":"10.0.0.7:51234","code":"OK","revision":42,"took_ms":0.9}
 *
 * A watch stream has a line for each request, which says whether it was allowed, and one when it ends.
 */

import { type AnyMethod, grpcCodeNames, kv, lease, watch } from "@etcd-ts/api";
import {
  PutRequestSpans,
  RangeRequestSpans,
  scanPutRequest,
  scanRangeRequest,
  type TxnRequest,
} from "@etcd-ts/api/etcdserverpb";
import { shortened } from "@etcd-ts/cli";
import type { ServerCall, StatusCode } from "@etcd-ts/grpc";
import type { Budget, Task } from "@etcd-ts/store";
import { decodeTxnStart } from "@etcd-ts/store";
import type { Authentication } from "../../auth/authentication.js";
import type { Clock, LineSink } from "../../env.js";
import type { CallListener, CallRecord } from "./call-listeners.js";
import { keyText, shownMessage, txnJsonTask } from "./shown-request.js";

export interface AuditPorts {
  readonly clock: Clock;
  readonly lines: LineSink;
  readonly authentication: Pick<Authentication, "callerOf">;
  currentRevision(): number;
}

export class AuditLog implements CallListener {
  readonly #ports: AuditPorts;
  readonly #calls = new WeakMap<ServerCall, AuditedCall>();

  constructor(ports: AuditPorts) {
    this.#ports = ports;
  }

  hears(): boolean {
    return true;
  }

  begin(call: ServerCall, method: AnyMethod): CallRecord {
    const audited = new AuditedCall(this.#ports, call, method);
    if (method.path === kv.txn.path || method.path === watch.watch.path) this.#calls.set(call, audited);
    return audited;
  }

  /** Run this before a large transaction is proposed or read. Until then its line has only its beginning. */
  *txnDecoded(call: ServerCall, request: TxnRequest, budget: Budget): Task<void> {
    this.#calls.get(call)?.setRequest(yield* txnJsonTask(request, budget));
  }

  /** Call this before the transaction's response is sent. */
  txnRan(call: ServerCall, succeeded: boolean): void {
    this.#calls.get(call)?.txnRan(succeeded);
  }

  /** `refusal` says why the watcher that the request asks for was not created. */
  watchHandled(call: ServerCall, request: Uint8Array, refusal: string | undefined): void {
    this.#calls.get(call)?.watchHandled(request, refusal);
  }

  leaseExpired(id: bigint, revision: number, keys: readonly string[]): void {
    const head = `{"ts":"${timeText(this.#ports.clock.wallTime())}","event":"lease_expired"`;
    const hexId = BigInt.asUintN(64, id).toString(16).padStart(16, "0");
    this.#ports.lines.write(
      `${head},"lease":"${hexId}","lease_id":"${id}","revision":${revision},"deleted_keys":${JSON.stringify(keys)}}\n`,
    );
  }
}

class AuditedCall implements CallRecord {
  readonly #ports: AuditPorts;
  readonly #call: ServerCall;
  readonly #method: AnyMethod;
  /** The request is kept as JSON. */
  #request = "";
  #branch = "";

  constructor(ports: AuditPorts, call: ServerCall, method: AnyMethod) {
    this.#ports = ports;
    this.#call = call;
    this.#method = method;
  }

  received(message: Uint8Array): void {
    const { path } = this.#method;
    // A lease that is kept alive says so every few seconds.
    if (path === lease.leaseKeepAlive.path || path === watch.watch.path) return;
    this.#request = requestJson(this.#method, message);
  }

  setRequest(json: string): void {
    this.#request = json;
  }

  txnRan(succeeded: boolean): void {
    this.#branch = `,"branch":"${succeeded ? "success" : "failure"}"`;
  }

  watchHandled(request: Uint8Array, refusal: string | undefined): void {
    this.#request = requestJson(this.#method, request);
    this.#write(refusal === undefined ? ',"allowed":true' : `,"allowed":false,"reason":${JSON.stringify(refusal)}`);
  }

  ended(code: StatusCode): void {
    const { clock, currentRevision } = this.#ports;
    if (this.#method.clientStreaming) this.#request = "";
    const revision = code === 0 ? `,"revision":${currentRevision()}` : "";
    const took = Math.max(0, clock.now() - this.#call.arrivedMs).toFixed(3);
    this.#write(`,"code":"${grpcCodeNames[code]}"${this.#branch}${revision},"took_ms":${took}`);
  }

  #write(result: string): void {
    const { clock, lines, authentication } = this.#ports;
    const { peer } = this.#call;
    const request = this.#request === "" ? "" : `,"request":${this.#request}`;
    const user = authentication.callerOf(this.#call)?.username ?? "";
    const who = user === "" ? "" : `,"user":${JSON.stringify(shortened(user))}`;
    const name = peer.commonName === undefined ? "" : `,"common_name":${JSON.stringify(shortened(peer.commonName))}`;
    const way = peer.isGateway === true ? ',"via":"gateway"' : "";
    const head = `{"ts":"${timeText(clock.wallTime())}","method":"${this.#method.path}"${request}`;
    lines.write(`${head}${who}${name},"address":"${peer.address}"${way}${result}}\n`);
  }
}

let lastMs = 0;
let lastText = "";

/** Many lines are of the same millisecond. */
function timeText(wallMs: number): string {
  if (wallMs !== lastMs) {
    lastMs = wallMs;
    lastText = new Date(wallMs).toISOString();
  }
  return lastText;
}

const putSpans = new PutRequestSpans();
const rangeSpans = new RangeRequestSpans();

/** Returns the JSON of what `shownMessage` shows. The most frequent requests are scanned instead of decoded. */
export function requestJson({ path, request }: AnyMethod, message: Uint8Array): string {
  try {
    if (path === kv.put.path) {
      scanPutRequest(message, 0, message.length, putSpans);
      const { keyStart, keyEnd, valueStart, valueEnd, lease: id, prevKv, ignoreValue, ignoreLease } = putSpans;
      const isPlain = id === 0n && !prevKv && !ignoreValue && !ignoreLease;
      if (isPlain && keyEnd > keyStart && valueEnd > valueStart) {
        return `{"key":${JSON.stringify(keyText(message, keyStart, keyEnd))},"value_size":${valueEnd - valueStart}}`;
      }
    } else if (path === kv.range.path) {
      scanRangeRequest(message, 0, message.length, rangeSpans);
      const { keyStart, keyEnd, rangeEndStart, rangeEndEnd } = rangeSpans;
      const isPlain = rangeEndStart === rangeEndEnd && message.length === keyEnd && keyEnd > keyStart;
      if (isPlain) return `{"key":${JSON.stringify(keyText(message, keyStart, keyEnd))}}`;
    } else if (path === kv.txn.path) {
      const start = decodeTxnStart(message);
      const shown = shownMessage(request.typeName, start.request);
      return JSON.stringify(start.isWhole ? shown : { ...shown, truncated_size: message.length });
    }
    return JSON.stringify(shownMessage(request.typeName, request.decode(message)));
  } catch {
    return '"malformed"';
  }
}
