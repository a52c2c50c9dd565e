/**
 * Sends DNS queries to the configured servers, with retries and the search list. Sockets and timers run in the
 * background: a query never keeps the process alive.
 */

import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, isIP } from "node:net";
import { joinHostPort } from "../ip-address.js";
import { clearTimeout, setTimeout } from "../real-timers.js";
import {
  type DnsRecord,
  type DnsResponse,
  decodeResponse,
  encodeQuery,
  isDomainName,
  type Question,
  responseCode,
} from "./message.js";
import type { NameServer, ResolverSettings } from "./system-files.js";

/** A failed lookup, with Go's message and Node's code. */
export class LookupError extends Error {
  override readonly name = "LookupError";
  /** ENOTFOUND: the name does not exist. EAI_AGAIN: no server said whether it does. */
  readonly code: "ENOTFOUND" | "EAI_AGAIN";
  readonly hostname: string;

  /** Without `failure` the name does not exist. */
  constructor(hostname: string, server: NameServer | undefined, failure?: string) {
    const where = server === undefined ? "" : ` on ${joinHostPort(server.host, server.port)}`;
    super(`lookup ${hostname}${where}: ${failure ?? "no such host"}`);
    this.code = failure === undefined ? "ENOTFOUND" : "EAI_AGAIN";
    this.hostname = hostname;
  }
}

/** No records and no failure: the name does not exist, or has no record of the type. */
export interface QueryResult {
  readonly records: readonly DnsRecord[];
  readonly failure?: { readonly server: NameServer; readonly reason: string } | undefined;
}

/** Tries `name` with the search list until `tryName` finds records. Rejects with `LookupError`. */
export async function search(
  name: string,
  settings: ResolverSettings,
  tryName: (fullName: string) => Promise<QueryResult>,
): Promise<readonly DnsRecord[]> {
  let failure: QueryResult["failure"];
  for (const fullName of searchNames(name, settings)) {
    const result = await tryName(fullName);
    if (result.records.length > 0) return result.records;
    failure ??= result.failure;
  }
  throw new LookupError(name, failure?.server ?? settings.servers[0], failure?.reason);
}

/** The full names that `name` may stand for, in the order in which they are tried. */
function searchNames(name: string, { search, ndots }: ResolverSettings): readonly string[] {
  if (name.endsWith(".")) return [name.slice(0, -1)].filter(isDomainName);
  const extended = search.map((domain) => `${name}.${domain}`);
  return (name.split(".").length > ndots ? [name, ...extended] : [...extended, name]).filter(isDomainName);
}

/** Queries one server after the other until one gives a definite response. */
export async function query(question: Question, settings: ResolverSettings): Promise<QueryResult> {
  let failure: QueryResult["failure"];
  for (let attempt = 0; attempt < settings.attempts; attempt++) {
    for (const server of settings.servers) {
      try {
        const { code, records, isReferral } = await queryServer(server, question, settings);
        if (code === responseCode.noSuchName) return { records: [] };
        if (code === responseCode.success && (records.length > 0 || !isReferral)) return { records };
        failure = { server, reason: "server misbehaving" };
      } catch (error) {
        failure = { server, reason: (error as Error).message };
      }
    }
  }
  return { records: [], failure };
}

async function queryServer(server: NameServer, question: Question, settings: ResolverSettings): Promise<DnsResponse> {
  const { timeoutMs, useTcp } = settings;
  const send = (transport: Transport, edns: boolean): Promise<DnsResponse> =>
    exchange(transport, server, question, { timeoutMs, edns });
  if (useTcp) return send(overTcp, false);
  let response = await send(overUdp, true);
  if (response.code === responseCode.formatError) response = await send(overUdp, false);
  return response.isTruncated ? send(overTcp, false) : response;
}

interface Receiver {
  onMessage(message: Buffer): void;
  onError(error: Error): void;
}

/** Sends one message from a new socket; returns the function that closes the socket. */
type Transport = (server: NameServer, message: Buffer, receiver: Receiver) => () => void;

/** A random id from a new source port makes responses hard to forge; those that do not match are ignored. */
function exchange(
  transport: Transport,
  server: NameServer,
  question: Question,
  { timeoutMs, edns }: { readonly timeoutMs: number; readonly edns: boolean },
): Promise<DnsResponse> {
  const id = randomInt(0x10000);
  let close: (() => void) | undefined;
  let timer: NodeJS.Timeout | undefined;
  return new Promise<DnsResponse>((resolve, reject) => {
    timer = setTimeout(() => reject(new Error("i/o timeout")), timeoutMs).unref();
    close = transport(server, encodeQuery(id, question, { edns }), {
      onError: reject,
      onMessage(message) {
        const response = decodeResponse(message, id, question);
        if (response !== undefined) resolve(response);
      },
    });
  }).finally(() => {
    clearTimeout(timer);
    close?.();
  });
}

const overUdp: Transport = ({ host, port }, message, { onMessage, onError }) => {
  const socket = createSocket(isIP(host) === 6 ? "udp6" : "udp4").unref();
  socket.on("error", onError).on("message", onMessage);
  socket.once("connect", () => socket.send(message, (error) => error && onError(error)));
  socket.connect(port, host);
  return () => socket.close();
};

const overTcp: Transport = (server, message, { onMessage, onError }) => {
  const socket = connect(server).unref();
  let received: Buffer = Buffer.alloc(0);
  socket.on("error", onError).on("close", () => onError(new Error("invalid DNS response")));
  socket.on("data", (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
    if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) return;
    onMessage(received.subarray(2));
    socket.destroy();
  });
  socket.write(Buffer.concat([Buffer.of(message.length >> 8, message.length & 0xff), message]));
  return () => socket.destroy();
};
