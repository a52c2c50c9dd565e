/**
 * `POST /recovery` on the client ports, for `etcdctl recover`. It is served before the rules of `access.ts`, so that
 * `--cors` has no effect on it. Without a quorum nobody can get a token, so each request carries its own credentials.
 */

import { decodeBase64, decodeUtf8, type RecoveryRequest, type RecoveryResponse, recoveryHeader } from "@etcd-ts/api";
import type { MemberExchange, MemberHandler } from "./guarded-exchange.js";

export interface Password {
  readonly name: string;
  readonly password: string;
}

/** Sends the response with `respond`. `password` is that of the header `Authorization: Basic`. */
export type ServeRecovery = (
  exchange: MemberExchange,
  request: RecoveryRequest,
  password: Password | undefined,
) => Promise<void>;

const bodyBytesMax = 16 * 1024;
const statuses = { denied: 403, invalid: 400, unavailable: 503 } as const;

export function recoveryRoute(serve: ServeRecovery): MemberHandler {
  return (exchange) => {
    const { method, headers } = exchange;
    const fail = (code: keyof typeof statuses, reason: string): void =>
      respond(exchange, { kind: "failed", code, reason });
    if (method !== "POST") return exchange.respond(405, { allow: "POST" }, "");
    if (headers[recoveryHeader] === undefined || headers["origin"] !== undefined) {
      return fail("denied", 'this route is for "etcdctl recover", and not for web pages');
    }
    const body = new Uint8Array(bodyBytesMax);
    let length = 0;
    exchange.receive({
      onData: (bytes) => {
        if (length + bytes.length <= bodyBytesMax) body.set(bytes, length);
        length += bytes.length;
        if (length > bodyBytesMax) fail("invalid", `the request has more than ${bodyBytesMax} bytes`);
      },
      onEnd: () => {
        if (length > bodyBytesMax) return;
        const request = requestIn(decodeUtf8(body, 0, length) ?? "");
        if (request === undefined) return fail("invalid", "the request is malformed");
        serve(exchange, request, passwordIn(headers["authorization"])).catch((error: unknown) => exchange.fail(error));
      },
    });
  };
}

export function respond(exchange: MemberExchange, response: RecoveryResponse): void {
  const status = response.kind === "failed" ? statuses[response.code] : response.kind === "refused" ? 409 : 200;
  const headers = { "content-type": "application/json", "cache-control": "no-store" };
  exchange.respond(status, headers, JSON.stringify(response));
}

function requestIn(text: string): RecoveryRequest | undefined {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(text));
  } catch {
    return undefined;
  }
  const { action, source, lost, timeMs } = fields;
  if (action === "survey" || action === "promote") return { action };
  if (action !== "apply" || typeof source !== "string" || typeof timeMs !== "number") return undefined;
  const isList = Array.isArray(lost) && lost.every((word) => typeof word === "string" && word !== "");
  return isList ? { action, source, lost, timeMs } : undefined;
}

/** A user's name may have a colon, so the name is percent-encoded. Source: RFC 7617. */
function passwordIn(authorization = ""): Password | undefined {
  const bytes = authorization.startsWith("Basic ") ? decodeBase64(authorization.slice("Basic ".length)) : undefined;
  const [, name, password] = /^([^:]*):(.*)$/s.exec((bytes && decodeUtf8(bytes, 0, bytes.length)) ?? "") ?? [];
  try {
    return name === undefined || password === undefined ? undefined : { name: decodeURIComponent(name), password };
  } catch {
    return undefined;
  }
}
