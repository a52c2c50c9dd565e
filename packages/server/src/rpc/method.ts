/**
 * Turns typed functions into handlers: decodes the request, refuses malformed bytes as Go's gRPC does, and encodes the
 * response straight into the connection's buffer.
 */

import { decodeForLog, type LoggableRequest, type MessageCodec, type Method } from "@etcd-ts/api";
import type { ServerCall, StreamReceiver } from "@etcd-ts/grpc";
import type { Context } from "./context.js";
import { malformed } from "./status.js";

/** A method as it stands behind admission (admission.ts). */
export type Handler = RequestHandler | { readonly kind: "stream"; open(context: Context): StreamReceiver };

export interface RequestHandler {
  readonly kind: "request";
  /** `request` is a view that is valid until this returns. */
  handle(context: Context, request: Uint8Array): void;
}

/** Handlers by path. */
export type Handlers = ReadonlyMap<string, Handler>;

/** Sends the only response of a call. */
export type Respond<ResponseInit> = (response: ResponseInit) => void;

export function respondWith<M, Init>(call: ServerCall, codec: MessageCodec<M, Init>, response: Init): void {
  call.respond(codec.size(response), (target, offset) => void codec.encode(response, target, offset));
}

/** Returns the result of `ServerCall.send`. */
export function sendWith<M, Init>(call: ServerCall, codec: MessageCodec<M, Init>, response: Init): boolean {
  return call.send(codec.size(response), (target, offset) => void codec.encode(response, target, offset));
}

/** The message; undefined when the bytes are none, and the call is then ended. */
export function decodeRequest<M>(
  call: ServerCall,
  codec: { readonly decode: (bytes: Uint8Array) => M },
  bytes: Uint8Array,
): M | undefined {
  try {
    return codec.decode(bytes);
  } catch (error) {
    call.end(malformed(error));
    return undefined;
  }
}

/**
 * `bytes` are the request as it may be proposed: what came, or, where no Go encoder would have written that, the same
 * message encoded again. They and the byte fields of the request are views that are valid until `handle` returns.
 */
export function unary<RequestInit, Request extends RequestInit, Response, ResponseInit>(
  method: Method<Request, RequestInit, Response, ResponseInit>,
  handle: (context: Context, request: Request, respond: Respond<ResponseInit>, bytes: Uint8Array) => void,
): [path: string, handler: Handler] {
  return [
    method.path,
    {
      kind: "request",
      handle: (context, bytes) => {
        const { call } = context;
        let request: LoggableRequest<Request>;
        try {
          request = decodeForLog(method.request, bytes);
        } catch (error) {
          return call.end(malformed(error));
        }
        handle(context, request.message, (response) => respondWith(call, method.response, response), request.bytes);
      },
    },
  ];
}
