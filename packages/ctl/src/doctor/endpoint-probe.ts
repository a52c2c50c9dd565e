/**
 * Collects what one address says about its member. Nothing here needs a quorum, and only the member list and the status
 * need a token. The address may be a client port, one that serves gRPC only, or a peer port.
 */

import {
  type AbsenceCode,
  type Alarm,
  absenceHeader,
  absenceOf,
  alarmsIn,
  type ClusterMember,
  type ClusterReport,
  type CommandLine,
  formatId,
  type MemberView,
  samples,
  viewIn,
} from "@etcd-ts/api";
import type { StatusResponse } from "@etcd-ts/api/etcdserverpb";
import { formatDuration, textOf } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import { neverProxy, ZonedUrl } from "@etcd-ts/grpc";
import type { Connected } from "../context.js";
import { messageOf } from "../error-text.js";
import { getResponse, getText } from "../member-http.js";
import { goAlertText } from "../unreachable.js";
import { closesAtOnce } from "./closed-connections.js";

/** Every part is absent when the address did not give it. */
export interface EndpointProbe {
  readonly endpoint: string;
  readonly error?: string | undefined;
  /** Why the process at a peer port is no member. `error` has its own words for that. */
  readonly code?: AbsenceCode | undefined;
  readonly isPeerPort?: boolean;
  /** The member has had no quorum since its start, and refuses gRPC. */
  readonly isLeaderless?: boolean;
  /** Several members respond here, as behind a gateway, so only what holds for the whole cluster is kept. */
  readonly isShared?: boolean;
  /** It is a gRPC proxy, which lists itself in place of the members. */
  readonly isProxy?: boolean;
  /** What single members have said through that proxy. */
  readonly behindProxy?: readonly EndpointProbe[];
  /** It accepts connections, and closes them before a request is sent. */
  readonly closesConnections?: boolean;
  readonly view?: MemberView | undefined;
  /** The view comes from the status, which does not list the member's connections. */
  readonly lacksConnections?: boolean;
  readonly metrics?: string | undefined;
  readonly arguments?: readonly string[] | undefined;
  /** What an etcd-ts member has learned from its peers. */
  readonly report?: ClusterReport | undefined;
  /** The report comes from the route of `etcdctl recover`, which was asked with or without the password. */
  readonly route?: "anonymous" | "login";
  readonly clusterId?: string | undefined;
  readonly members?: readonly ClusterMember[] | undefined;
  /** A Go member's metrics lack the alarms that were raised before it started; its status has them all. */
  readonly alarms?: readonly Alarm[] | undefined;
  /** It refused a request for lack of valid credentials. */
  readonly wantsCredentials?: boolean;
  /** It has the route of `etcdctl recover`, which has refused these credentials. */
  readonly deniesRecovery?: boolean;
}

type Parts = Omit<EndpointProbe, "endpoint">;

/** After these, gRPC would only wait for its own time limit. */
export const unreachableCodes: readonly string[] = [
  "ECONNREFUSED",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ENOTFOUND",
  "EAI_AGAIN",
  "ABORT_ERR",
];

const reasonLengthMax = 1000;

const noResponse = "no response within";
const badRequest = "HTTP status 400";
const resetCodes = ["ECONNRESET", "EPIPE"];

/** Whether the probe ended at `--command-timeout`, over HTTP or over gRPC. */
export function hasTimedOut({ error = "" }: EndpointProbe): boolean {
  return error.startsWith(noResponse) || error === "context deadline exceeded";
}

/** A TLS port that gets plain HTTP closes the connection, sends an alert, or responds with status 400. */
export function mayNeedTls({ error = "" }: EndpointProbe): boolean {
  return error === badRequest || /socket hang up|ECONNRESET|Parse Error/.test(error);
}

