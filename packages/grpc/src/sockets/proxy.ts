/**
 * Sends the connections of a client program through the proxy in `HTTPS_PROXY`, with or without TLS, as grpc-go does. HTTP
 * requests to members take the same way as gRPC, because they go to the same ports. A member never calls `useProxy`: it may
 * have the variable for S3, and must reach its peers directly.
 *
 * Source: grpc-go internal/transport/proxy.go and internal/resolver/delegatingresolver.
 */

import { setTunnels } from "./dial.js";
import { joinHostPort } from "./ip-address.js";
import { isExempt, parseProxy, proxyVariable, type Variables } from "./proxy-rules.js";
import { ProxyTunnel } from "./proxy-tunnel.js";

/** `host:port` of the peer URLs that this process has learned. */
const directAddresses = new Set<string>();

/** Holds for every later `dial` of the process. A value that is no proxy's URL fails only the connections that need it. */
export function useProxy(variables: Variables): void {
  const proxy = proxyVariable(variables, "HTTPS_PROXY");
  if (proxy === "") return;
  const noProxy = proxyVariable(variables, "NO_PROXY");
  setTunnels((target) =>
    isExempt(target, noProxy) || directAddresses.has(joinHostPort(target.host, target.port))
      ? undefined
      : new ProxyTunnel().open(parseProxy(proxy), target),
  );
}

/** Connections to the host and port of this http or https URL are made directly from now on. */
export function neverProxy({ protocol, hostname, port }: URL): void {
  directAddresses.add(`${hostname}:${port || (protocol === "https:" ? 443 : 80)}`);
}
