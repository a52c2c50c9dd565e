/** Finds the member that would be the source, gets its survey, and adds what can be seen from here. It changes nothing. */

import {
  type ClusterReport,
  chooseSource,
  formatId,
  labelOf,
  type MemberView,
  type RecoveryResponse,
  type RecoverySurvey,
  type ReportedMember,
} from "@etcd-ts/api";
import { ExitCode, ExitError } from "@etcd-ts/cli";
import type { Connected } from "../context.js";
import { type EndpointProbe, httpUrlOf, probeEndpoint, probeHttp } from "../doctor/endpoint-probe.js";
import { askPeerPorts, type PeerPort } from "./peer-ports.js";
import { callRoute } from "./route.js";

export interface Surveyed {
  /** The survey is from the member at this endpoint. That is the source, if there is one. */
  readonly endpoint: string;
  readonly survey: RecoverySurvey;
  /** Signs of life of silent members that are too doubtful for a refusal. */
  readonly warnings?: readonly string[];
  /** The silent members at whose peer URL a TLS server runs. */
  readonly running?: readonly ReportedMember[];
}

/** Clusters have up to nine members, with one or two URLs each. */
const advertisedUrlsMax = 64;

export async function surveyForRecovery(connected: Connected): Promise<Surveyed> {
  const { endpoints } = connected;
  const abandon = new AbortController();
  const arrived: Surveyed[] = [];
  try {
    const first = await firstSurvey(endpoints, connected, { arrived, signal: abandon.signal });
    // The survivors may reach fewer members than this machine does, and they get no view from Go etcd.
    const unseen = first.survey.report.members.filter(({ probe }) => probe.view === undefined);
    const advertised = unseen.flatMap(({ clientUrls }) => clientUrls).slice(0, advertisedUrlsMax);
    const [probes, others, ports] = await Promise.all([
      probesAt(endpoints, connected),
      probesAt(advertised, connected),
      askPeerPorts(first.survey.report, connected),
    ]);
    const given = [...probes, ...arrived.map((each) => ({ ...each, view: ownView(each), report: each.survey.report }))];
    await refuseSeveralClusters(given, first.survey.report, connected);
    const { endpoint, survey } = await atSource(arrived, connected);
    const report = withViews(survey.report, given, others, ports);
    const silent = report.members.filter(({ probe }) => probe.kind !== "responded");
    const warnings = ports.flatMap(({ id, warning }) => (silent.some((each) => each.id === id) && warning) || []);
    const running = silent.filter((member) => ports.some(({ id, isRunning }) => id === member.id && isRunning));
    return { endpoint, survey: { ...survey, report }, warnings, running };
  } finally {
    abandon.abort();
  }
}

/** Each survey is added to `arrived`, also after the first. */
async function firstSurvey(
  endpoints: readonly string[],
  connected: Connected,
  { arrived = [], signal }: { readonly arrived?: Surveyed[]; readonly signal?: AbortSignal },
): Promise<Surveyed> {
  const failures: { readonly endpoint: string; readonly response: RecoveryResponse }[] = [];
  const surveys = endpoints.map(async (endpoint) => {
    const response = await callRoute(endpoint, { action: "survey" }, connected, signal);
    if (response.kind === "survey") return arrived[arrived.push({ endpoint, survey: response }) - 1] as Surveyed;
    failures.push({ endpoint, response });
    throw new Error("no survey");
  });
  return Promise.any(surveys).catch(() => {
    const lines = failures.map(
      ({ endpoint, response }) => `\n  ${endpoint}: ${"reason" in response && response.reason}`,
    );
    throw new ExitError(ExitCode.error, `no survivor has given its view of the cluster:${lines.sort().join("")}`);
  });
}

async function atSource(arrived: readonly Surveyed[], connected: Connected): Promise<Surveyed> {
  const logOf = (each: Surveyed) => ownView(each)?.log ?? { lastTerm: 0, lastIndex: 0 };
  const best = arrived.reduce((one, other) =>
    (logOf(other).lastTerm - logOf(one).lastTerm || logOf(other).lastIndex - logOf(one).lastIndex) > 0 ? other : one,
  );
  const source = chooseSource(best.survey.report);
  if (source === undefined) return best;
  // A member that has caught up with a leader will do, since at most promotions are left.
  if (ownView(best)?.leader !== "0" && logOf(best).lastTerm === source.probe.view?.log?.lastTerm) return best;
  const isSource = ({ survey }: Surveyed): boolean => survey.report.servedBy === source.id;
  const known = arrived.find(isSource);
  if (known !== undefined) return known;
  // The password must not travel in the clear if the operator has chosen TLS.
  const isSecure = (endpoint: string): boolean => httpUrlOf(endpoint, connected)?.protocol === "https:";
  const urls = source.clientUrls.filter((url) => isSecure(url) || !isSecure(best.endpoint));
  const found = await Promise.all(urls.map((url) => firstSurvey([url], connected, {}).catch(() => undefined)));
  const reached = found.find((each) => each !== undefined && isSource(each));
  if (reached !== undefined) return reached;
  const tried = `${labelOf(source)} has the best log, but does not respond at ${urls.join(", ") || "a known URL"}`;
  throw new ExitError(ExitCode.error, `${tried}; add its client URL to --endpoints`);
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
    return { ...member, probe: ports.find(({ id, probe }) => id === member.id && probe)?.probe ?? member.probe };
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
