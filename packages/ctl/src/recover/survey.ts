/** Finds the member that would be the source, gets its survey, and adds what can be seen from here. It changes nothing. */

import {
  advertisedUrlsMax,
  type ClusterReport,
  chooseSource,
  formatId,
  labelOf,
  type MemberView,
  type RecoverySurvey,
  type ReportedMember,
} from "@etcd-ts/api";
import { ExitCode, ExitError } from "@etcd-ts/cli";
import type { Connected } from "../context.js";
import { type EndpointProbe, httpUrlOf, probeEndpoint, probeHttp } from "../doctor/endpoint-probe.js";
import { askPeerPorts, type PeerPort } from "./peer-ports.js";
import { callRoute } from "./route.js";

/** A survey, and the endpoint of the member that has made it. */
export interface Surveyed {
  readonly endpoint: string;
  readonly survey: RecoverySurvey;
}

/** The survey is that of the source, if there is one. */
export interface SurveyedCluster extends Surveyed {
  /** What was found at the peer URLs of the members that are still silent. */
  readonly peerPorts: readonly PeerPort[];
}

interface Failure {
  readonly endpoint: string;
  readonly reason: string;
}

export async function surveyForRecovery(connected: Connected): Promise<SurveyedCluster> {
  const abandon = new AbortController();
  const requests = connected.endpoints.map((endpoint) => requestSurvey(endpoint, connected, abandon.signal));
  try {
    const { report: firstReport } = (await firstSurvey(requests)).survey;
    // The survivors may reach fewer members than this machine does, and they get no view from Go etcd.
    const unseen = firstReport.members.filter(({ probe }) => probe.view === undefined);
    const advertised = unseen.flatMap(({ clientUrls }) => clientUrls).slice(0, advertisedUrlsMax);
    const [probes, others, ports] = await Promise.all([
      probesAt(connected.endpoints, connected),
      probesAt(advertised, connected),
      askPeerPorts(firstReport, connected),
    ]);
    // The endpoint of a lost member would hold the command up, so only the surveys that have arrived by now count.
    const surveys = (await resolvedSoFar(requests)).filter(isSurveyed);
    const given = [...probes, ...surveys.map(asProbe)];
    await refuseSeveralClusters(given, firstReport, connected);
    const { endpoint, survey } = await surveyOfSource(surveys, connected);
    const report = withViews(survey.report, given, others, ports);
    const silentIds = report.members.filter(({ probe }) => probe.kind !== "responded").map(({ id }) => id);
    const peerPorts = ports.filter(({ member }) => silentIds.includes(member.id));
    return { endpoint, survey: { ...survey, report }, peerPorts };
  } finally {
    abandon.abort();
  }
}

/** Never rejects. */
async function requestSurvey(
  endpoint: string,
  connected: Connected,
  signal?: AbortSignal,
): Promise<Surveyed | Failure> {
  const response = await callRoute(endpoint, { action: "survey" }, connected, signal);
  if (response.kind === "survey") return { endpoint, survey: response };
  return { endpoint, reason: "reason" in response ? response.reason : "its response is no survey" };
}

function isSurveyed(result: Surveyed | Failure): result is Surveyed {
  return "survey" in result;
}

/** Resolves as soon as one request has brought a survey. */
async function firstSurvey(requests: readonly Promise<Surveyed | Failure>[]): Promise<Surveyed> {
  const surveys = requests.map((request) => request.then((each) => (isSurveyed(each) ? each : Promise.reject(each))));
  return Promise.any(surveys).catch(({ errors }: AggregateError) => {
    const lines = errors.map(({ endpoint, reason }: Failure) => `\n  ${endpoint}: ${reason}`);
    throw new ExitError(ExitCode.error, `no survivor has given its view of the cluster:${lines.sort().join("")}`);
  });
}

/** The values of the promises that have resolved already. It does not wait for the others. */
async function resolvedSoFar<Value>(promises: readonly Promise<Value>[]): Promise<readonly Value[]> {
  const values = await Promise.all(promises.map((promise) => Promise.race([promise, undefined])));
  return values.filter((value) => value !== undefined);
}

