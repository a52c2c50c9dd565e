/**
 * `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` as Go programs read them. The npm libraries that read these variables know
 * neither the subdomains nor the address ranges that `NO_PROXY` has in a Kubernetes cluster.
 *
 * Source: golang.org/x/net/http/httpproxy.
 */

import { BlockList, isIP } from "node:net";
import { canonicalAddress } from "./ip-address.js";

export type Variables = Readonly<Record<string, string | undefined>>;

/** An IPv6 address is given without brackets. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** The name in upper case comes first. Empty if neither is set. */
export function proxyVariable(variables: Variables, name: "HTTP_PROXY" | "HTTPS_PROXY" | "NO_PROXY"): string {
  return (variables[name] || variables[name.toLowerCase()] || "").trim();
}

/** Undefined unless the value is an http or https URL, or `host:port`. No message may show it, since it may hold a password. */
export function parseProxy(value: string): URL | undefined {
  const text = /^[a-z][a-z\d+.-]*:\/\//i.test(value) ? value : `http://${value}`;
  if (!URL.canParse(text)) return undefined;
  const url = new URL(text);
  // With an unescaped `/`, `?` or `#` in the password, the user's name would be taken for the host.
  if (!/^https?:$/.test(url.protocol) || (url.pathname + url.search + url.hash).includes("@")) return undefined;
  return url;
}

/** Whether a host is reached without the proxy. */
export function isExempt({ host, port }: HostPort, noProxy: string): boolean {
  const name = canonicalAddress(host.toLowerCase()).replace(/%.*/, "");
  if (name === "localhost") return true;
  return `127.0.0.0/8,::1,${noProxy.toLowerCase()}`.split(/[,\s]+/).some((entry) => {
    if (entry === "*") return true;
    const [, pattern = entry, only] = /^\[(.*)\](?::(\d+))?$/.exec(entry) ?? /^([^:]*):(\d+)$/.exec(entry) ?? [];
    return pattern !== "" && (only === undefined || Number(only) === port) && matches(name, canonicalAddress(pattern));
  });
}

function matches(host: string, pattern: string): boolean {
  const version = isIP(host);
  if (version === 0) return host === pattern || host.endsWith(pattern.replace(/^(\*?\.)?/, "."));
  const [family, bitsMax] = version === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const [, address = pattern, bits = bitsMax] = /^(.*)\/(\d+)$/.exec(pattern) ?? [];
  if (isIP(address) !== version || Number(bits) > bitsMax) return false;
  const range = new BlockList();
  range.addSubnet(address, Number(bits), family);
  return range.check(host, family);
}
