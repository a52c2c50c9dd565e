/** Where the members' advertised client URLs lead from here. One that does not respond is no fault, since it may be behind NAT. */

import { advertisedUrlsMax, formatId, nameOf, type ReportedMember } from "@etcd-ts/api";
import type { Connected } from "../context.js";
import { httpUrlOf, probeEndpoint } from "./endpoint-probe.js";
import { type CheckResult, result } from "./result.js";
import type { Survey } from "./survey.js";

/** By advertised URL: the ID of the member that has responded there. */
export type Destinations = ReadonlyMap<string, string>;

/** The requests run beside the watch, and should not outlast it. */
const timeoutMsMax = 2000;

/** Asks only the URLs that the survey has not asked. Never rejects. */
export async function followClientUrls(
  { state, given, discovered }: Survey,
  connected: Connected,
): Promise<Destinations> {
  // The certificate that doctor has for a peer port may not suit the client ports.
  if (given.some(({ isPeerPort }) => isPeerPort)) return new Map();
  const originOf = (endpoint: string): string => httpUrlOf(endpoint, connected)?.origin ?? endpoint;
  const timed = { timeoutMs: Math.min(connected.timed.timeoutMs, timeoutMsMax) };
  const urls = [...new Set(state.members.flatMap(({ clientUrls }) => clientUrls))].slice(0, advertisedUrlsMax);
  const entries = await Promise.all(
    urls.map(async (url) => {
      const known = [...given, ...discovered].find(({ endpoint }) => originOf(endpoint) === originOf(url));
      const { view } = known ?? (await probeEndpoint(url, { ...connected, timed }));
      return view === undefined ? [] : [[url, view.id] as const];
    }),
  );
  return new Map(entries.flat());
}

export function checkClientUrls({ state: { members } }: Survey, destinations: Destinations): readonly CheckResult[] {
  const isShared = (url: string): boolean => members.filter(({ clientUrls }) => clientUrls.includes(url)).length > 1;
  return members.flatMap((member) =>
    member.clientUrls.flatMap((url) => {
      const other = members.find((each) => each !== member && each.id === destinations.get(url));
      // Members may advertise the URL of a load balancer beside their own.
      if (other === undefined || (isShared(url) && !member.clientUrls.every(isShared))) return [];
      const name = nameOf(member);
      const message = `${name} advertises the client URL ${url}, but ${nameOf(other)} responds there. Clients and commands that take it from the member list do not reach ${name}.`;
      const text = `Give ${name} (${formatId(member.id)}) an address of its own in --advertise-client-urls, and restart it. If the flag is right, correct the DNS entry or the port forwarding.`;
      return [result("endpoints", "warning", message, { text, commands: [] })];
    }),
  );
}

/** A URL at which etcdctl reaches the member from here; undefined if doctor has found none. */
export function workingUrlOf(
  member: ReportedMember,
  { probes }: Survey,
  destinations: Destinations,
): string | undefined {
  const advertised = member.clientUrls.find((url) => destinations.get(url) === member.id);
  const probe = probes.get(member.id);
  if (advertised !== undefined || probe === undefined || probe.isPeerPort || probe.isProxy) return advertised;
  // A port of --listen-client-http-urls takes no gRPC call.
  return probe.clusterId !== undefined || probe.wantsCredentials || probe.isLeaderless ? probe.endpoint : undefined;
}
