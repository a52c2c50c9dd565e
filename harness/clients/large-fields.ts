/** Requests in which one string or bytes field is large, for every such field of every method, and a client for them. */

import { type ClientHttp2Session, connect } from "node:http2";
import { type AnyMethod, type FieldDescriptor, messageDescriptors, methodsByPath } from "@etcd-ts/api";

export interface LargeField {
  /** For example `KV.Txn success.request_put.value`. */
  readonly name: string;
  readonly method: AnyMethod;
  /** The fields that lead from the request to the large one. */
  readonly path: readonly FieldDescriptor[];
}

export const largeFields: readonly LargeField[] = [...methodsByPath.values()].flatMap((method) =>
  pathsIn([method.request.typeName]).map((path) => ({
    name: `${method.service.split(".").at(-1)}.${method.name} ${path.map(({ name }) => name).join(".")}`,
    method,
    path,
  })),
);

/** `types` are the enclosing messages, the innermost first. A message is not followed into itself. */
function pathsIn(types: readonly string[]): FieldDescriptor[][] {
  return (messageDescriptors[types[0] ?? ""] ?? []).flatMap((field) => {
    if (field.kind === "string" || field.kind === "bytes") return [[field]];
    if (field.kind !== "message" || types.includes(field.type ?? "")) return [];
    return pathsIn([field.type ?? "", ...types]).map((rest) => [field, ...rest]);
  });
}

/** Returns the request as a gRPC message. Its large field repeats `pattern`, and ends with `serial`. */
export function largeRequest(
  { method: { request }, path }: LargeField,
  { sizeBytes, pattern, serial }: { readonly sizeBytes: number; readonly pattern: string; readonly serial: number },
): Buffer {
  const content = Buffer.from(pattern.repeat(sizeBytes / Buffer.byteLength(pattern)) + serial);
  const message = messageWith(request.typeName, path, content);
  const bytes = Buffer.alloc(5 + request.size(message));
  request.encode(message, bytes, bytes.writeUInt32BE(bytes.length - 5, 1));
  return bytes;
}

/** Keys and names are never empty, so that the request passes validation. */
function messageWith(typeName: string, [large, ...rest]: readonly FieldDescriptor[], content: Buffer): object {
  const message: Record<string, unknown> = {};
  for (const field of messageDescriptors[typeName] ?? []) {
    if (field !== large && !["key", "name", "user", "role", "leader"].includes(field.name)) continue;
    const bytes = field === large ? content : Buffer.from("!");
    const scalar = field.kind === "string" ? bytes.toString() : bytes;
    const value = field.kind === "message" ? messageWith(field.type ?? "", field === large ? rest : [], bytes) : scalar;
    if (field.oneof !== undefined) message[field.oneof] = { kind: field.property, value };
    else message[field.property] = field.repeated ? [value] : value;
  }
  return message;
}

export interface RawCall {
  /** Resolves when the request has left, or the call has ended. */
  readonly sent: Promise<unknown>;
  /** Resolves with "response" at the first response, or with the start of the status message. */
  readonly outcome: Promise<string>;
}

/** One connection, which neither retries nor limits its calls. */
export class RawClient {
  readonly #session: ClientHttp2Session;

  constructor(port: number) {
    this.#session = connect(`http://127.0.0.1:${port}`, { maxSessionMemory: 4096, peerMaxConcurrentStreams: 1000 });
    // The calls report it.
    this.#session.on("error", () => {});
  }

  call({ path }: AnyMethod, request: Buffer, metadata: Readonly<Record<string, string>> = {}): RawCall {
    const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc", te: "trailers" };
    const stream = this.#session.request({ ...headers, ...metadata });
    const outcome = new Promise<string>((resolve) => {
      const onHeaders = ({ "grpc-message": message }: Record<string, unknown>): void => {
        if (message !== undefined) resolve(String(message).slice(0, 80));
      };
      stream.on("response", onHeaders).on("trailers", onHeaders);
      stream.on("data", () => resolve("response"));
      stream.on("error", (error) => resolve(`broken: ${error.message}`)).on("close", () => resolve("broken: closed"));
    });
    const sent = Promise.race([outcome, new Promise<void>((resolve) => stream.end(request, resolve))]);
    return { sent, outcome };
  }

  close(): void {
    this.#session.destroy();
  }
}
