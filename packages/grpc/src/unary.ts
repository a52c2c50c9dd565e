/** Unary calls as promises. */
import { type MessageWriter, type MetadataEntries, StatusCode } from "./call.js";
import type { CallOpener, ClientCallOptions, ClientStatus } from "./client-call.js";

/** A call that ended with another status than OK. `message` is the server's text alone. */
export class GrpcError extends Error {
  override readonly name = "GrpcError";
  readonly code: StatusCode;
  readonly trailers: MetadataEntries;
  /** See `ClientStatus`. */
  readonly unprocessed: boolean;
  /** See `ClientStatus`. */
  readonly wasSent: boolean;

  constructor(status: ClientStatus) {
    super(status.message);
    this.code = status.code;
    this.trailers = status.trailers ?? [];
    this.unprocessed = status.unprocessed;
    this.wasSent = status.wasSent ?? !status.unprocessed;
  }
}

/** The response to a unary call. */
export interface UnaryResponse<T> {
  readonly message: T;
  readonly headers: MetadataEntries;
  readonly trailers: MetadataEntries;
}

/** The encoding of a unary call's request, and the decoding of its response. */
export interface UnaryRequest<T> {
  readonly sizeBytes: number;
  readonly write: MessageWriter;
  /** Decodes the response; the bytes are a view that is valid only during the call, unless they may be kept. */
  readonly decode: (message: Uint8Array, mayKeep?: boolean) => T;
}

/** Makes one unary call. Rejects with `GrpcError`, or with what `decode` throws. */
export function unary<T>(
  opener: CallOpener,
  path: string,
  request: UnaryRequest<T>,
  options: ClientCallOptions = {},
): Promise<UnaryResponse<T>> {
  return new Promise((resolve, reject) => {
    let headers: MetadataEntries = [];
    let response: { readonly value: T } | undefined;
    let count = 0;
    let failure: { readonly cause: unknown } | undefined;
    const call = opener.open(path, options, {
      onHeaders: (metadata) => {
        headers = metadata;
      },
      onMessage: (message, mayKeep) => {
        if (count++ > 0) return;
        try {
          response = { value: request.decode(message, mayKeep) };
        } catch (cause) {
          failure = { cause };
        }
      },
      onEnd: (status) => {
        if (status.code !== StatusCode.ok) reject(new GrpcError(status));
        else if (failure !== undefined) reject(failure.cause);
        else if (response === undefined) reject(cardinality("received no response message"));
        else if (count > 1) reject(cardinality("received more than one response message"));
        else resolve({ message: response.value, headers, trailers: status.trailers ?? [] });
      },
    });
    call.sendLast(request.sizeBytes, request.write);
  });
}

function cardinality(what: string): GrpcError {
  const message = `cardinality violation: ${what} from non-server-streaming RPC`;
  return new GrpcError({ code: StatusCode.internal, message, unprocessed: false });
}
