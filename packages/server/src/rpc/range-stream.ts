/**
 * KV.RangeStream: a range in chunks, all at the revision of the first. The chunks grow or shrink towards half of what a
 * request may be. Only the last message has header, more and count.
 *
 * Source: etcd server/etcdserver/v3_server.go RangeStream.
 */

import { bytesFromLatin1, kv, latin1FromBytes, nextKey, sizeLengthPrefixed, writeVarint32 } from "@etcd-ts/api";
import type { RangeRequest } from "@etcd-ts/api/etcdserverpb";
import { StatusCode } from "@etcd-ts/grpc";
import {
  checkRange,
  encodeRangeResponse,
  placePieces,
  type RangeResult,
  sizePieces,
  sizeRangeResponse,
} from "@etcd-ts/store";
import type { LongRead } from "../member/requests.js";
import { shownMessage, shownText } from "../observability/telemetry/shown-request.js";
import type { Context } from "./context.js";
import type { KvMember } from "./kv-member.js";
import { decodeRequest, type Handler } from "./method.js";
import { type Encode, sendResult } from "./respond-result.js";

const firstChunkLimit = 10;
/** The tag of the field RangeStreamResponse.range_response. */
const rangeResponseTag = 0x0a;

export function rangeStream(member: KvMember, options: { readonly maxRequestBytes: number }): [string, Handler] {
  return [
    kv.rangeStream.path,
    {
      kind: "request",
      handle: (context, bytes) => {
        const { call } = context;
        const request = decodeRequest(call, kv.rangeStream.request, bytes);
        if (request === undefined) return;
        const reason = checkRange(request);
        if (reason !== undefined) return context.refuse(reason);
        const unsupported = unsupportedText(request);
        if (unsupported !== undefined) return call.end({ code: StatusCode.unimplemented, message: unsupported });
        const stream = new RangeStream(member, context, request, options.maxRequestBytes);
        if (request.serializable) stream.start();
        else member.requests.confirm(context, () => stream.start(), undefined, bytes.length);
      },
    },
  ];
}

function unsupportedText(request: RangeRequest): string | undefined {
  // etcd takes a target without an order. It then sorts each chunk, and so repeats and loses keys.
  const isDefaultOrder = request.sortTarget === 0 && (request.sortOrder === 0 || request.sortOrder === 1);
  if (!isDefaultOrder) return "RangeStream does not support custom sort orders";
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const isFiltered = minModRevision !== 0 || maxModRevision !== 0 || minCreateRevision !== 0 || maxCreateRevision !== 0;
  return isFiltered ? "RangeStream does not support revision filters" : undefined;
}

class RangeStream {
  readonly #member: KvMember;
  readonly #context: Context;
  readonly #maxRequestBytes: number;
  #request: RangeRequest;
  /** Keys still wanted; Infinity without a limit. */
  #wanted: number;
  #chunkLimit: number;
  #sent = 0;
  #headerRevision = 0;

  constructor(member: KvMember, context: Context, request: RangeRequest, maxRequestBytes: number) {
    this.#member = member;
    this.#context = context;
    this.#maxRequestBytes = maxRequestBytes;
    this.#request = { ...request, key: request.key.slice(), rangeEnd: request.rangeEnd.slice() };
    this.#wanted = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    this.#chunkLimit = Math.min(firstChunkLimit, this.#wanted);
  }

  start(): void {
    if (this.#context.ended) return;
    const limit = this.#request.countOnly ? 0 : this.#chunkLimit;
    const chunk = { ...this.#request, limit };
    const read: LongRead<RangeResult> = {
      type: "RangeStream",
      describe: () => shownText(shownMessage(kv.range.request.typeName, chunk)),
      // The stream was confirmed before its first chunk.
      isSerializable: true,
      keptBytes: chunk.key.length + chunk.rangeEnd.length,
      refusal: (auth, caller) => auth.refuseRange(caller, latin1FromBytes(chunk.key), latin1FromBytes(chunk.rangeEnd)),
      start: () => this.#member.mvcc.startRange(chunk),
    };
    this.#member.requests.readLong(this.#context, read, (result) => this.#send(result));
  }

  #send(result: RangeResult): void {
    if (this.#headerRevision === 0) this.#headerRevision = result.revision;
    const size = sizePieces(result.kvs);
    this.#sent += result.kvCount;
    this.#wanted -= result.kvCount;
    const isLast = !result.more || this.#wanted <= 0 || this.#request.countOnly || result.lastKey === undefined;
    const goesOn = isLast ? this.#sendLast(result) : this.#sendChunk(result, size);
    if (isLast) return this.#context.call.end({ code: StatusCode.ok, message: "" });
    this.#advance(result, size);
    if (goesOn) this.#member.clock.defer(() => this.start());
    else this.#context.call.onDrain(() => this.start());
  }

  /** A RangeResponse of rows only. */
  #sendChunk(result: RangeResult, size: number): boolean {
    return this.#sendResponse(result, size, (...to) => placePieces(result.kvs, ...to));
  }

  #sendLast(result: RangeResult): boolean {
    const header = this.#member.headers.parts;
    const last = { ...result, revision: this.#headerRevision, count: this.#count(result) };
    const size = sizeRangeResponse(header, last);
    return this.#sendResponse(last, size, (...to) => encodeRangeResponse(header, last, ...to));
  }

  /** `encode` writes a RangeResponse of `size` bytes. */
  #sendResponse(result: RangeResult, size: number, encode: Encode): boolean {
    const wrapped: Encode = (target, offset, splices) => {
      target[offset] = rangeResponseTag;
      encode(target, writeVarint32(target, offset + 1, size), splices);
    };
    return sendResult(this.#context.call, result, 1 + sizeLengthPrefixed(size), wrapped, this.#member.mvcc.pieces);
  }

  /** Keys in the whole range: those sent, and those that the last chunk saw behind it. */
  #count(result: RangeResult): number {
    return this.#sent - result.kvCount + result.count;
  }

  /** `size` is the size of the rows in bytes. */
  #advance(result: RangeResult, size: number): void {
    const revision = this.#request.revision > 0 ? this.#request.revision : this.#headerRevision;
    this.#request = { ...this.#request, key: nextKey(bytesFromLatin1(result.lastKey ?? "")), revision };
    if (size < this.#maxRequestBytes / 2) this.#chunkLimit *= 2;
    else if (size > 2 * this.#maxRequestBytes) this.#chunkLimit = Math.floor(this.#chunkLimit / 2);
    this.#chunkLimit = Math.max(1, Math.min(this.#chunkLimit, this.#wanted));
  }
}
