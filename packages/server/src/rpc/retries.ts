/**
 * The headers of safe retries, and retrypb.Retries. A write with an id gets the recorded response if this member has one, and
 * otherwise takes its id into the log. See docs/internals/retries.md.
 */

import type { WriteId } from "@etcd-ts/api";
import { type AnyMethod, encodeBase64, kv, lease } from "@etcd-ts/api";
import { retries } from "@etcd-ts/api/services";
import { encodeHeaderResponse, sizeHeaderResponse } from "@etcd-ts/store";
import type { Member } from "../member/member.js";
import type { Refusal } from "../refusal.js";
import type { Position } from "../retries/deduplicator.js";
import { forgotten, refusedEarlier, responseNotKept, type WriteResult } from "../retries/results.js";
import { hashText } from "../retries/write-id.js";
import { canonicalize } from "./canonical-request.js";
import type { Context } from "./context.js";
import { type Handler, type Handlers, unary } from "./method.js";

const keyHeader = "idempotency-key";
const positionHeader = "retry-position";
/** The key and the position as the SDK has sent them, with a space between them. */
const checkHeader = "retry-check";

type RetryMember = Pick<
  Member,
  | "auth"
  | "clock"
  | "clusterId"
  | "digest"
  | "headerFields"
  | "headers"
  | "metrics"
  | "mvcc"
  | "random"
  | "requests"
  | "retries"
>;

/** The methods that take an id. A method's place, counted from 1, goes into the fingerprints in the log and must not change. */
const methods: readonly AnyMethod[] = [kv.put, kv.deleteRange, kv.txn, lease.leaseGrant, lease.leaseRevoke];

const keyPrefixBytes = 12;
const validKey = /^[\x20-\x7e]{1,255}$/;
const validPosition = /^([0-9a-f]{1,16})\.([1-9]\d{0,14})\.(\d{1,19})$/;
const badKey: Refusal = { code: 3, message: "etcdserver: an idempotency key has 1 to 255 printable ASCII characters" };
const badPosition: Refusal = { code: 3, message: "etcdserver: the retry position is not one that a member has given" };
const noPosition: Position = { index: 0, revision: 0 };

export function retryServices(member: RetryMember): Handlers {
  return new Map([
    unary(retries.position, ({ call }, { sentKey, sentPosition }, respond) => {
      const headersMatch =
        call.header(keyHeader) === (sentKey || "-") && call.header(positionHeader) === (sentPosition || "-");
      const index = headersMatch ? member.retries.positionIndex() : 0;
      const revision = member.mvcc.currentRevision();
      const header = member.headerFields(revision);
      if (index === 0) return respond({ header });
      const position = `${member.clusterId.toString(16)}.${index}.${revision}`;
      respond({ header, position, headersMatch, keyPrefix: encodeBase64(member.random.bytes(keyPrefixBytes)) });
    }),
  ]);
}

/** Goes in front of the quota checks: a repeat needs no room. */
export function withWriteIds(member: RetryMember, handlers: Handlers, maxTxnOps: number): Handlers {
  const guarded = (path: string, handler: Handler): Handler => {
    const method = methods.find((each) => each.path === path);
    if (handler.kind !== "request" || method === undefined) return handler;
    const handleWithKey = (context: Context, key: string, request: Uint8Array, canonical?: Uint8Array): void => {
      identify(member, context, key, fingerprintsOf(member, method, request, canonical));
      if (!context.ended) handler.handle(context, request);
    };
    return {
      ...handler,
      handle: (context, request) => {
        if (isRewritten(context)) return respondAgain(member, context, forgotten);
        const key = context.call.header(keyHeader);
        if (key === undefined) return handler.handle(context, request);
        // The SDK sends the same bytes in each attempt.
        if (context.call.header(positionHeader) !== undefined) return handleWithKey(context, key, request);
        const ports = { requests: member.requests, maxTxnOps };
        canonicalize(ports, context, method, request, handleWithKey.bind(undefined, context, key));
      },
    };
  };
  return new Map([...handlers].map(([path, handler]) => [path, guarded(path, handler)]));
}

