/**
 * Asks every member for its state, makes the cluster report from that, and chooses the endpoint to which the page's
 * requests go. Members that `--endpoints` does not name are probed at their advertised URLs, but get neither the page's
 * requests nor the user's token.
 */

import {
  advertisedUrlsMax,
  type ClusterMember,
  type ClusterReport,
  type MemberView,
  type Probe,
  type ReportedMember,
} from "@etcd-ts/api";
import { ZonedUrl } from "@etcd-ts/grpc";
import { redacted, shared } from "@etcd-ts/server/internal";
import { fetchText, type MemberRequest } from "./member-request.js";
import { type EndpointProbe, probeEndpoint } from "./probe.js";

export interface MonitorOptions {
  /** At least one. */
  readonly endpoints: readonly URL[];
  readonly send: MemberRequest;
  /** Called when an endpoint stops responding to probes, or fails with another error than before. */
  readonly onFailure?: (endpoint: string, error: string) => void;
}

interface WireMembers {
  readonly header?: { readonly cluster_id?: string };
  readonly members?: readonly {
    readonly ID?: string;
    readonly name?: string;
    readonly peerURLs?: readonly string[];
    readonly clientURLs?: readonly string[];
    readonly isLearner?: boolean;
  }[];
}

const sharedMs = 500;

