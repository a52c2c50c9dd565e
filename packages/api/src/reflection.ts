/**
 * gRPC server reflection, so that tools such as grpcurl need no .proto files. Versions v1 and v1alpha have the same
 * messages, all of whose fields but the error code are length-delimited. Source: grpc/reflection/v1/reflection.proto.
 */

import { decodeBase64 } from "./base64.js";
import { concatBytes } from "./bytes.js";
import { type ProtoFile, protoFiles } from "./gen/proto-files.js";
import { decodeUtf8, encodeUtf8 } from "./utf8.js";
import { beginMessage, cursor, emptyBytes, readBytes, readTag, skipField } from "./wire-reader.js";
import { sizeLengthPrefixed, writeBytes } from "./wire-writer.js";

/** Both are bidirectional streams with one response for each request. */
export const reflectionPaths: readonly string[] = [
  "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
  "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

const Request = { host: 1, fileByName: 3, fileBySymbol: 4, fileByExtension: 5, extensions: 6, services: 7 } as const;
const Response = { host: 1, request: 2, files: 4, extensions: 5, services: 6, error: 7 } as const;
const Code = { invalidArgument: 3, notFound: 5 } as const;
const lengthDelimited = 2;

/** The ServerReflectionResponse to a ServerReflectionRequest. Throws a `DecodeError` for bytes that are none. */
export function reflectionResponse(request: Uint8Array): Uint8Array {
  let host = emptyBytes;
  let query = { kind: 0, argument: emptyBytes };
  beginMessage(request, 0, request.length);
  for (let at = 0; at < request.length;) {
    const tag = readTag(request, at, request.length);
    if ((tag & 7) !== lengthDelimited) {
      at = skipField(request, tag, cursor, request.length);
      continue;
    }
    const value = readBytes(request, cursor, request.length);
    at = cursor;
    const number = tag >>> 3;
    if (number === Request.host) host = value;
    else if (number >= Request.fileByName && number <= Request.services) query = { kind: number, argument: value };
  }
  const result = resolve(query.kind, decodeUtf8(query.argument, 0, query.argument.length) ?? "");
  return concatBytes([field(Response.host, host), field(Response.request, request), result]);
}

function resolve(kind: number, name: string): Uint8Array {
  switch (kind) {
    case Request.fileByName:
      return withImports(protoFiles.find((file) => file.name === name));
    case Request.fileBySymbol:
      return withImports(fileOfSymbol(name));
    case Request.fileByExtension:
      return failure(Code.notFound, "no message has extensions");
    case Request.extensions:
      if (fileOfSymbol(name) === undefined) return failure(Code.notFound, "no such type");
      return field(Response.extensions, field(1, encodeUtf8(name)));
    case Request.services: {
      const services = protoFiles.flatMap((file) => file.services).sort();
      return field(Response.services, concatBytes(services.map((service) => field(1, field(1, encodeUtf8(service))))));
    }
    default:
      return failure(Code.invalidArgument, "the request has no query");
  }
}

/** A method, a field or a nested type is in the file of what contains it. */
function fileOfSymbol(symbol: string): ProtoFile | undefined {
  const contains = (name: string): boolean => symbol === name || symbol.startsWith(`${name}.`);
  return protoFiles.find(({ services, types }) => services.some(contains) || types.some(contains));
}

function withImports(first: ProtoFile | undefined): Uint8Array {
  if (first === undefined) return failure(Code.notFound, "no such file or symbol");
  // The set grows while it is walked.
  const files = new Set([first]);
  for (const { imports } of files) for (const file of protoFiles) if (imports.includes(file.name)) files.add(file);
  const descriptors = [...files].map(({ descriptor }) => field(1, decodeBase64(descriptor) ?? emptyBytes));
  return field(Response.files, concatBytes(descriptors));
}

function failure(code: number, message: string): Uint8Array {
  return field(Response.error, concatBytes([Uint8Array.of(1 << 3, code), field(2, encodeUtf8(message))]));
}

/** `number` is below 16. */
function field(number: number, value: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + sizeLengthPrefixed(value.length));
  bytes[0] = (number << 3) | lengthDelimited;
  writeBytes(bytes, 1, value);
  return bytes;
}
