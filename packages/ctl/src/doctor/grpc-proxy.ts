/**
 * Looks at the members behind a gRPC proxy, ours or Go's. It hides their names and URLs, but it hands calls to them in
 * turn, and serves the metrics of one.
 */

import { formatId, samples } from "@etcd-ts/api";
import { ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { getText } from "../member-http.js";
import { type EndpointProbe, httpUrlOf, viewOfStatus } from "./endpoint-probe.js";

/** Enough to reach each of nine members, although the calls of other clients take their turns too. */
export const callsThroughProxy = 27;

/** Returns any other probe as it is. Never rejects. */
export async function withMembersBehind(probe: EndpointProbe, connected: Connected): Promise<EndpointProbe> {
  if (probe.isProxy !== true || probe.wantsCredentials === true) return probe;
  const { endpoint } = probe;
  const { clientOf, tls, timed } = connected;
  const base = httpUrlOf(endpoint, connected);
  const ask = () => clientOf(endpoint).maintenance.status(timed);
  const [metrics = "", settled] = await Promise.all([
    base && getText(new ZonedUrl("/metrics", base), { tls, ...timed }).catch(() => undefined),
    Promise.allSettled(Array.from({ length: callsThroughProxy }, ask)),
  ]);
  const statuses = settled.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
  const measuredId = samples(metrics, "etcd_server_id")[0]?.("server_id");
  const peers = samples(metrics, "etcd_network_active_peers").map((label) => `${BigInt(`0x${label("Remote")}`)}`);
  const behindProxy = [...new Map(statuses.map((status) => [status.header.memberId, status])).values()].map(
    (status): EndpointProbe => {
      const view = viewOfStatus(status);
      const common = { endpoint, isProxy: true, alarms: view.alarms, clusterId: String(status.header.clusterId) };
      return formatId(view.id) === measuredId
        ? { ...common, view: { ...view, connected: peers }, metrics }
        : { ...common, view, lacksConnections: true };
    },
  );
  return behindProxy.length === 0 ? probe : { ...probe, behindProxy, error: undefined };
}