/** The source may be a member that is not among the endpoints. */
async function surveyOfSource(surveys: readonly Surveyed[], connected: Connected): Promise<Surveyed> {
  const logOf = (each: Surveyed) => ownView(each)?.log ?? { lastTerm: 0, lastIndex: 0 };
  const best = surveys.reduce((one, other) =>
    (logOf(other).lastTerm - logOf(one).lastTerm || logOf(other).lastIndex - logOf(one).lastIndex) > 0 ? other : one,
  );
  const source = chooseSource(best.survey.report);
  if (source === undefined) return best;
  // A member that has caught up with a leader will do, since at most promotions are left.
  if (ownView(best)?.leader !== "0" && logOf(best).lastTerm === source.probe.view?.log?.lastTerm) return best;
  const isSource = ({ survey }: Surveyed): boolean => survey.report.servedBy === source.id;
  const known = surveys.find(isSource);
  if (known !== undefined) return known;
  // The password must not travel in the clear if the operator has chosen TLS.
  const isSecure = (endpoint: string): boolean => httpUrlOf(endpoint, connected)?.protocol === "https:";
  const urls = source.clientUrls.filter((url) => isSecure(url) || !isSecure(best.endpoint));
  const found = await Promise.all(urls.map((url) => requestSurvey(url, connected)));
  const reached = found.filter(isSurveyed).find(isSource);
  if (reached !== undefined) return reached;
  const tried = `${labelOf(source)} has the best log, but does not respond at ${urls.join(", ") || "a known URL"}`;
  throw new ExitError(ExitCode.error, `${tried}; add its client URL to --endpoints`);
}

function asProbe(surveyed: Surveyed): EndpointProbe {
  return { endpoint: surveyed.endpoint, view: ownView(surveyed), report: surveyed.survey.report };
}

function ownView({ survey: { report } }: Surveyed): MemberView | undefined {
  return report.members.find(({ id }) => id === report.servedBy)?.probe.view;
}

function probesAt(endpoints: readonly string[], connected: Connected): Promise<readonly EndpointProbe[]> {
  return Promise.all(
    endpoints.map(async (endpoint) => ({ endpoint, ...(await probeHttp(endpoint, connected).catch(() => ({}))) })),
  );
}

async function refuseSeveralClusters(
  given: readonly EndpointProbe[],
  { members }: ClusterReport,
  connected: Connected,
): Promise<void> {
  const clusters = new Map<string, Set<string>>();
  for (const { endpoint, view, report } of given) {
    let clusterId = report?.clusterId ?? view?.clusterId;
    // Go etcd gives its cluster's id only over gRPC.
    if (view !== undefined && !members.some(({ id }) => id === view.id)) {
      clusterId ??= (await probeEndpoint(endpoint, connected)).clusterId;
    }
    if (clusterId !== undefined) clusters.set(clusterId, (clusters.get(clusterId) ?? new Set<string>()).add(endpoint));
  }
  if (clusters.size < 2) return;
  const lines = [...clusters].map(([id, urls]) => `\n  cluster ${formatId(id)}: ${[...urls].join(", ")}`).sort();
  const found = `the endpoints belong to ${clusters.size === 2 ? "two" : clusters.size} clusters`;
  throw new ExitError(ExitCode.error, `${found}; give only those of the one to recover:${lines.join("")}`);
}

/** An advertised URL such as `localhost` may lead to an unrelated member from here, so only `given` can show an outsider. */
function withViews(
  report: ClusterReport,
  given: readonly EndpointProbe[],
  others: readonly EndpointProbe[],
  ports: readonly PeerPort[],
): ClusterReport {
  const members = report.members.map((member): ReportedMember => {
    const view = member.probe.view ?? [...given, ...others].find(({ view }) => view?.id === member.id)?.view;
    if (view !== undefined) return { ...member, probe: { kind: "responded", view } };
    const port = ports.find((each) => each.member.id === member.id && each.kind === "member");
    return port?.kind === "member" ? { ...member, probe: port.probe } : member;
  });
  const outsiders = [...new Map(given.map((each) => [each.view?.id, each])).values()].flatMap(
    ({ endpoint, view }): ReportedMember[] => {
      if (view === undefined || members.some(({ id }) => id === view.id)) return [];
      return [
        {
          id: view.id,
          name: endpoint,
          peerUrls: [],
          clientUrls: [],
          isLearner: false,
          probe: { kind: "responded", view },
        },
      ];
    },
  );
  return { ...report, members, outsiders };
}