/** Never rejects. */
export async function probeEndpoint(endpoint: string, connected: Connected): Promise<EndpointProbe> {
  let { http, code } = await tryHttp(endpoint, connected);
  const url = httpUrlOf(endpoint, connected);
  let calling: Promise<Parts> | undefined;
  if (url !== undefined && resetCodes.includes(code)) {
    // One reset shows nothing: a member that stops resets connections too, and so does a port that serves only gRPC.
    calling = probeGrpc(endpoint, connected);
    const closing = closesAtOnce(url, connected.timed.timeoutMs);
    const closes = await Promise.race([closing, calling.then(({ view }) => view === undefined && closing)]);
    ({ http, code } = await tryHttp(endpoint, connected));
    if (closes && resetCodes.includes(code)) {
      return { endpoint, closesConnections: true, error: "it closes new connections at once" };
    }
  }
  if (unreachableCodes.includes(code) || http.isPeerPort === true || http.isLeaderless === true)
    return { endpoint, ...http };
  const grpc = await (calling ?? probeGrpc(endpoint, connected));
  if (grpc.isProxy === true) return { endpoint, ...grpc };
  if (http.isShared === true) return { endpoint, ...grpc, ...http, view: undefined, error: undefined };
  if (http.view !== undefined) return { endpoint, ...grpc, ...http, error: undefined };
  return { endpoint, ...grpc, lacksConnections: true, error: grpc.view ? undefined : (http.error ?? grpc.error) };
}

/** `code` is that of the error, or empty. */
async function tryHttp(endpoint: string, connected: Connected): Promise<{ http: Parts; code: string }> {
  try {
    return { http: await probeHttp(endpoint, connected), code: "" };
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    const timeout = `${noResponse} ${formatDuration(connected.timed.timeoutMs)}`;
    const text = textOf(error).trim() || code;
    return { http: { error: code === "ABORT_ERR" ? timeout : (goAlertText(text) ?? text) }, code };
  }
}

/** Undefined for a Unix socket, and for text that is no address. */
export function httpUrlOf(endpoint: string, { tls }: Pick<Connected, "tls">): URL | undefined {
  if (/^unixs?:/.test(endpoint)) return undefined;
  const withScheme = /^https?:\/\//.test(endpoint) ? endpoint : `${tls === undefined ? "http" : "https"}://${endpoint}`;
  const text = withScheme.replace("://:", "://127.0.0.1:");
  return ZonedUrl.canParse(text) ? new ZonedUrl(text) : undefined;
}

/**
 * As `httpUrlOf`, for a peer URL that a member has named. From now on it is reached without `HTTPS_PROXY`, unless the user has
 * given it as an endpoint.
 */
export function directPeerUrl(peerUrl: string, connected: Connected): URL | undefined {
  const url = httpUrlOf(peerUrl, connected);
  const isGiven = connected.endpoints.some((endpoint) => httpUrlOf(endpoint, connected)?.host === url?.host);
  if (url !== undefined && !isGiven) neverProxy(url);
  return url;
}

/** The part of the probe that needs no credentials. It rejects if the address does not respond. */
export async function probeHttp(endpoint: string, connected: Connected): Promise<Parts> {
  const base = httpUrlOf(endpoint, connected);
  if (base === undefined) return {};
  const options = { tls: connected.tls, ...connected.timed };
  const get = (path: string): Promise<string | undefined> => getText(new ZonedUrl(path, base), options);
  const getJson = <T>(path: string): Promise<T | undefined> =>
    get(path)
      .then((text) => JSON.parse(text ?? "") as T)
      .catch(() => undefined);
  const variables = await get("/debug/vars");
  if (variables === undefined) {
    const { status, headers, text: members } = await getResponse(new ZonedUrl("/members", base), options);
    if (status === 400) return { error: badRequest };
    const code = status === 503 ? headers[absenceHeader]?.toString() : undefined;
    if (code !== undefined)
      return { isPeerPort: true, code: absenceOf({ code }), error: members.slice(0, reasonLengthMax).trim() };
    // The client port of a member that has had no quorum since its start gives only the report.
    const report = status === 503 ? await getJson<ClusterReport>("/console/cluster.json") : undefined;
    const own = report?.members?.find(({ id }) => id === report.servedBy)?.probe.view;
    const wantsCredentials = report?.isRedacted === true && (options.tls?.cert ?? options.tls?.certFile) === undefined;
    if (own !== undefined) return { view: own, report, wantsCredentials, isLeaderless: true };
    // A member that has started without its damaged database gives its view, but no list.
    const view = status === 200 || status === 503 ? await getJson<MemberView>("/members/view") : undefined;
    if (status === 200) return { isPeerPort: true, members: peerListIn(members), view };
    return view?.isQuarantined === true ? { isPeerPort: true, view } : {};
  }
  const [metrics, report] = await Promise.all([get("/metrics"), getJson<ClusterReport>("/console/cluster.json")]);
  if (metrics === undefined) return {};
  const { cmdline } = JSON.parse(variables) as { readonly cmdline?: readonly string[] };
  const view = viewIn(variables, metrics);
  const metricsId = samples(metrics, "etcd_server_id")[0]?.("server_id");
  if (metricsId !== undefined && metricsId !== formatId(view.id)) return { isShared: true, report };
  return { view, metrics, arguments: cmdline, report };
}

