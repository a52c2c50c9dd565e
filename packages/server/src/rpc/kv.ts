/** etcdserverpb.KV. Source: etcd server/etcdserver/api/v3rpc/key.go, server/etcdserver/v3_server.go. */

import {
  decodeForLog,
  InternalField,
  isDecodeError,
  kv,
  type LoggableRequest,
  messageBytes,
  type Reason,
} from "@etcd-ts/api";
import { PutRequestSpans, scanPutRequest, type TxnRequest } from "@etcd-ts/api/etcdserverpb";
import { type BufferOwner, type ServerCall, tooLargeToSend } from "@etcd-ts/grpc";
import {
  answerBytesMax,
  type Budget,
  beginsWithWrite,
  type CompactionOutcome,
  checkDeleteRange,
  checkPutSizes,
  checkTxn,
  costOfKeyValue,
  costOfTxn,
  encodeDeleteRangeResponse,
  encodeHeaderResponse,
  encodePutResponse,
  encodeTxnResponse,
  isReadOnlyTxn,
  isSerializableTxn,
  noLeaseKeys,
  sizeDeleteRangeResponse,
  sizeHeaderResponse,
  sizePutResponse,
  sizeTxnResponse,
  smallTxnBytesMax,
  startReadTxn,
  startTxnCheck,
  type Task,
  type TxnResult,
} from "@etcd-ts/store";
import type { LongRead } from "../member/requests.js";
import type { OpResult } from "../observability/telemetry/audit-log.js";
import { shownSummary, shownText } from "../observability/telemetry/shown-request.js";
import type { LimitStatus, Refusal } from "../refusal.js";
import type { Context } from "./context.js";
import type { KvMember } from "./kv-member.js";
import { type Handlers, unary } from "./method.js";
import { range } from "./range.js";
import { rangeStream } from "./range-stream.js";
import { type Encode, respondResult } from "./respond-result.js";
import { malformed } from "./status.js";
import { workOfKeys, workOfTxn } from "./write-cost.js";

export interface KvServiceOptions {
  readonly maxTxnOps: number;
  readonly maxRequestBytes: number;
  /** Sees the result of a write before its response is sent. It is not called for a repeat. */
  readonly onApplied?: ((call: ServerCall, result: OpResult) => void) | undefined;
  /** Sees a large transaction once it is decoded, in the slices of its check, and may refuse it. */
  readonly inspectLargeTxn?: (context: Context, request: TxnRequest, budget: Budget) => Task<Refusal | undefined>;
}

export function kvServices(member: KvMember, options: KvServiceOptions): Handlers {
  return new Map([
    [kv.range.path, { kind: "request", handle: (context, bytes) => range(member, context, bytes) }],
    rangeStream(member, options),
    [kv.put.path, { kind: "request", handle: (context, bytes) => put(member, context, bytes, options) }],
    unary(kv.deleteRange, (context, request, _respond, bytes) => {
      const write = {
        field: InternalField.deleteRange,
        result: "deleteRange",
        bytes,
        costBytes: 0,
        refusal: checkDeleteRange(request),
        returnsKeys: request.prevKv,
        workBytes: workOfKeys(request),
      } as const;
      member.requests.write(context, write, (outcome) => {
        options.onApplied?.(context.call, outcome);
        const header = member.headers.parts;
        const encode: Encode = (target, offset, splices) =>
          encodeDeleteRangeResponse(header, outcome, target, offset, splices);
        respondResult(context.call, outcome, sizeDeleteRangeResponse(header, outcome), encode, poolOf(member, context));
      });
    }),
    [kv.txn.path, { kind: "request", handle: (context, bytes) => txn(member, context, bytes, options) }],
    unary(kv.compact, (context, _request, _respond, bytes) => {
      const write = { field: InternalField.compaction, bytes, costBytes: 0, refusal: undefined };
      member.requests.write(context, { ...write, result: "compaction" }, (outcome) => {
        respondToCompaction(member, context, outcome);
      });
    }),
  ]);
}

/** What `put` reads a request into; used up before it returns. */
const putSpans = new PutRequestSpans();

/** The most frequent write: its key and value are not looked at here, so that no views are made of them. */
function put(member: KvMember, context: Context, bytes: Uint8Array, options: KvServiceOptions): void {
  let isLoggable: boolean;
  try {
    isLoggable = scanPutRequest(bytes, 0, bytes.length, putSpans);
  } catch (error) {
    return context.call.end(malformed(error));
  }
  const keySize = putSpans.keyEnd - putSpans.keyStart;
  const valueSize = putSpans.valueEnd - putSpans.valueStart;
  const write = {
    field: InternalField.put,
    result: "put",
    bytes: isLoggable ? bytes : messageBytes(kv.put.request, kv.put.request.decode(bytes)),
    costBytes: costOfKeyValue(keySize, valueSize),
    refusal: checkPutSizes({ keySize, valueSize }, putSpans),
  } as const;
  member.requests.write(context, write, (outcome) => {
    options.onApplied?.(context.call, outcome);
    const header = member.headers.parts;
    context.call.respond(sizePutResponse(header, outcome), (target, offset) => {
      encodePutResponse(header, outcome, target, offset);
    });
  });
}

