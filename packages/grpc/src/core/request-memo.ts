/**
 * Remembers a connection's last request to each method. Go's client sends the time that is left with each call, so its header
 * blocks never repeat, but they differ in nothing else.
 */

import type { GrpcRequest } from "./grpc-request.js";
import type { HeaderField } from "./hpack-table.js";
import { decodeTimeout } from "./timeout.js";

/** Requests with larger headers are not kept, so that a connection holds little. */
const keptCharactersMax = 2048;
const requestsMax = 8;

export class RequestMemo {
  readonly #known: { readonly fields: readonly HeaderField[]; readonly request: GrpcRequest }[] = [];

  /** The request with these fields, if a known one has the same ones except for a valid timeout. */
  find(fields: readonly HeaderField[]): GrpcRequest | undefined {
    for (const known of this.#known) {
      const text = timeoutIfAlike(known.fields, fields);
      if (text === undefined) continue;
      const timeoutMs = decodeTimeout(text);
      if (typeof timeoutMs === "string" || timeoutMs === 0) return undefined;
      const { kind, contentType, path, handler, metadata, encoding } = known.request;
      return { kind, contentType, path, handler, metadata, timeoutMs, encoding };
    }
    return undefined;
  }

  add(fields: readonly HeaderField[], request: GrpcRequest): void {
    if (request.timeoutMs === undefined) return;
    if (fields.reduce((sum, { name, value }) => sum + name.length + value.length, 0) > keptCharactersMax) return;
    const at = this.#known.findIndex((known) => known.request.path === request.path);
    if (at >= 0 || this.#known.length === requestsMax) this.#known.splice(Math.max(at, 0), 1);
    this.#known.push({ fields, request });
  }
}

/** Returns the first timeout of `fields`, if nothing else differs. */
function timeoutIfAlike(known: readonly HeaderField[], fields: readonly HeaderField[]): string | undefined {
  if (known.length !== fields.length) return undefined;
  let timeout: string | undefined;
  for (let i = 0; i < fields.length; i++) {
    const { name, value } = fields[i] as HeaderField;
    const other = known[i] as HeaderField;
    if (name !== other.name) return undefined;
    if (timeout === undefined && name === "grpc-timeout") timeout = value;
    else if (value !== other.value) return undefined;
  }
  return timeout;
}