/**
 * The member list from the member's own peer port, which asks for no password. Undefined if its command line does not name
 * that port, or the port refuses. Never rejects.
 */
export async function membersAtPeerPort(
  { arguments: words = [] }: EndpointProbe,
  connected: Connected,
): Promise<readonly ClusterMember[] | undefined> {
  const [url] = flagValue(words, "initial-advertise-peer-urls")?.split(",") ?? [];
  const base = url === undefined ? undefined : directPeerUrl(url, connected);
  if (base === undefined) return undefined;
  return getText(new ZonedUrl("/members", base), { tls: connected.tls, ...connected.timed })
    .then((text) => peerListIn(text ?? ""))
    .catch(() => undefined);
}

interface PeerListEntry {
  readonly id: string;
  readonly name?: string;
  readonly peerURLs?: readonly string[];
  readonly clientURLs?: readonly string[];
  readonly isLearner?: boolean;
}

function peerListIn(text: string): readonly ClusterMember[] {
  // Ids have 64 bits, which a JavaScript number cannot hold.
  const entries = JSON.parse(text.replace(/([{,]"id":)(\d+)/g, '$1"$2"')) as readonly PeerListEntry[];
  return entries.map(({ id, name = "", peerURLs = [], clientURLs = [], isLearner = false }) => ({
    ...{ id, name, isLearner },
    ...{ peerUrls: peerURLs, clientUrls: clientURLs },
  }));
}

async function probeGrpc(endpoint: string, { clientOf, timed }: Connected): Promise<Parts> {
  try {
    const { cluster, maintenance } = clientOf(endpoint);
    // A learner refuses to give the list.
    const listing = cluster.memberList({ ...timed, linearizable: false }).catch(() => undefined);
    const [status, list] = await Promise.all([maintenance.status(timed).catch((error: Error) => error), listing]);
    const members = list?.members.map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
      ...{ id: String(id), name, isLearner },
      ...{ peerUrls, clientUrls },
    }));
    // No member has the ID 0.
    const listed = members?.some(({ id }) => id === "0") ? { isProxy: true } : { members };
    if (status instanceof Error) return { ...listed, error: messageOf(status), wantsCredentials: isAuthError(status) };
    if ("isProxy" in listed) return listed;
    const view = viewOfStatus(status);
    return { members, view, alarms: view.alarms, clusterId: String(status.header.clusterId) };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

function isAuthError(error: unknown): boolean {
  const reasons = ["userEmpty", "authFailed", "invalidAuthToken", "permissionDenied"];
  return isEtcdError(error) && reasons.includes(error.reason ?? "");
}

export function viewOfStatus(status: StatusResponse): MemberView {
  const { header, version, raftTerm: term, raftIndex, raftAppliedIndex, errors } = status;
  const leader = String(status.leader);
  return {
    ...{ id: String(header?.memberId ?? 0), version, term, vote: "0", leader },
    ...{ lastLeader: leader, lastLeaderTerm: leader === "0" ? 0 : term },
    ...{ committedIndex: raftIndex, appliedIndex: raftAppliedIndex },
    isQuarantined: errors.some((error) => error.startsWith("quarantined")),
    connected: [],
    alarms: alarmsIn(errors),
  };
}

/** Undefined unless the arguments can start the member again: they name its data directory and hide no value. */
export function commandLineIn(words: readonly string[] = []): CommandLine | undefined {
  const first = words.findIndex((word) => word.startsWith("-"));
  const flags = first < 0 ? [] : words.slice(first).filter((word) => !/^--?force-new-cluster(=|$)/.test(word));
  if (flags.some((word) => word.includes("xxxxx") || /^--?config-file(=|$)/.test(word))) return undefined;
  const dataDir = flagValue(flags, "data-dir");
  return dataDir ? { flags, dataDir, walDir: flagValue(flags, "wal-dir") } : undefined;
}

export function flagValue(words: readonly string[], name: string): string | undefined {
  const at = words.findLastIndex((word) => new RegExp(`^--?${name}(=|$)`).test(word));
  return at < 0 ? undefined : (/=(.*)/s.exec(words[at] ?? "")?.[1] ?? words[at + 1]);
}
