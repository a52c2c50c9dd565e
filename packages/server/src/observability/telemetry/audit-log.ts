/**
 * The audit log: a line of JSON for each call, that says who did what to which keys, from where, with which result and
 * when; never what is in the keys, nor any secret.
 *
 *     {"ts":"2026-12-18T17:20:01.023Z","method":"/etcdserverpb.KV/Put","request":{"key":"a","value_size":3},
 *      "user":"alice","address":"10.0.0.7:51234","code":"OK","changed":true,"revision":42,"took_ms":0.9}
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
import type { Budget, Task, TxnResult } from "@etcd-ts/store";
import { decodeTxnStart, isReadOnlyTxn } from "@etcd-ts/store";
import type { Authentication } from "../../auth/authentication.js";
import type { Clock, LineSink } from "../../env.js";
import type { CallListener, CallRecord } from "./call-listeners.js";
import { isRead, onlyReads } from "./reading-methods.js";
import { keyText, shownMessage, txnJsonTask } from "./shown-request.js";

export interface AuditPorts {
  readonly clock: Clock;
  readonly lines: LineSink;
  readonly authentication: Pick<Authentication, "callerOf">;
  currentRevision(): number;
}

export type OpResult = TxnResult["responses"][number];

/** Their lines say whether they have changed a key. */
const keyWrites: ReadonlySet<string> = new Set([kv.put.path, kv.deleteRange.path, kv.txn.path]);

export class AuditLog implements CallListener {
  readonly #ports: AuditPorts;
  readonly #calls = new WeakMap<ServerCall, AuditedCall>();
  readonly #isWritesOnly: boolean;

  constructor(ports: AuditPorts, { isWritesOnly }: { readonly isWritesOnly: boolean } = { isWritesOnly: false }) {
    this.#ports = ports;
    this.#isWritesOnly = isWritesOnly;
  }

  hears(method: AnyMethod): boolean {
    return !this.#isWritesOnly || !isRead(method);
  }

  begin(call: ServerCall, method: AnyMethod): CallRecord {
    const audited = new AuditedCall(this.#ports, call, method, { isWritesOnly: this.#isWritesOnly });
    if (keyWrites.has(method.path) || method.path === watch.watch.path) this.#calls.set(call, audited);
    return audited;
  }

  /** Run this before a large transaction is proposed or read. Until then its line has only its beginning. */
  *txnDecoded(call: ServerCall, request: TxnRequest, budget: Budget): Task<void> {
    this.#calls.get(call)?.setTxn(request, yield* txnJsonTask(request, budget));
  }

  /** Call this when the call's own entry has been applied, and not for a repeat. */
  applied(call: ServerCall, result: OpResult): void {
    if (result.kind !== "range" && hasChanged(result)) this.#calls.get(call)?.changed(result.revision);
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
  readonly #isWritesOnly: boolean;
  #isLeftOut = false;
  /** The revision that this call has made. */
  #madeRevision: number | undefined;

  constructor(
    ports: AuditPorts,
    call: ServerCall,
    method: AnyMethod,
    { isWritesOnly }: { readonly isWritesOnly: boolean },
  ) {
    this.#isWritesOnly = isWritesOnly;
    this.#ports = ports;
    this.#call = call;
    this.#method = method;
  }

  received(message: Uint8Array): void {
    const { path } = this.#method;
    // A lease that is kept alive says so every few seconds.
    if (path === lease.leaseKeepAlive.path || path === watch.watch.path) return;
    this.#isLeftOut = this.#isWritesOnly && onlyReads(this.#method, message);
    if (!this.#isLeftOut) this.#request = requestJson(this.#method, message);
  }

  setTxn(request: TxnRequest, json: string): void {
    this.#isLeftOut = this.#isWritesOnly && isReadOnlyTxn(request);
    this.#request = json;
  }

  changed(revision: number): void {
    this.#madeRevision = revision;
  }

  txnRan(succeeded: boolean): void {
    this.#branch = `,"branch":"${succeeded ? "success" : "failure"}"`;
  }

  watchHandled(request: Uint8Array, refusal: string | undefined): void {
    this.#request = requestJson(this.#method, request);
    this.#write(refusal === undefined ? ',"allowed":true' : `,"allowed":false,"reason":${JSON.stringify(refusal)}`);
  }

  ended(code: StatusCode): void {
    if (this.#isLeftOut) return;
    const { clock, currentRevision } = this.#ports;
    if (this.#method.clientStreaming) this.#request = "";
    const made = this.#madeRevision;
    // A call that has failed without a result may still be applied.
    const isKnown = code === 0 || made !== undefined;
    const changed = isKnown && keyWrites.has(this.#method.path) ? `,"changed":${made !== undefined}` : "";
    const revision = isKnown ? `,"revision":${made ?? currentRevision()}` : "";
    const took = Math.max(0, clock.now() - this.#call.arrivedMs).toFixed(3);
    this.#write(`,"code":"${grpcCodeNames[code]}"${this.#branch}${changed}${revision},"took_ms":${took}`);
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

function hasChanged(result: OpResult): boolean {
  if (result.kind === "txn") return result.responses.some(hasChanged);
  return result.kind === "put" || (result.kind === "deleteRange" && result.deleted > 0);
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
