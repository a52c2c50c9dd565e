/** Where the programs beside members listen, and where they find members. */

import { readFileSync } from "node:fs";
import { type DiscoveredEndpoint, discoverEndpoints, endpointUrl } from "@etcd-ts/cli";
import { dial } from "@etcd-ts/grpc";
import type { Logger } from "@etcd-ts/server/internal";

const validationTimeoutMs = 5_000;

/** `host:port`, `[address]:port` or `:port`; undefined for anything else. */
export function hostAndPort(text: string): { readonly host: string; readonly port: number } | undefined {
  const [, ipv6, name = "", port] = /^(?:\[([^\]]+)\]|([^:]*)):(\d{1,5})$/.exec(text) ?? [];
  return port === undefined || Number(port) > 65_535 ? undefined : { host: ipv6 ?? name, port: Number(port) };
}

export interface Discovery {
  /** "" = there is nothing to discover. */
  readonly domain: string;
  readonly serviceName: string;
  /** Takes members that show no certificate of the domain. */
  readonly isInsecure: boolean;
  /** Authority that has signed them; "" = those of the system. */
  readonly caFile: string;
}

/** Members that DNS names, and that are who they say. Rejects when it names none. */
export async function discover(
  { domain, serviceName, isInsecure, caFile }: Discovery,
  logger: Logger,
): Promise<readonly DiscoveredEndpoint[]> {
  if (domain === "") return [];
  const found = await discoverEndpoints(domain, serviceName);
  logger.log("info", "discovered cluster from SRV", { "srv-server": domain, endpoints: found.map(endpointUrl) });
  if (isInsecure) return found;
  const ca = caFile === "" ? undefined : readFileSync(caFile);
  const errors = await Promise.all(found.map((endpoint) => whyInsecure(endpoint, domain, ca)));
  const valid = found.filter((_endpoint, i) => errors[i] === undefined);
  for (const error of errors) {
    if (error === undefined) continue;
    logger.log("warn", "failed to validate discovered endpoints", { "srv-server": domain, error });
  }
  return valid;
}

/** Undefined when the endpoint shows a certificate of the domain. */
function whyInsecure(
  endpoint: DiscoveredEndpoint,
  domain: string,
  ca: Buffer | undefined,
): Promise<string | undefined> {
  const url = endpointUrl(endpoint);
  if (endpoint.scheme !== "https") return Promise.resolve(`${JSON.stringify(url)} is insecure`);
  return new Promise((resolve) => {
    const { host, port } = endpoint;
    const socket = dial({ host, port }, { expectedHost: domain, ca });
    const timer = setTimeout(() => socket.destroy(new Error("connection timed out")), validationTimeoutMs);
    socket.once("close", () => clearTimeout(timer));
    socket.once("secureConnect", () => {
      // The socket of a server that is not trusted is destroyed, and its error follows.
      if (!socket.destroyed) resolve(undefined);
      socket.destroy();
    });
    socket.once("error", (error) => resolve(`${url}: ${error.message}`));
  });
}
