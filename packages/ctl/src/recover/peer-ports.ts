/**
 * Asks the peer URLs of the members that are silent for the survivors, since a majority that is only cut off may respond
 * nowhere else. The requests carry no password.
 */

import {
  absenceHeader,
  advertisedUrlsMax,
  type ClusterReport,
  type MemberView,
  type Probe,
  type ReportedMember,
  waitsToJoin,
} from "@etcd-ts/api";
import { textOf } from "@etcd-ts/cli";
import { ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { directPeerUrl, unreachableCodes } from "../doctor/endpoint-probe.js";
import { getResponse, type HttpResponse } from "../member-http.js";
import { goAlertText } from "../unreachable.js";

/** What was found at one peer URL of a silent member. */
export type PeerPort = { readonly member: ReportedMember; readonly url: string } & Finding;

type Finding =
  /** Nothing accepts a connection, or a process says that it has no data or is another member. */
  | { readonly kind: "absent" }
  /** The member has responded, with data of this cluster. */
  | { readonly kind: "member"; readonly probe: Probe }
  /** Something has responded that may or may not be the member. */
  | { readonly kind: "doubtful"; readonly reason: string };

const absent: Finding = { kind: "absent" };

/** Never rejects. */
export function askPeerPorts(report: ClusterReport, connected: Connected): Promise<readonly PeerPort[]> {
  // A member that has told a survivor that it is empty is not silent, although its port may refuse the operator.
  const silent = report.members.filter(({ probe }) => probe.kind === "failed" && !waitsToJoin(probe));
  const targets = silent.flatMap((member) => member.peerUrls.map((url) => ({ member, url })));
  // Peers often have an authority of their own. A forged response can only stop a recovery.
  const options = { tls: { ...connected.tls, insecureSkipVerify: true }, ...connected.timed };
  return Promise.all(
    targets.slice(0, advertisedUrlsMax).map(async ({ member, url }): Promise<PeerPort> => {
      const base = directPeerUrl(url, connected);
      let isAccepted = false;
      const onAccepted = (): void => {
        isAccepted = true;
      };
      const get = (path: string): Promise<HttpResponse> =>
        getResponse(new ZonedUrl(path, base), { ...options, onAccepted });
      const failed = (error: NodeJS.ErrnoException): Finding => findingIn(error, { isAccepted });
      const finding = base === undefined ? absent : await identify(member, report, get).catch(failed);
      return { member, url, ...finding };
    }),
  );
}

async function identify(
  { id }: ReportedMember,
  { clusterId, members }: ClusterReport,
  get: (path: string) => Promise<HttpResponse>,
): Promise<Finding> {
  const { status, headers, text } = await get("/members/view");
  if (status === 503 && waitsToJoin({ code: headers[absenceHeader]?.toString() })) return absent;
  if (status !== 200 && status !== 404) return doubtful(`HTTP status ${status}`);
  const view = status === 200 ? (JSON.parse(text) as MemberView) : undefined;
  const list = view?.clusterId === undefined ? await get("/members") : undefined;
  const isOfCluster =
    view?.clusterId === clusterId || list?.headers["x-etcd-cluster-id"] === BigInt(clusterId).toString(16);
  if (!isOfCluster) return doubtful("it does not name this cluster");
  if (view !== undefined && view.id !== id) return absent;
  // A member that starts again without its data has the same ids. It has neither a later term nor client URLs.
  const hasData = view === undefined ? list?.text.includes('"clientURLs":["') : view.term > 1;
  if (!hasData) return doubtful("it seems to have no data");
  // Go etcd does not say which member it is, and a proxy may lead to a survivor.
  const mayBeSurvivor = members.some(({ probe }) => probe.kind === "responded" && probe.view === undefined);
  if (view === undefined && mayBeSurvivor) return doubtful("it is some member of this cluster");
  return { kind: "member", probe: { kind: "responded", view } };
}

function findingIn(error: NodeJS.ErrnoException, { isAccepted }: { readonly isAccepted: boolean }): Finding {
  // The kernel accepts connections for a process that is frozen, and that process may go on at any time.
  if (error.code === "ABORT_ERR" && isAccepted) return doubtful("it accepts a connection, and then stays silent");
  if (error.syscall === "connect" || unreachableCodes.includes(error.code ?? "")) return absent;
  if (error instanceof SyntaxError || error instanceof TypeError)
    return doubtful("its response is not that of a member");
  const text = textOf(error).trim();
  return doubtful(goAlertText(text) ?? text);
}

function doubtful(reason: string): Finding {
  return { kind: "doubtful", reason };
}
