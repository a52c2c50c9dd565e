/** HTTP requests to members, over connections that are kept open. */

import http, { type ClientRequest, type IncomingMessage, type RequestOptions } from "node:http";
import https from "node:https";
import { type ClientTlsSettings, clientTlsSource, httpDialer } from "@etcd-ts/grpc/internal";

export type MemberRequest = (
  url: URL,
  options: RequestOptions,
  onResponse: (response: IncomingMessage) => void,
) => ClientRequest;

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
