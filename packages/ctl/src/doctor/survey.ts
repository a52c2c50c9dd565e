/** Asks the given endpoints, then the members that they name, and merges the responses into the state of a cluster. */

import { setTimeout as delay } from "node:timers/promises";
import {
  absenceOf,
  advertisedUrlsMax,
  type ClusterMember,
  type ClusterState,
  excludes,
  findingsIn,
  isCutOff,
  isSevere,
  knownPeersIn,
  type MemberView,
  quorumOf,
  type ReportedMember,
  samples,
  viewsIn,
  waitsToJoin,
  withoutFormerLearners,
} from "@etcd-ts/api";
import type { Connected } from "../context.js";
import { directPeerUrl, type EndpointProbe, membersAtPeerPort, probeEndpoint } from "./endpoint-probe.js";
import { withRecoverySurvey } from "./grpc-only.js";
import { withMembersBehind } from "./grpc-proxy.js";

export interface Survey {
  readonly state: ClusterState;
  /** Of `--endpoints`. */
  readonly given: readonly EndpointProbe[];
  /** Of the other URLs in the member list. */
  readonly discovered: readonly EndpointProbe[];
  /** By member id: the probe that reached the member directly. */
  readonly probes: ReadonlyMap<string, EndpointProbe>;
}

/** With the default timeouts, an election is over after this, and a leader without a quorum has stepped down. */
const settleMs = 2500;
/** A new backup history becomes current after 20 seconds. One that still waits after this time is reported. */
const historyWaitMs = 30_000;

/** Waits out the states that end by themselves. `notify` gets a line for the user before a long wait. */
export async function surveyCluster(connected: Connected, notify: (line: string) => void): Promise<Survey> {
  let survey = await surveySettled(connected);
  if (!awaitsHistory(survey.state)) return survey;
  notify("Waiting up to 30 seconds for the cluster's new backup history to become current.\n");
  const endMs = performance.now() + historyWaitMs;
  do {
    await delay(settleMs);
    survey = await surveySettled(connected);
  } while (awaitsHistory(survey.state) && performance.now() < endMs);
  if (awaitsHistory(survey.state) || hasSevereFinding(survey.state)) return survey;
  // Only the next shipment counts as a success, and resets the lag.
  await delay(settleMs);
  return surveySettled(connected);
}

async function surveySettled(connected: Connected): Promise<Survey> {
  const first = await surveyOnce(connected);
  if (!isUnsettled(first.state)) return first;
  await delay(settleMs);
  return surveyOnce(connected);
}

/** A severe finding is reported without delay. */
function awaitsHistory(state: ClusterState): boolean {
  const findings = findingsIn(state);
  return (
    !hasSevereFinding(state) &&
    findings.some((finding) => finding.kind === "backupNotRestored" && finding.obstacle.kind === "waiting")
  );
}

function hasSevereFinding(state: ClusterState): boolean {
  return findingsIn(state).some(({ kind }) => isSevere(kind));
}

function isUnsettled(state: ClusterState): boolean {
  const [worst] = findingsIn(state);
  if (worst?.kind === "noMember" || worst?.kind === "noQuorum") return false;
  const voters = state.members.filter(({ isLearner }) => !isLearner);
  const responding = voters.filter(({ probe }) => probe.kind === "responded");
  // The leader's reason against a preferred member may be from before that member connected.
  const isPassedOver = ({ id }: ReportedMember): boolean =>
    responding.some(({ probe: { view } }) => view?.preference?.reasons[id] !== undefined && !view.preference.isHeld);
  if (responding.some(isPassedOver)) return true;
  return worst?.kind === "noLeader" || worst?.kind === "isolated" || responding.length < quorumOf(voters.length);
}

