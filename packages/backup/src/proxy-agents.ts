/** HTTP agents that follow `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` as Go programs do. */

import { type ClientRequest, Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { isExempt, parseProxy, proxyVariable } from "@etcd-ts/grpc";
import { Agent, type AgentConnectOpts } from "agent-base";
import { HttpProxyAgent } from "http-proxy-agent";
import { HttpsProxyAgent } from "https-proxy-agent";
import { BackupError } from "./error.js";

type Variables = Readonly<Record<string, string | undefined>>;
type Scheme = "http" | "https";

/** There is no agent for a scheme without a proxy. */
export function proxyAgents(env: Variables, timeoutMs: number): { httpAgent?: HttpAgent; httpsAgent?: HttpAgent } {
  const agents: { httpAgent?: HttpAgent; httpsAgent?: HttpAgent } = {};
  const noProxy = proxyVariable(env, "NO_PROXY");
  for (const scheme of ["http", "https"] as const) {
    const proxy = proxyVariable(env, scheme === "http" ? "HTTP_PROXY" : "HTTPS_PROXY");
    if (proxy !== "") agents[`${scheme}Agent`] = new RoutingAgent({ scheme, proxy, noProxy, timeoutMs });
  }
  return agents;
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
  const url = parseProxy(proxy);
  // The value is not shown, because it may hold a password.
  if (url === undefined) {
    throw new BackupError(`${scheme.toUpperCase()}_PROXY is not an http or https URL`);
  }
  if (scheme === "https") return new HttpsProxyAgent(url, { keepAlive: true, timeout: timeoutMs });
  // This agent adds the absolute target and the credentials to a request that is already queued only when it connects, so
  // each request needs a connection of its own.
  return new HttpProxyAgent(url, { keepAlive: false, timeout: timeoutMs });
}
