/**
 * Why "context deadline exceeded" came: the last attempt to connect, in the words that etcd's client logs it with, since
 * those are what people search for.
 *
 * Source: etcd client/v3/retry_interceptor.go; the texts of Go's net, crypto/tls and crypto/x509.
 */

import type { Io } from "@etcd-ts/cli";
import { type EtcdClient, isEtcdError } from "@etcd-ts/client";
import { isRefusalText } from "@etcd-ts/grpc";
import { logLine } from "./log-line.js";

/** Writes a line of etcd's client log to standard error when a call failed because no server could be reached: true. */
export function explainUnreachable(error: unknown, endpoints: readonly string[], io: Io): boolean {
  const why = whyUnreachable(error, endpoints);
  if (why === undefined) return false;
  const desc = `latest balancer error: connection error: desc = ${JSON.stringify(why)}`;
  logLine(io, "warn", "retrying of unary invoker failed", {
    target: `etcd-endpoints://${endpoints.join(",")}`,
    error: `rpc error: code = DeadlineExceeded desc = ${desc}`,
  });
  return true;
}

/** Undefined when that is not why the call failed. */
function whyUnreachable(error: unknown, endpoints: readonly string[]): string | undefined {
  const [, why] = isEtcdError(error) ? (deadlineForm.exec(error.message) ?? []) : [];
  if (why === undefined || !isEtcdError(error)) return undefined;
  if (isRefusalText(why)) return `the server refuses gRPC; "etcdctl doctor" says why`;
  const failure: ConnectionFailure | undefined = error.cause instanceof Error ? error.cause : undefined;
  if (failure !== undefined) return `transport: ${goText(failure, endpoints)}`;
  // There was a connection, which the server ended before it had spoken HTTP/2.
  return `error reading server preface: ${goAlertText(why) ?? "EOF"}`;
}

/** Go's words for the alert in an error of OpenSSL, if the alert is about the client's certificate. */
export function goAlertText(message: string): string | undefined {
  const alert = alertTexts[/ alert ([a-z ]*[a-z])/.exec(message)?.[1] ?? ""];
  return alert === undefined ? undefined : `remote error: tls: ${alert}`;
}

/** What a server finds wrong with the client's certificate, as OpenSSL names it, and Go. */
const alertTexts: Readonly<Record<string, string>> = {
  "certificate required": "certificate required",
  "handshake failure": "handshake failure",
  "unknown ca": "unknown certificate authority",
  "bad certificate": "bad certificate",
  "certificate expired": "expired certificate",
  "certificate revoked": "revoked certificate",
  "certificate unknown": "unknown certificate",
  "unsupported certificate": "unsupported certificate",
};

/** The client says behind the colon why it has no connection. */
const deadlineForm = /^context deadline exceeded: ([\s\S]+)$/;

const probeMs = 300;

/**
 * The error with its cause, for a call that ended while a token was being fetched, which tells only that it took too
 * long. `probe` is a client without credentials.
 */
export async function withCause(error: unknown, probe: () => EtcdClient): Promise<unknown> {
  if (!isEtcdError(error) || error.message !== "context deadline exceeded") return error;
  const client = probe();
  try {
    await client.kv.get("health", { timeoutMs: probeMs });
    return error;
  } catch (found) {
    return whyUnreachable(found, []) === undefined ? error : found;
  } finally {
    client.close();
  }
}

/** What Node adds to errors of connections. */
interface ConnectionFailure extends Error {
  readonly code?: string;
  readonly address?: string;
  readonly port?: number;
  /** One for each address of a host. */
  readonly errors?: readonly Error[];
}

const systemTexts: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connect: connection refused",
  EACCES: "connect: permission denied",
  ENOENT: "connect: no such file or directory",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  ETIMEDOUT: "i/o timeout",
};

function goText(failure: ConnectionFailure, endpoints: readonly string[]): string {
  const last = failure.errors?.at(-1);
  if (last !== undefined) return goText(last, endpoints);
  const { code = "", address = "", port, message } = failure;
  const system = systemTexts[code];
  if (system !== undefined && port === undefined) return `Error while dialing: dial unix ${address}: ${system}`;
  if (system !== undefined) {
    // An endpoint without a host stays one.
    const host = endpoints.includes(`:${port}`) ? "" : address.includes(":") ? `[${address}]` : address;
    return `Error while dialing: dial tcp ${host}:${port}: ${system}`;
  }
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") return `Error while dialing: dial tcp: ${message}`;
  if (message.startsWith("x509: ")) {
    return `authentication handshake failed: tls: failed to verify certificate: ${message}`;
  }
  if (code === "ECONNRESET") return "authentication handshake failed: EOF";
  if (code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG") {
    return "authentication handshake failed: tls: first record does not look like a TLS handshake";
  }
  // Before TLS 1.3, a client's certificate is refused during the handshake.
  const alert = goAlertText(message);
  return alert === undefined ? `Error while dialing: ${message}` : `authentication handshake failed: ${alert}`;
}
