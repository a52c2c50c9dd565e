/**
 * Asks the peer URLs of the members that are silent for the survivors, since a majority that is only cut off may respond
 * nowhere else. The requests carry no password.
 */

import {
  absenceHeader,
  type ClusterReport,
  labelOf,
  type MemberView,
  type Probe,
  type ReportedMember,
  waitsToJoin,
} from "@etcd-ts/api";
import { textOf } from "@etcd-ts/cli";
import { ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { httpUrlOf, unreachableCodes } from "../doctor/endpoint-probe.js";
import { advertisedUrlsMax } from "../doctor/survey.js";
import { getResponse, type HttpResponse } from "../member-http.js";
import { goAlertText } from "../unreachable.js";

/** A URL at which nothing responds, or a process that says that it has no data, gives neither `probe` nor `warning`. */
export interface PeerPort {
  readonly id: string;
  /** The member has responded, with data of this cluster. */
  readonly probe?: Probe;
  /** Something has responded that may or may not be the member. */
  readonly warning?: string;
  /** A TLS server has refused the operator's certificate, as a running member would. */
  readonly isRunning?: boolean;
}

/** How `goAlertText` begins. */
const tlsAlert = "remote error: tls:";

/** Never rejects. */
export function askPeerPorts(report: ClusterReport, connected: Connected): Promise<readonly PeerPort[]> {
  // A member that has told a survivor that it is empty is not silent, although its port may refuse the operator.
  const silent = report.members.filter(({ probe }) => probe.kind === "failed" && !waitsToJoin(probe));
  const targets = silent.flatMap((member) => member.peerUrls.map((url) => ({ member, url })));
  // Peers often have an authority of their own. A forged response can only stop a recovery.
  const options = { tls: { ...connected.tls, insecureSkipVerify: true }, ...connected.timed };
  return Promise.all(
    targets.slice(0, advertisedUrlsMax).map(async ({ member, url }): Promise<PeerPort> => {
      const base = httpUrlOf(url, connected);
      const get = (path: string): Promise<HttpResponse> => getResponse(new ZonedUrl(path, base), options);
      const found = base && (await identify(member, report, get).catch(doubtIn));
      if (typeof found !== "string") return { id: member.id, ...(found && { probe: found }) };
      const warning = `${labelOf(member)} may still run, because something responds at its peer URL ${url} (${found}). Check on that machine that the member is stopped.`;
      return { id: member.id, warning, isRunning: found.startsWith(tlsAlert) };
    }),
  );
}

/** A string says why the response proves nothing. */
async function identify(
  { id }: ReportedMember,
  { clusterId, members }: ClusterReport,
  get: (path: string) => Promise<HttpResponse>,
): Promise<Probe | string | undefined> {
  const { status, headers, text } = await get("/members/view");
  if (status === 503 && waitsToJoin({ code: headers[absenceHeader]?.toString(), error: text })) return undefined;
  if (status !== 200 && status !== 404) return `HTTP status ${status}`;
  const view = status === 200 ? (JSON.parse(text) as MemberView) : undefined;
  const list = view?.clusterId === undefined ? await get("/members") : undefined;
  const isOfCluster =
    view?.clusterId === clusterId || list?.headers["x-etcd-cluster-id"] === BigInt(clusterId).toString(16);
  if (!isOfCluster) return "it does not name this cluster";
  if (view !== undefined && view.id !== id) return "it is another member";
  // A member that starts again without its data has the same ids. It has neither a later term nor client URLs.
  if (!(view === undefined ? list?.text.includes('"clientURLs":["') : view.term > 1)) return "it seems to have no data";
  // Go etcd does not say which member it is, and a proxy may lead to a survivor.
  const mayBeSurvivor = members.some(({ probe }) => probe.kind === "responded" && probe.view === undefined);
  return view === undefined && mayBeSurvivor ? "it is some member of this cluster" : { kind: "responded", view };
}

function doubtIn(error: NodeJS.ErrnoException): string | undefined {
  if (error.syscall === "connect" || unreachableCodes.includes(error.code ?? "")) return undefined;
  if (error instanceof SyntaxError || error instanceof TypeError) return "its response is not that of a member";
  const text = textOf(error).trim();
  return goAlertText(text) ?? text;
}
