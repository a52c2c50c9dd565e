/** A port that serves only gRPC gives neither metrics nor the cluster report, but it has the route of `etcdctl recover`. */

import type { Connected } from "../context.js";
import { callRoute } from "../recover/route.js";
import { type EndpointProbe, mayNeedTls } from "./endpoint-probe.js";

/** Adds what that route says. Never rejects. */
export async function withRecoverySurvey(probe: EndpointProbe, connected: Connected): Promise<EndpointProbe> {
  const { endpoint, view, lacksConnections } = probe;
  if (lacksConnections !== true || (view === undefined && !mayNeedTls(probe))) return probe;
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
  const own = report.members.find(({ id }) => id === report.servedBy)?.probe.view;
  return own === undefined ? probe : { ...probe, view: own, report, route, lacksConnections: false, error: undefined };
}
