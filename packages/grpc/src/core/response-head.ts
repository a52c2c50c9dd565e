/** The header blocks of gRPC responses. The usual ones are encoded only once. */
import { type Status, StatusCode } from "../call.js";
import { grpcContentType, type RefusedRequest } from "./grpc-request.js";
import { encodeHeaderBlock } from "./hpack-encoder.js";
import type { HeaderField } from "./hpack-table.js";
import { encodeMetadata } from "./metadata.js";
import { headersFrame } from "./send-scheduler.js";
import { percentEncode } from "./text.js";

/** The headers of responses with one content type. */
export interface ResponseHead {
  readonly fields: readonly HeaderField[];
  readonly block: Uint8Array;
  /** The block as a HEADERS frame, for `reserveResponse`. */
  readonly frame: Uint8Array;
}

function makeHead(contentType: string): ResponseHead {
  const fields = [
    { name: ":status", value: "200" },
    { name: "content-type", value: contentType },
  ];
  const block = encodeHeaderBlock(fields);
  return { fields, block, frame: headersFrame(block, false) };
}

const plainHead = makeHead(grpcContentType);
const protoHead = makeHead(`${grpcContentType}+proto`);

export function responseHead(contentType: string): ResponseHead {
  if (contentType === grpcContentType) return plainHead;
  return contentType === `${grpcContentType}+proto` ? protoHead : makeHead(contentType);
}

function statusFields(status: Status): HeaderField[] {
  const fields: HeaderField[] = [{ name: "grpc-status", value: String(status.code) }];
  if (status.message !== "") fields.push({ name: "grpc-message", value: percentEncode(status.message) });
  if (status.trailers !== undefined) fields.push(...encodeMetadata(status.trailers));
  return fields;
}

const okBlock = encodeHeaderBlock(statusFields({ code: StatusCode.ok, message: "" }));
/** The trailers of a successful response as a HEADERS frame. */
export const okFrame: Uint8Array = headersFrame(okBlock, true);

/** The trailers that follow headers and messages. */
export function trailersBlock(status: Status): Uint8Array {
  if (status.code === StatusCode.ok && status.message === "" && status.trailers === undefined) return okBlock;
  return encodeHeaderBlock(statusFields(status));
}

/** An overloaded server sends the same refusal thousands of times. */
let lastTrailersOnly: { readonly head: ResponseHead; readonly status: Status; readonly block: Uint8Array } | undefined;

/** Headers and trailers in one. The block may be shared, and must not be changed. */
export function trailersOnlyBlock(head: ResponseHead, status: Status): Uint8Array {
  const last = lastTrailersOnly;
  const isPlain = status.trailers === undefined;
  if (isPlain && last?.head === head && last.status.code === status.code && last.status.message === status.message)
    return last.block;
  const block = encodeHeaderBlock([...head.fields, ...statusFields(status)]);
  if (isPlain) lastTrailersOnly = { head, status: { code: status.code, message: status.message }, block };
  return block;
}

/** A trailers-only response without a call. */
export function refusalBlock(refused: RefusedRequest): Uint8Array {
  const { httpStatus, contentType, status } = refused;
  const fields = [
    { name: ":status", value: String(httpStatus) },
    { name: "content-type", value: contentType },
  ];
  return encodeHeaderBlock([...fields, ...statusFields(status)]);
}
