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
} from "@etcd-ts/api";
import type { Member as ClusterMember } from "@etcd-ts/store";
import type { Network } from "../env.js";
import type { Member } from "../member/member.js";
import { memberViewPath, trackMemberView } from "./member-view.js";
import { probeTimeoutMs, redacted, shared } from "./report.js";

/** What the peer port of a process with `--join` says while it opens its files. */
export const stillStarting = "it is starting";

const sharedMs = 500;
const responseBytesMax = 64 * 1024;

class AbsenceError extends Error {
  readonly code: AbsenceCode;

  constructor(code: AbsenceCode, message: string) {
    super(message);
    this.code = code;
  }
}

class StartingError extends Error {}

/** The report for everyone. The returned function never rejects. Nothing is sent to other members unless it is called. */
export function clusterSurvey(member: Member, network: Network): () => Promise<ClusterReport> {
  const survey = shared(() => member.clock.now(), sharedMs, fullSurvey(member, network));
  return async () => {
    const report = await survey();
    return member.auth.isEnabled ? redacted(report) : report;
  };
}

/** Like `clusterSurvey`, but each call asks the members, and nothing is redacted. */
export function fullSurvey(member: Member, network: Network): () => Promise<ClusterReport> {
  const ownView = trackMemberView(member);
  const probe = async (peer: ClusterMember): Promise<Probe> =>
    peer.id === member.memberId ? { kind: "responded", view: ownView() } : probePeer(network, peer);
  // All views are taken at the same time, so that their indexes can be compared.
  const probeAll = () =>
    Promise.all(
      member.membership.members().map(async (peer) => {
        const { id, name, peerUrls, clientUrls, isLearner } = peer;
        return { id: String(id), name, peerUrls, clientUrls, isLearner, probe: await probe(peer) };
      }),
    );
  return async () => {
    const ids = { clusterId: String(member.clusterId), servedBy: String(member.memberId) };
    return { ...ids, isProxied: false, isRedacted: false, members: await probeAll() };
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
    if (status === 503 && waitsToJoin({ code: headers[absenceHeader] })) {
      throw new AbsenceError("waiting-to-join", waitingToJoin);
    }
    // A proxy in front of a dead member responds with this status too, but in other words.
    if (status === 503 && (headers[absenceHeader] === "identity-in-doubt" || text.startsWith(stillStarting))) {
      throw new StartingError(`HTTP status ${status}`);
    }
    if (status !== 200) throw new Error(`HTTP status ${status}`);
    const view = JSON.parse(text) as MemberView;
    if (view.id !== String(id)) throw new AbsenceError("peer-url-taken", peerUrlTaken);
    return { kind: "responded", view };
  };
  try {
    return await Promise.any(peerUrls.map(probeUrl));
  } catch (error) {
    const errors = (error as AggregateError).errors as unknown[];
    const starting = errors.find((each) => each instanceof StartingError);
    if (starting !== undefined) return { kind: "failed", error: starting.message, hasFiles: true };
    const [first] = errors;
    if (first instanceof AbsenceError) return { kind: "failed", error: first.message, code: first.code };
    return { kind: "failed", error: first instanceof Error ? first.message : String(first) };
  }
}