function isRewritten({ call }: Context): boolean {
  const sent = call.header(checkHeader);
  return sent !== undefined && sent !== `${call.header(keyHeader)} ${call.header(positionHeader)}`;
}

type Fingerprints = Pick<WriteId, "canonicalFingerprint" | "digest" | "fingerprint">;

function fingerprintsOf(
  { digest }: RetryMember,
  method: AnyMethod,
  request: Uint8Array,
  canonical: Uint8Array | undefined,
): Fingerprints {
  const seed = methods.indexOf(method) + 1;
  const fingerprint = digest.crc32c(seed, request);
  if (canonical === undefined) return { fingerprint, canonicalFingerprint: 0, digest: 0 };
  const second = digest.crc32c(seed, canonical);
  const { buffer, byteOffset } = digest.sha256(canonical);
  return {
    fingerprint,
    canonicalFingerprint: second === fingerprint ? 0 : second,
    // With 30 bits, V8 needs no heap number for it.
    digest: new DataView(buffer, byteOffset).getUint32(0) >>> 2,
  };
}

/** Gives the context its id, or ends the call. */
function identify(member: RetryMember, context: Context, key: string, fingerprints: Fingerprints): void {
  if (!validKey.test(key)) return context.refuse(badKey);
  const repeat = (result: WriteResult): void => respondAgain(member, context, result);
  const position = positionIn(context.call.header(positionHeader), member.clusterId);
  if (position === "malformed") return context.refuse(badPosition);
  if (position === "foreign") return repeat(forgotten);
  const user = context.clientName;
  const id: WriteId = {
    name: position === noPosition ? `${key}\n${user}` : key,
    user: position === noPosition ? readDigestOf(member, context) : user,
    fingerprint: fingerprints.fingerprint,
    canonicalFingerprint: fingerprints.canonicalFingerprint,
    digest: fingerprints.digest,
    // A client's other writes through the SDK must not push out the keys that it has chosen.
    flow: hashText(position === noPosition ? `${context.flow}\n` : context.flow),
    positionIndex: position.index,
    positionRevision: position.revision,
    timeMs: position === noPosition ? Math.max(1, Math.floor(member.clock.wallTime())) : 0,
  };
  const recorded = member.retries.recorded(id);
  // The leader may have kept a response that this member has not.
  if (recorded === undefined || recorded.refusal === responseNotKept.refusal) context.attempt = { id, repeat };
  else {
    member.metrics.writesDeduplicated++;
    repeat(recorded);
  }
}

/**
 * A key that a program has chosen can be guessed, and can outlast its user or a role. The response may hold values, so it is
 * repeated only while the user may read the same keys. A caller who is nobody is refused in `respondAgain`.
 */
function readDigestOf({ auth }: RetryMember, { caller }: Context): string {
  return caller === undefined || caller.username === "" ? "" : auth.readDigest(caller.username);
}

function positionIn(text: string | undefined, clusterId: bigint): Position | "foreign" | "malformed" {
  if (text === undefined) return noPosition;
  const [, cluster, index, revision] = validPosition.exec(text) ?? [];
  if (cluster === undefined) return "malformed";
  if (cluster !== clusterId.toString(16)) return "foreign";
  return { index: Number(index), revision: Math.min(Number(revision), Number.MAX_SAFE_INTEGER) };
}

function respondAgain({ headers, requests }: RetryMember, context: Context, result: WriteResult): void {
  const { revision, fields } = result;
  // This attempt may still be applied then, so its client must not hear of an invalid token, which means that nothing was done.
  const isOpen = result === refusedEarlier;
  // A caller who is nobody must learn nothing of what was recorded while authentication was off. Its write has an id all the
  // same, because authentication may be off again when it is applied.
  const refusal = (isOpen ? undefined : requests.refusalTo(context, "user")) ?? result.refusal;
  if (refusal !== undefined) return context.refuse(refusal);
  const { parts } = headers;
  context.call.respond(sizeHeaderResponse(parts, revision) + fields.length, (target, offset) => {
    target.set(fields, encodeHeaderResponse(parts, revision, target, offset));
  });
}
