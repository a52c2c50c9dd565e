/**
 * The host names under which plain HTTP may reach the member. A page can point its own name to this machine, and the
 * browser then treats it as ours (DNS rebinding). Only the Host header reveals that. A member that serves only this
 * machine therefore accepts only local names, unless others are configured; etcd accepts all. gRPC is not checked,
 * because browsers cannot speak it.
 */

import type { HttpExchange } from "@etcd-ts/grpc";
import type { MemberUrl } from "@etcd-ts/store";
import { isIpAddress } from "../config/member-url.js";
import { isLocalhost, isLocalUrl } from "../config/peer-urls.js";

/** Whether a request may be served. */
export type HostRule = (exchange: Pick<HttpExchange, "headers" | "peer">) => boolean;

export interface HostRuleOptions {
  /** `--host-whitelist`; holding `*` = all. */
  readonly whitelist: readonly string[];
  readonly listenUrls: readonly MemberUrl[];
  readonly advertisedUrls: readonly MemberUrl[];
}

export function hostRule({ whitelist, listenUrls, advertisedUrls }: HostRuleOptions): HostRule {
  if (whitelist.includes("*")) return () => true;
  if (whitelist.length > 0) return ({ headers: { host = "" } }) => whitelist.includes(hostName(host));
  if (!listenUrls.every(isLocalUrl)) return () => true;
  const own = new Set(advertisedUrls.map((url) => canonical(url.host)));
  return ({ headers: { host }, peer }) => {
    // Browsers reach no unix sockets, and always name the host.
    if (host === undefined || !/:\d+$/.test(peer.address)) return true;
    const name = canonical(hostName(host));
    // An IP address cannot be rebound to another machine.
    return isLocalhost(name) || isIpAddress(name) || own.has(name);
  };
}

/** The name without the port and without an IPv6 address' brackets; its case is kept, as the whitelist's is. */
export function hostName(authority: string): string {
  const bracketed = /^\[(.*)\](:\d*)?$/.exec(authority);
  if (bracketed !== null) return bracketed[1] ?? "";
  return /^([^:]*):[^:]*$/.exec(authority)?.[1] ?? authority;
}

/** A trailing dot only says that the name is whole. */
function canonical(name: string): string {
  return name.toLowerCase().replace(/\.$/, "");
}