export class ClusterMonitor {
  readonly #options: MonitorOptions;
  readonly #probeAll = shared(
    () => performance.now(),
    sharedMs,
    () => this.#survey(),
  );
  readonly #switchListeners = new Set<() => void>();
  /** The id that each endpoint gave when it last responded. */
  readonly #endpointIds = new Map<string, string>();
  readonly #endpointErrors = new Map<string, string | undefined>();
  /** The last member list that could be read; undefined before the first. */
  #members: readonly ClusterMember[] | undefined;
  #clusterId = "0";
  /** Go members do not say who led before they lost their leader. */
  #lastLeader = { lastLeader: "0", lastLeaderTerm: 0 };
  #current = 0;

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  /** Where the page's requests go. */
  get endpoint(): URL {
    return this.#options.endpoints[this.#current] as URL;
  }

  /** Calls the listener when `endpoint` changes. Returns a function that ends this. */
  onSwitch(listener: () => void): () => void {
    this.#switchListeners.add(listener);
    return () => this.#switchListeners.delete(listener);
  }

  /** A request to the endpoint has failed; the next one goes elsewhere. */
  failed(endpoint: URL): void {
    if (endpoint === this.endpoint) this.#switchTo((this.#current + 1) % this.#options.endpoints.length);
  }

  /** Never rejects. The report is redacted unless a member gives its member list to the holder of `token`. */
  async report(token: string | undefined): Promise<ClusterReport> {
    const probes = await this.#probeAll();
    const isListed = await this.#readMembers(probes, token);
    const members = (this.#members ?? this.#membersIn(probes)).map((member) => ({
      ...member,
      probe: this.#probeOf(member, probes),
    }));
    const servedBy = this.#endpointIds.get(this.endpoint.origin) ?? "0";
    const report = {
      clusterId: this.#clusterId,
      servedBy,
      isProxied: true,
      isRedacted: false,
      members,
      outsiders: outsidersIn(probes, members),
    };
    return isListed ? report : redacted(report);
  }

  /** Probes by origin. */
  async #survey(): Promise<ReadonlyMap<string, EndpointProbe>> {
    const { endpoints, send } = this.#options;
    const advertised = (this.#members ?? []).flatMap(originsOf).slice(0, advertisedUrlsMax);
    const origins = [...new Set([...endpoints.map(({ origin }) => origin), ...advertised])];
    const probes = new Map(
      await Promise.all(
        origins.map(async (origin) => [origin, await probeEndpoint(new ZonedUrl(origin), send)] as const),
      ),
    );
    for (const { origin } of endpoints) {
      this.#noteError(origin, probes.get(origin)?.probe);
      const view = viewOf(probes.get(origin));
      if (view === undefined) continue;
      this.#endpointIds.set(origin, view.id);
      const { lastLeader, lastLeaderTerm } = view;
      if (lastLeader !== "0") this.#lastLeader = { lastLeader, lastLeaderTerm };
    }
    const ranks = endpoints.map(({ origin }) => rankOf(probes.get(origin)));
    const best = Math.max(...ranks);
    if (ranks[this.#current] !== best) this.#switchTo(ranks.indexOf(best));
    return probes;
  }

  #noteError(origin: string, probe: Probe | undefined): void {
    const error = probe?.kind === "failed" ? probe.error : undefined;
    if (error !== undefined && error !== this.#endpointErrors.get(origin)) this.#options.onFailure?.(origin, error);
    this.#endpointErrors.set(origin, error);
  }

  #switchTo(index: number): void {
    if (index === this.#current) return;
    this.#current = index;
    for (const listener of [...this.#switchListeners]) listener();
  }

  /** Returns whether a member gave the list. It needs no quorum, but a token if authentication is enabled. */
  async #readMembers(probes: ReadonlyMap<string, EndpointProbe>, token: string | undefined): Promise<boolean> {
    if (viewOf(probes.get(this.endpoint.origin)) === undefined) return false;
    const url = new ZonedUrl("/v3/cluster/member/list", this.endpoint);
    const list = await fetchText({ url, send: this.#options.send, body: "{}", token })
      .then((text) => JSON.parse(text ?? "{}") as WireMembers)
      .catch(() => undefined);
    if (list?.members === undefined) return false;
    this.#clusterId = list.header?.cluster_id ?? "0";
    this.#members = list.members.map(({ ID = "0", name = "", peerURLs = [], clientURLs = [], isLearner = false }) => ({
      ...{ id: ID, name, isLearner },
      ...{ peerUrls: peerURLs, clientUrls: clientURLs },
    }));
    return true;
  }

  /** Without a member list, the members are those that the endpoints know of. */
  #membersIn(probes: ReadonlyMap<string, EndpointProbe>): readonly ClusterMember[] {
    const all = [...probes.values()];
    const ids = [
      ...this.#endpointIds.values(),
      ...all.flatMap((each) => [...each.peers, ...(viewOf(each)?.connected ?? [])]),
    ];
    return [...new Set(ids)].map((id) => ({
      ...{ id, name: "", peerUrls: [], clientUrls: [] },
      isLearner: all.some((each) => each.isLearner && viewOf(each)?.id === id),
    }));
  }

  #probeOf(member: ClusterMember, probes: ReadonlyMap<string, EndpointProbe>): Probe {
    // Its own URLs come first: behind a load balancer, the two requests of a probe may reach different members.
    const view = [...originsOf(member), ...probes.keys()]
      .map((origin) => viewOf(probes.get(origin)))
      .find((each) => each?.id === member.id);
    if (view !== undefined) {
      const relayed = [...probes.values()].flatMap((each) => each.relayed ?? []).find((each) => each.id === view.id);
      const { backup = view.backup, autoMembership = view.autoMembership } = relayed ?? {};
      const known = { ...relayed, ...view, backup, autoMembership };
      return { kind: "responded", view: view.leader === "0" ? { ...known, ...this.#lastLeader } : known };
    }
    if (this.#members !== undefined && member.name === "") return { kind: "unstarted" };
    const named = [...this.#endpointIds].filter(([, id]) => id === member.id).map(([origin]) => origin);
    const [probe] = [...named, ...originsOf(member)].flatMap((origin) => probes.get(origin)?.probe ?? []);
    if (probe?.kind === "responded") return { kind: "failed", error: "another member responds at this address" };
    return probe ?? { kind: "skipped" };
  }
}

/** They have no names or URLs, so a redacted report can keep them. */
function outsidersIn(
  probes: ReadonlyMap<string, EndpointProbe>,
  members: readonly ClusterMember[],
): readonly ReportedMember[] {
  const outsiders = new Map<string, ReportedMember>();
  for (const { probe, isLearner } of probes.values()) {
    const id = probe.view?.id;
    if (id === undefined || members.some((member) => member.id === id)) continue;
    outsiders.set(id, { id, name: "", peerUrls: [], clientUrls: [], isLearner, probe });
  }
  return [...outsiders.values()];
}

function viewOf(result: EndpointProbe | undefined): MemberView | undefined {
  return result?.probe.kind === "responded" ? result.probe.view : undefined;
}

/** The leader is best, because only it can transfer leadership. A learner or a quarantined member refuses most requests. */
function rankOf(result: EndpointProbe | undefined): number {
  const view = viewOf(result);
  if (view === undefined) return 0;
  const isServingReplica = view.replica !== undefined && view.replica.shortage === undefined;
  if ((result?.isLearner && !isServingReplica) || view.isQuarantined) return 1;
  return view.leader === "0" ? 2 : view.leader === view.id ? 4 : 3;
}

function originsOf({ clientUrls }: ClusterMember): readonly string[] {
  return clientUrls
    .filter((url) => /^https?:\/\//.test(url) && ZonedUrl.canParse(url))
    .map((url) => new ZonedUrl(url).origin);
}
