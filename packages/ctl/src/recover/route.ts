/** Requests to a member's route for recoveries. */

import { type RecoveryRequest, type RecoveryResponse, recoveryHeader, recoveryPath } from "@etcd-ts/api";
import { textOf } from "@etcd-ts/cli";
import { ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { httpUrlOf } from "../doctor/endpoint-probe.js";
import { getResponse } from "../member-http.js";
import { goAlertText } from "../unreachable.js";

/** A member waits for its peers and its backup store, and one that has just started does not respond for ten seconds. */
const memberMs = 15_000;
const noRoute =
  "it has no such route: it is a peer URL and not a client URL, or it is a proxy, Go etcd, or a release before 1.5";

/** Never rejects. Without a response of the route, the result is `unavailable`. */
export async function callRoute(
  endpoint: string,
  request: RecoveryRequest,
  connected: Connected,
  signal?: AbortSignal,
): Promise<RecoveryResponse> {
  const base = httpUrlOf(endpoint, connected);
  if (base === undefined) return unavailable("a recovery needs the URL of a TCP port");
  const { login, tls, timed } = connected;
  const basic = login && Buffer.from(`${encodeURIComponent(login.username)}:${login.password}`).toString("base64");
  const headers = { [recoveryHeader]: "1", connection: "close", ...(basic && { authorization: `Basic ${basic}` }) };
  const options = {
    tls,
    timeoutMs: timed.timeoutMs + memberMs,
    signal,
    post: { headers, body: JSON.stringify(request) },
  };
  try {
    const response = await getResponse(new ZonedUrl(recoveryPath, base), options);
    const parsed = response.headers["content-type"] === "application/json" ? JSON.parse(response.text) : undefined;
    if (typeof parsed?.kind === "string") return parsed as RecoveryResponse;
    return unavailable(response.status === 404 ? noRoute : `HTTP status ${response.status}`);
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    const text = textOf(error).trim() || code;
    return unavailable(code === "ABORT_ERR" ? "it does not respond" : (goAlertText(text) ?? text));
  }
}

function unavailable(reason: string): RecoveryResponse {
  return { kind: "failed", code: "unavailable", reason };
}