/** An overloaded member refuses a larger transaction before decoding it. */
const cheapTxnBytesMax = 1024;

function txn(member: KvMember, context: Context, bytes: Uint8Array, options: KvServiceOptions): void {
  if (bytes.length > cheapTxnBytesMax && beginsWithWrite(bytes) && member.requests.refusesEarly(context)) return;
  if (bytes.length > smallTxnBytesMax)
    return largeTxn(member, context, context.call.keep?.(bytes) ?? bytes.slice(), options);
  let decoded: LoggableRequest<TxnRequest>;
  try {
    decoded = decodeForLog(kv.txn.request, bytes);
  } catch (error) {
    return context.call.end(malformed(error));
  }
  const refusal = checkTxn(decoded.message, options.maxTxnOps);
  // One that only reads costs nothing, so its quota needs not be asked.
  if (refusal === undefined && isReadOnlyTxn(decoded.message)) {
    readOnlyTxn(member, context, kv.txn.request.decode(bytes.slice()), bytes.length);
  } else writeTxn(member, context, { request: decoded.message, bytes: decoded.bytes, refusal }, undefined, options);
}

/** Takes ownership of `bytes`. */
function largeTxn(member: KvMember, context: Context, bytes: Uint8Array, options: KvServiceOptions): void {
  const check = startTxnCheck(bytes, options.maxTxnOps, options.inspectLargeTxn?.bind(undefined, context));
  member.requests.checkInSlices(context, check, bytes.length, (checked) => {
    if ("error" in checked) {
      return isDecodeError(checked.error) ? context.call.end(malformed(checked.error)) : context.failed(checked.error);
    }
    if (checked.verdict !== undefined) return context.refuse(checked.verdict);
    const { request, refusal } = checked;
    if (refusal === undefined && isReadOnlyTxn(request)) readOnlyTxn(member, context, request, bytes.length);
    else writeTxn(member, context, checked, member.clock.now(), options);
  });
}

function writeTxn(
  member: KvMember,
  context: Context,
  {
    request,
    bytes,
    refusal,
  }: { readonly request: TxnRequest; readonly bytes: Uint8Array; readonly refusal: Reason | undefined },
  checkedMs: number | undefined,
  options: KvServiceOptions,
): void {
  const write = {
    field: InternalField.txn,
    result: "txn",
    bytes,
    costBytes: costOfTxn(request),
    refusal,
    returnsKeys: true,
    workBytes: workOfTxn(request),
    checkedMs,
  } as const;
  member.requests.write(context, write, (outcome) => {
    options.onApplied?.(context.call, outcome);
    respondTxn(member, context, outcome);
  });
}

/** The request's bytes are owned: it may wait for a confirmation. */
function readOnlyTxn(member: KvMember, context: Context, request: TxnRequest, keptBytes: number): void {
  const read: LongRead<TxnResult> = {
    type: "ReadonlyTxn",
    describe: () => shownText(shownSummary(kv.txn.request.typeName, request)),
    isSerializable: isSerializableTxn(request),
    keptBytes,
    refusal: (auth, caller) => auth.refuse(caller, { kind: "requestTxn", value: request }, noLeaseKeys),
    start: () => startReadTxn(member.mvcc, request),
  };
  member.requests.readLong(context, read, (result) => respondTxn(member, context, result));
}

function respondTxn(member: KvMember, context: Context, result: TxnResult): void {
  const { call } = context;
  member.onTxnRan?.(call, result.succeeded);
  const header = member.headers.parts;
  const sizeBytes = sizeTxnResponse(header, result);
  // This check is not left to the transport: a call within the process has no limit, and would be given ranges that
  // were not read.
  if (sizeBytes > answerBytesMax) {
    const refusal: LimitStatus = { ...tooLargeToSend(sizeBytes, answerBytesMax), limit: "response-size" };
    return context.refuse(refusal);
  }
  const encode: Encode = (target, offset, splices) => encodeTxnResponse(header, result, target, offset, splices);
  respondResult(call, result, sizeBytes, encode, poolOf(member, context));
}

/** All waiting attempts of a write with an id get the same result, so none of them may give its pieces back. */
function poolOf(member: KvMember, { attempt }: Context): BufferOwner | undefined {
  return attempt === undefined ? member.mvcc.pieces : undefined;
}

/** A physical compaction is answered when its work is done and committed. */
function respondToCompaction(member: KvMember, context: Context, outcome: CompactionOutcome): void {
  const respond = (): void => {
    const header = member.headers.parts;
    const revision = member.mvcc.currentRevision();
    context.call.respond(sizeHeaderResponse(header, revision), (target, offset) => {
      encodeHeaderResponse(header, revision, target, offset);
    });
  };
  if (!outcome.physical) return respond();
  outcome.completion.onDone(() => {
    member.backend.flush().then(respond, () => context.refuse("stopped"));
  });
}
