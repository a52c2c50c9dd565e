/**
 * KV.Range. A get of one key, the most frequent request, is read without decoding: only its key is taken out of the
 * bytes. Ranges are read in slices: however few keys are asked for, their order and their count may need all. Source:
 * etcd server/etcdserver/v3_server.go Range.
 */

import { bytesFromLatin1, kv, latin1FromBytes, type Reason } from "@etcd-ts/api";
import { RangeRequestSpans, scanRangeRequest } from "@etcd-ts/api/etcdserverpb";
import type { Fetches } from "@etcd-ts/store";
import {
  type AuthPort,
  checkRangeSizes,
  encodeRangeResponse,
  type RangeResult,
  type Refused,
  sizeRangeResponse,
  wantsWholeRecords,
} from "@etcd-ts/store";
import type { Caller } from "../member/request-context.js";
import type { LongRead, ShortRead } from "../member/requests.js";
import { keyText, shownMessage, shownText } from "../observability/telemetry/shown-request.js";
import type { Context } from "./context.js";
import type { KvMember } from "./kv-member.js";
import { respondResult } from "./respond-result.js";
import { malformed } from "./status.js";

/** What `range` reads a request into; used up before it returns. */
const spans = new RangeRequestSpans();

/** `bytes` are the transport's: they are valid until this returns. */
export function range(member: KvMember, context: Context, bytes: Uint8Array): void {
  try {
    scanRangeRequest(bytes, 0, bytes.length, spans);
  } catch (error) {
    return context.call.end(malformed(error));
  }
  const { keyStart, keyEnd, revision, serializable: isSerializable } = spans;
  const reason = checkRangeSizes({ keySize: keyEnd - keyStart }, spans);
  if (reason !== undefined) return context.refuse(reason);
  if (spans.rangeEndStart === spans.rangeEndEnd && wantsWholeRecords(spans)) {
    const key = latin1FromBytes(bytes, keyStart, keyEnd);
    return member.requests.read(context, new Get(member, context, { key, revision, isSerializable }));
  }
  const request = kv.range.request.decode(bytes.slice());
  const read: LongRead<RangeResult> = {
    type: "Range",
    describe: () => shownText(shownMessage(kv.range.request.typeName, request)),
    isSerializable,
    keptBytes: bytes.length,
    refusal: (auth, caller) =>
      auth.refuseRange(caller, latin1FromBytes(request.key), latin1FromBytes(request.rangeEnd)),
    start: () => member.mvcc.startRange(request),
    exceeds: (keys) =>
      !request.countOnly && !(request.limit > 0 && request.limit <= keys) && member.mvcc.hasMoreKeys(request, keys),
  };
  member.requests.readLong(context, read, (result) => respondToRange(member, context, result));
}

/** A get of one key, its record whole. */
class Get implements ShortRead<RangeResult> {
  readonly isSerializable: boolean;
  responseBytes = 0;
  readonly #member: KvMember;
  readonly #context: Context;
  /** The key is held as a latin1 string. */
  readonly #key: string;
  readonly #revision: number;

  constructor(
    member: KvMember,
    context: Context,
    request: { readonly key: string; readonly revision: number; readonly isSerializable: boolean },
  ) {
    this.isSerializable = request.isSerializable;
    this.#member = member;
    this.#context = context;
    this.#key = request.key;
    this.#revision = request.revision;
  }

  get keptBytes(): number {
    return this.#key.length;
  }

  refusal(auth: AuthPort, caller: Caller): Reason | undefined {
    return auth.refuseRange(caller, this.#key, "");
  }

  fetch(fetches: Fetches): void {
    this.#member.mvcc.fetch(this.#key, this.#revision, fetches);
  }

  read(): RangeResult | Refused {
    return this.#member.mvcc.get(this.#key, this.#revision);
  }

  describe(): string {
    return shownText({ key: keyText(bytesFromLatin1(this.#key)) });
  }

  answer(result: RangeResult): void {
    this.responseBytes = respondToRange(this.#member, this.#context, result);
  }
}

/** The result is encoded before this returns. Returns its size. */
function respondToRange(member: KvMember, { call }: Context, result: RangeResult): number {
  const header = member.headers.parts;
  const sizeBytes = sizeRangeResponse(header, result);
  respondResult(
    call,
    result,
    sizeBytes,
    (target, offset, splices) => encodeRangeResponse(header, result, target, offset, splices),
    member.mvcc.pieces,
  );
  return sizeBytes;
}
