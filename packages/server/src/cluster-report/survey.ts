/** Makes the cluster report on a member, by asking every other member at its peer port. */

import {
  type AbsenceCode,
  absenceHeader,
  type ClusterReport,
  type MemberView,
  type Probe,
  peerUrlTaken,
  waitingToJoin,
  waitsToJoin,
} from "@etcd-ts/api/internal";
import type { Member as ClusterMember } from "@etcd-ts/store";
import type { Network } from "../env.js";
import type { Member } from "../member/member.js";
import { memberViewPath, trackMemberView } from "./member-view.js";
import { probeTimeoutMs, redacted, shared } from "./report.js";

const sharedMs = 500;
const responseBytesMax = 64 * 1024;

class AbsenceError extends Error {
  readonly code: AbsenceCode;

  constructor(code: AbsenceCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** The returned function never rejects. Nothing is sent to other members unless it is called. */
export function clusterSurvey(member: Member, network: Network): () => Promise<ClusterReport> {
  const ownView = trackMemberView(member);
  const probe = async (peer: ClusterMember): Promise<Probe> =>
    peer.id === member.memberId ? { kind: "responded", view: ownView() } : probePeer(network, peer);
  // All views are taken at the same time, so that their indexes can be compared.
  const probeAll = shared(
    () => member.clock.now(),
    sharedMs,
    () =>
      Promise.all(
        member.membership.members().map(async (peer) => {
          const { id, name, peerUrls, clientUrls, isLearner } = peer;
          return { id: String(id), name, peerUrls, clientUrls, isLearner, probe: await probe(peer) };
        }),
      ),
  );
  return async () => {
    const ids = { clusterId: String(member.clusterId), servedBy: String(member.memberId) };
    const report = { ...ids, isProxied: false, isRedacted: false, members: await probeAll() };
    return member.auth.isEnabled ? redacted(report) : report;
  };
}

/** All of the peer's URLs are tried at once, and the first response counts. */
export async function probePeer(network: Pick<Network, "post">, { id, name, peerUrls }: ClusterMember): Promise<Probe> {
  if (name === "") return { kind: "unstarted" };
  const probeUrl = async (url: string): Promise<Probe> => {
    const request = { method: "GET", headers: {}, timeoutMs: probeTimeoutMs, responseBytesMax } as const;
    const { status, headers, body } = await network.post({ ...request, url: `${url}${memberViewPath}` });
    // Go etcd and earlier releases do not have the path.
    if (status === 404) return { kind: "responded" };
    const text = new TextDecoder().decode(body);
    // The report is open to everyone, so it leaves out what the process waits for.
    if (status === 503 && waitsToJoin({ code: headers[absenceHeader], error: text })) {
      throw new AbsenceError("waiting-to-join", waitingToJoin);
    }
    if (status !== 200) throw new Error(`HTTP status ${status}`);
    const view = JSON.parse(text) as MemberView;
    if (view.id !== String(id)) throw new AbsenceError("peer-url-taken", peerUrlTaken);
    return { kind: "responded", view };
  };
  try {
    return await Promise.any(peerUrls.map(probeUrl));
  } catch (error) {
    const [first] = (error as AggregateError).errors as unknown[];
    if (first instanceof AbsenceError) return { kind: "failed", error: first.message, code: first.code };
    return { kind: "failed", error: first instanceof Error ? first.message : String(first) };
  }
}