async function surveyOnce(connected: Connected): Promise<Survey> {
  const probeAll = (endpoints: readonly string[]): Promise<EndpointProbe[]> =>
    Promise.all(
      endpoints.map((endpoint) =>
        probeEndpoint(endpoint, connected)
          .then((probe) => withRecoverySurvey(probe, connected))
          .then((probe) => withMembersBehind(probe, connected))
          .then(withIdentity),
      ),
    );
  const given = await withMemberLists(await probeAll(connected.endpoints), connected);
  // Peer ports log every client that they refuse, so they are asked only if the user has named one.
  const usesPeerPorts = given.some(({ isPeerPort }) => isPeerPort);
  const others = membersIn(listSources(given, []))
    .filter(({ id }) => !given.some(({ view }) => view?.id === id))
    .flatMap(({ clientUrls, peerUrls }) => (usesPeerPorts ? peerUrls : clientUrls))
    .filter((url) => !connected.endpoints.includes(url));
  if (usesPeerPorts) for (const url of others) directPeerUrl(url, connected);
  const discovered = await probeAll([...new Set(others)].slice(0, advertisedUrlsMax));
  const direct = listSources(given, discovered);
  const proxied = given.flatMap(({ behindProxy = [] }) => behindProxy);
  // A proxy gives no member list, so it is the source only if no member responds itself.
  const isProxied = proxied.length > 0 && !direct.some(({ view, members, report }) => view ?? members ?? report);
  const furthest = isProxied ? proxied.filter(({ clusterId }) => clusterId === proxied[0]?.clusterId) : direct;
  const listed = membersIn(furthest);
  const all = [...new Set([...furthest, ...given, ...discovered])];
  const probes = new Map<string, EndpointProbe>();
  for (const { id } of listed) {
    const probe = all.find(({ view }) => view?.id === id);
    if (probe !== undefined) probes.set(id, probe);
  }
  const members = listed.map((member) => ({ ...member, probe: resultFor(member, { all, given }, probes) }));
  members.sort((a, b) => (a.name + a.id < b.name + b.id ? -1 : 1));
  const views = [...viewsIn({ members })].sort((a, b) => b.appliedIndex - a.appliedIndex);
  const [first] = furthest;
  const state: ClusterState = {
    clusterId: furthest.find(({ clusterId }) => clusterId)?.clusterId ?? first?.report?.clusterId ?? "0",
    // Findings call this member isolated when only it has no leader.
    servedBy: views.find(({ leader }) => leader === "0")?.id ?? "0",
    ...{ isProxied, isRedacted: false, members, lastHour: undefined },
    outsiders: outsidersIn(all, members),
    alarms: furthest.find(({ alarms }) => alarms)?.alarms ?? views[0]?.alarms ?? [],
  };
  return { state: withoutFormerLearners(state), given, discovered, probes };
}

/** Without a leader nobody can sign in, and only a member list or a cluster report says which members vote. */
async function withMemberLists(
  probes: readonly EndpointProbe[],
  connected: Connected,
): Promise<readonly EndpointProbe[]> {
  const isLeading = ({ view }: EndpointProbe): boolean => view !== undefined && view.leader === view.id;
  if (probes.some((probe) => probe.members !== undefined || probe.report !== undefined || isLeading(probe)))
    return probes;
  return Promise.all(
    probes.map(async (probe) => {
      const members = probe.view?.leader === "0" ? await membersAtPeerPort(probe, connected) : undefined;
      // An address such as localhost may lead to another member from here.
      return members?.some(({ id }) => id === probe.view?.id) ? withIdentity({ ...probe, members }) : probe;
    }),
  );
}

/** Completes the view with what the same address has said in other responses. */
function withIdentity(probe: EndpointProbe): EndpointProbe {
  const { view, report, members } = probe;
  if (view === undefined) return probe;
  const clusterId = probe.clusterId ?? report?.clusterId ?? view.clusterId;
  return { ...probe, view: { ...view, clusterId, memberIds: members?.map(({ id }) => id) ?? view.memberIds } };
}

/** The probes that may supply the member list, furthest first. A learner that no voter knows has an outdated one. */
function listSources(given: readonly EndpointProbe[], discovered: readonly EndpointProbe[]): readonly EndpointProbe[] {
  const voters = [...given, ...discovered].flatMap((probe) => (isLearnerAt(probe) ? [] : (probe.view ?? [])));
  const isCurrent = (probe: EndpointProbe): boolean => {
    const { view } = probe;
    if (view === undefined || !isLearnerAt(probe) || !isCutOff(view)) return true;
    return voters.length === 0 || voters.some((voter) => !excludes(voter, view));
  };
  const current = given.filter(isCurrent);
  const needsOthers = current.length < given.length && !current.some(({ view }) => view);
  const sources = needsOthers ? discovered.filter(isCurrent) : current;
  return sources.sort((a, b) => (b.view?.appliedIndex ?? -1) - (a.view?.appliedIndex ?? -1));
}

function isLearnerAt({ view, members = [], metrics = "" }: EndpointProbe): boolean {
  const own = members.find(({ id }) => id === view?.id);
  return own?.isLearner ?? samples(metrics, "etcd_server_is_learner").length > 0;
}

