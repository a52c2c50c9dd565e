/** HTTP requests to members, over connections that are kept open. */

import http from "node:http";
import https from "node:https";
import { type MemberRequest, shortRequest } from "@etcd-ts/cli";
import { type ClientTlsSettings, clientTlsSource, httpDialer } from "@etcd-ts/grpc";
import { probeTimeoutMs } from "@etcd-ts/server/internal";

export type { MemberRequest };

/** Idle connections are closed after `timeout` milliseconds. */
const agentOptions = { keepAlive: true, timeout: 5000 };

/** Throws when a certificate cannot be read. */
export function memberRequests(settings: ClientTlsSettings): MemberRequest {
  const tls = clientTlsSource(settings);
  tls();
  const plain = Object.assign(new http.Agent(agentOptions), { createConnection: httpDialer() });
  const secure = Object.assign(new https.Agent(agentOptions), { createConnection: httpDialer(tls) });
  return (url, options, onResponse) =>
    url.protocol === "https:"
      ? https.request(url, { ...options, agent: secure }, onResponse)
      : http.request(url, { ...options, agent: plain }, onResponse);
}

export interface TextRequest {
  readonly url: URL;
  readonly send: MemberRequest;
  /** Makes it a POST, which must only read, because it may be repeated. */
  readonly body?: string;
  readonly token?: string | undefined;
}

/** The body of the response; undefined if its status is not 200. Rejects if no whole response arrives in time. */
export async function fetchText({ url, send, body, token }: TextRequest): Promise<string | undefined> {
  const timeout = AbortSignal.timeout(probeTimeoutMs);
  const headers = token === undefined ? {} : { authorization: token };
  try {
    const { status, text } = await shortRequest(url, { send, timeout, headers, body });
    return status === 200 ? text : undefined;
  } catch (error) {
    throw timeout.aborted ? new Error(`no response within ${probeTimeoutMs / 1000} s`) : error;
  }
}
