/** Members of a cluster as DNS names them for clients. Source: etcd client/pkg/srv/srv.go GetClient. */

import { getServers } from "node:dns";
import { resolveSrv } from "node:dns/promises";
import { textOf } from "./exit.js";

export interface DiscoveredEndpoint {
  readonly scheme: "https" | "http";
  readonly host: string;
  readonly port: number;
  /** The lowest is preferred; RFC 2782. */
  readonly priority: number;
  /** Share among those of one priority. */
  readonly weight: number;
}

const services = [
  ["https", "etcd-client-ssl"],
  ["http", "etcd-client"],
] as const;

/** `serviceName` distinguishes clusters of one domain; usually empty. Rejects when neither service has records. */
export async function discoverEndpoints(domain: string, serviceName: string): Promise<readonly DiscoveredEndpoint[]> {
  const suffix = serviceName === "" ? "" : `-${serviceName}`;
  const found: DiscoveredEndpoint[] = [];
  const errors: string[] = [];
  for (const [scheme, service] of services) {
    const name = `_${service}${suffix}._tcp.${domain}`;
    try {
      const records = await resolveSrv(name);
      for (const { name: host, ...record } of records) found.push({ scheme, host: host.replace(/\.$/, ""), ...record });
    } catch (error) {
      const isMissing = error instanceof Error && "code" in error && error.code === "ENOTFOUND";
      errors.push(isMissing ? noSuchHost(name) : textOf(error));
    }
  }
  if (errors.length === services.length) throw new Error(`dns lookup errors: ${errors.join(" and ")}`);
  return found;
}

export function endpointUrl({ scheme, host, port }: DiscoveredEndpoint): string {
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** What Go says of a name that nobody knows. */
export function noSuchHost(name: string): string {
  const [server = ""] = getServers();
  const asked = server === "" ? "" : ` on ${/:\d+$/.test(server) ? server : `${server}:53`}`;
  return `lookup ${name}${asked}: no such host`;
}
