/**
 * Asks the route of `etcdctl recover` where nothing else tells enough. A port that serves only gRPC gives neither metrics
 * nor the cluster report. Without a leader, only the route shows whether the credentials suffice for a recovery, and a
 * member that has had none since its start gives the members' names nowhere else.
 */

import type { Connected } from "../context.js";
import { callRoute } from "../recover/route.js";
import { type EndpointProbe, mayNeedTls } from "./endpoint-probe.js";

/** Adds what that route says. Never rejects. */
export async function withRecoverySurvey(probe: EndpointProbe, connected: Connected): Promise<EndpointProbe> {
  const { endpoint, view, lacksConnections } = probe;
  const isRedacted = view?.leader === "0" && probe.report?.isRedacted === true;
  if (!isRedacted && (lacksConnections !== true || (view === undefined && !mayNeedTls(probe)))) return probe;
  const ask = (login: Connected["login"]) => callRoute(endpoint, { action: "survey" }, { ...connected, login });
  // The port may be one for TLS, so the password is sent only once the route has asked for it.
  let response = await ask(undefined);
  const isDenied = (): boolean => response.kind === "failed" && response.code === "denied";
  const route = isDenied() && connected.login && connected.endpoints.includes(endpoint) ? "login" : "anonymous";
  if (route === "login") response = await ask(connected.login);
  if (isDenied()) {
    // While it has a leader, its status is enough.
    if (view !== undefined && view.leader !== "0") return probe;
    const error = view === undefined ? "it serves only gRPC, and needs credentials" : undefined;
    return { ...probe, error, wantsCredentials: true, deniesRecovery: true };
  }
  if (response.kind !== "survey") return probe;
  const { report } = response;
  if (isRedacted) return { ...probe, report };
  const own = report.members.find(({ id }) => id === report.servedBy)?.probe.view;
  return own === undefined ? probe : { ...probe, view: own, report, route, lacksConnections: false, error: undefined };
}
