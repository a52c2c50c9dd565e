/**
 * HTTP agents that follow `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` as Go programs do. The npm libraries that read these
 * variables know neither the subdomains nor the address ranges that `NO_PROXY` has in a Kubernetes cluster.
 *
 * Source: the documentation of golang.org/x/net/http/httpproxy.
 */

import { type ClientRequest, Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { BlockList, isIP } from "node:net";
import { Agent, type AgentConnectOpts } from "agent-base";
import { HttpProxyAgent } from "http-proxy-agent";
import { HttpsProxyAgent } from "https-proxy-agent";
import { BackupError } from "./error.js";

type Variables = Readonly<Record<string, string | undefined>>;
type Scheme = "http" | "https";

const loopback = "localhost,127.0.0.0/8,::1";

/** There is no agent for a scheme without a proxy. */
export function proxyAgents(env: Variables, timeoutMs: number): { httpAgent?: HttpAgent; httpsAgent?: HttpAgent } {
  const agents: { httpAgent?: HttpAgent; httpsAgent?: HttpAgent } = {};
  const read = (name: string): string => (env[name.toUpperCase()] || env[name] || "").trim();
  for (const scheme of ["http", "https"] as const) {
    const proxy = read(`${scheme}_proxy`);
    if (proxy !== "")
      agents[`${scheme}Agent`] = new RoutingAgent({ scheme, proxy, noProxy: read("no_proxy"), timeoutMs });
  }
  return agents;
}

/** Whether a host is reached without the proxy. An IPv6 address is given without brackets. */
export function isExempt({ host, port }: { readonly host: string; readonly port: number }, noProxy: string): boolean {
  return `${loopback},${noProxy.toLowerCase()}`.split(/[,\s]+/).some((entry) => {
    const [, pattern = entry, only] = /^\[(.*)\](?::(\d+))?$/.exec(entry) ?? /^([^:]*):(\d+)$/.exec(entry) ?? [];
    return pattern !== "" && (only === undefined || Number(only) === port) && matches(host.toLowerCase(), pattern);
  });
}

function matches(host: string, pattern: string): boolean {
  if (pattern === "*") return true;
  const version = isIP(host);
  if (version === 0) return host === pattern || host.endsWith(pattern.replace(/^(\*?\.)?/, "."));
  const [family, bitsMax] = version === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const [, address = pattern, bits = bitsMax] = /^(.*)\/(\d+)$/.exec(pattern) ?? [];
  if (isIP(address) !== version || Number(bits) > bitsMax) return false;
  const range = new BlockList();
  range.addSubnet(address, Number(bits), family);
  return range.check(host, family);
}

interface Route {
  readonly scheme: Scheme;
  readonly proxy: string;
  readonly noProxy: string;
  readonly timeoutMs: number;
}

/** It decides for each request, because the bucket and the service that issues credentials have different hosts. */
class RoutingAgent extends Agent {
  readonly #route: Route;
  readonly #direct: HttpAgent;
  /** It is created on first use, so that a variable which is not needed cannot fail a backup. */
  #proxied: HttpAgent | undefined;

  constructor(route: Route) {
    super({ keepAlive: true });
    this.protocol = `${route.scheme}:`;
    this.#route = route;
    this.#direct = new (route.scheme === "http" ? HttpAgent : HttpsAgent)({ keepAlive: true });
  }

  override connect(_request: ClientRequest, { host = "", port }: AgentConnectOpts): HttpAgent {
    if (isExempt({ host, port: Number(port) }, this.#route.noProxy)) return this.#direct;
    this.#proxied ??= proxiedAgent(this.#route);
    return this.#proxied;
  }

  override destroy(): void {
    this.#direct.destroy();
    this.#proxied?.destroy();
    super.destroy();
  }
}

function proxiedAgent({ scheme, proxy, timeoutMs }: Route): HttpAgent {
  const url = proxy.includes("://") ? proxy : `http://${proxy}`;
  // The value is not shown, because it may hold a password.
  if (!URL.canParse(url) || !/^https?:/i.test(url)) {
    throw new BackupError(`${scheme.toUpperCase()}_PROXY is not an http or https URL`);
  }
  if (scheme === "https") return new HttpsProxyAgent(url, { keepAlive: true, timeout: timeoutMs });
  // This agent adds the absolute target and the credentials to a request that is already queued only when it connects, so
  // each request needs a connection of its own.
  return new HttpProxyAgent(url, { keepAlive: false, timeout: timeoutMs });
}