/** Each is described as its own member list describes it. */
function outsidersIn(all: readonly EndpointProbe[], members: readonly ReportedMember[]): readonly ReportedMember[] {
  const outsiders = new Map<string, ReportedMember>();
  for (const probe of all) {
    const { view } = probe;
    if (view === undefined || members.some(({ id }) => id === view.id)) continue;
    const own = membersIn([probe]).find(({ id }) => id === view.id);
    if (own !== undefined) outsiders.set(own.id, { ...own, probe: { kind: "responded", view } });
  }
  return [...outsiders.values()];
}

/** Without a token there is no member list, and only the ids are known. */
function membersIn(probes: readonly EndpointProbe[]): readonly ClusterMember[] {
  const list = probes.find(({ members }) => members)?.members;
  if (list !== undefined) return list;
  const reported = probes.find(({ report }) => report)?.report?.members;
  const ids = probes.flatMap(({ view, metrics = "" }) =>
    view ? [view.id, ...view.connected, ...knownPeersIn(metrics)] : [],
  );
  const blank = { name: "", peerUrls: [], clientUrls: [], isLearner: false };
  return (reported ?? [...new Set(ids)].map((id) => ({ id, ...blank }))).map((member) => {
    const { id, name, peerUrls, clientUrls } = member;
    const own = probes.find(({ view }) => view?.id === id);
    const isLearner = member.isLearner || (own !== undefined && isLearnerAt(own));
    const isOwnUrl = own !== undefined && own.isProxy !== true && clientUrls.length === 0;
    return { id, name, peerUrls, isLearner, clientUrls: isOwnUrl ? [own.endpoint] : clientUrls };
  });
}

/** An endpoint may be given without its scheme. */
export function isSameAddress(url: string, endpoint: string): boolean {
  return url === endpoint || url.endsWith(`://${endpoint}`);
}

function resultFor(
  member: ClusterMember,
  { all, given }: Readonly<Record<"all" | "given", readonly EndpointProbe[]>>,
  probes: ReadonlyMap<string, EndpointProbe>,
): ReportedMember["probe"] {
  // A peer's report also covers members that cannot be reached from here, or that serve no clients yet.
  const relayed = all.flatMap(({ report }) => report?.members.find(({ id }) => id === member.id)?.probe ?? []);
  const relayedView = relayed.find(({ view }) => view)?.view;
  const own = probes.get(member.id);
  if (own?.view !== undefined) {
    const { repair, autoMembership, backup, preference } = relayedView ?? own.view;
    const { lastLeader, lastLeaderTerm } = own.view.leader === "0" ? (relayedView ?? own.view) : own.view;
    const connected = own.lacksConnections ? (relayedView?.connected ?? [...probes.keys()]) : own.view.connected;
    const view: MemberView = {
      ...relayedView,
      ...own.view,
      repair,
      autoMembership,
      backup,
      preference,
      lastLeader,
      lastLeaderTerm,
      connected,
      // Only what the watch sees counts.
      progress: undefined,
    };
    return { kind: "responded", view };
  }
  if (relayedView !== undefined) return { kind: "responded", view: relayedView };
  const urls = [...member.clientUrls, ...member.peerUrls];
  const tried = all.filter(({ endpoint }) => urls.includes(endpoint));
  const failures = relayed.filter((probe) => probe.kind === "failed");
  const waiting = [...tried, ...failures].find(waitsToJoin);
  if (waiting !== undefined) return { kind: "failed", error: waiting.error ?? "", code: waiting.code };
  // A Go member gives no view at its peer port.
  if (tried.some(({ isPeerPort, view }) => isPeerPort && !view)) return { kind: "responded" };
  // It responds to its peers, so its advertised URL may only be out of doctor's reach. Without a leader, it may not serve yet.
  const hasLeader = all.some(({ view }) => view !== undefined && view.leader !== "0");
  const isGiven = given.some(({ endpoint }) => urls.some((url) => isSameAddress(url, endpoint)));
  if (hasLeader && !isGiven && relayed.some(({ kind }) => kind === "responded")) return { kind: "responded" };
  const isUnstarted = member.name === "" && member.peerUrls.length > 0;
  if (isUnstarted || relayed.some(({ kind }) => kind === "unstarted")) return { kind: "unstarted" };
  // A member that has had no quorum since its start responds only to its peers.
  const taken = failures.find((probe) => absenceOf(probe) === "peer-url-taken");
  if (taken !== undefined) return taken;
  if (tried[0] !== undefined)
    return { kind: "failed", error: tried[0].error ?? "another member responds at this address" };
  return failures[0] ?? { kind: "skipped" };
}
