/** Members of a cluster as DNS names them for clients. Source: etcd client/pkg/srv/srv.go GetClient. */

import { inForeground, systemResolver } from "@etcd-ts/grpc";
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
      const records = await inForeground(systemResolver.services(name));
      for (const { target: host, ...record } of records) found.push({ scheme, host, ...record });
    } catch (error) {
      errors.push(textOf(error));
    }
  }
  if (errors.length === services.length) throw new Error(`dns lookup errors: ${errors.join(" and ")}`);
  return found;
}

export function endpointUrl({ scheme, host, port }: DiscoveredEndpoint): string {
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}
