/** Polls the cluster's state for the header of every page and for the Cluster page. No request here needs a quorum. */

import {
  alarmsIn,
  type ClusterReport,
  type ClusterState,
  type Finding,
  findingsIn,
  type LastHour,
  viewsIn,
} from "@etcd-ts/api";
import { Cell } from "../basics/cell.js";
import type { Api } from "../gateway/api.js";
import { Code, GatewayError, isCode } from "../gateway/gateway.js";
import { type ClusterMember, nameOf, readMembers } from "./member-list.js";
import { type MemberStatus, readStatus } from "./member-status.js";

export interface HealthState {
  /** Undefined before the first report. */
  readonly cluster: ClusterState | undefined;
  /** Undefined while the user may not read it. */
  readonly status: MemberStatus | undefined;
  readonly findings: readonly Finding[];
  /** When the member last responded; undefined if it never has. */
  readonly updatedAt: Date | undefined;
  /** Why the last poll failed. Everything on the page is then stale. */
  readonly error: unknown;
  /** The tab was hidden and has not been polled since. */
  readonly isOutdated: boolean;
}

/** The report waits 2 s for each member; `etcd console` may wait another 2 s for the member list. */
const options = { timeoutMs: 5000 };
const lastHourIntervalMs = 5000;

export class Health {
  readonly state: Cell<HealthState> = new Cell<HealthState>({
    ...{ cluster: undefined, status: undefined, findings: [] },
    ...{ updatedAt: undefined, error: undefined, isOutdated: false },
  });
  readonly #api: Api;
  #lastHour: { readonly value: LastHour | undefined; readonly at: number } | undefined;
  #pollCount = 0;

  constructor(api: Api) {
    this.#api = api;
  }

  /** `mayRead` resolves to whether the status and the member list are open to the user. Never rejects. */
  async poll(mayRead: () => Promise<boolean>): Promise<void> {
    const poll = ++this.#pollCount;
    const update = (part: Partial<HealthState>): void => {
      if (poll !== this.#pollCount) return;
      const next = { ...this.state.value, ...part, isOutdated: false };
      const findings = next.cluster === undefined ? [] : findingsIn(next.cluster);
      this.state.value = { ...next, findings };
    };
    let report: ClusterReport | undefined;
    try {
      report = await this.#api.gateway.read<ClusterReport>("console/cluster.json", options);
      if (report === undefined) throw new GatewayError(Code.notFound, "console/cluster.json was not found");

      // The first page reads as soon as access is known, and a linearizable read would wait for a leader.
      if (this.state.value.cluster === undefined) this.#noteServingMember(this.#merged(report, {}), undefined);
      const isOpen = await mayRead();
      const [status, listed, lastHour] = await Promise.all([
        isOpen ? readStatus(this.#api, options).catch(unlessUnavailable) : undefined,
        isOpen && report.isRedacted ? readMembers(this.#api, options).catch(() => undefined) : undefined,
        this.#readLastHour(),
      ]);
      const cluster = this.#merged(report, { status, listed, lastHour });
      this.#noteServingMember(cluster, status);
      update({ cluster, status, updatedAt: new Date(), error: undefined });
    } catch (error) {
      if (report === undefined) return update({ error });
      // `etcd console` still reports on the other members when its own does not respond.
      const cluster = this.#merged(report, {});
      // A member that has had no quorum since its start refuses everything but the report, which is current.
      const isLeaderless = viewsIn(cluster).some(({ id, leader }) => id === cluster.servedBy && leader === "0");
      const isCurrent = isLeaderless && isCode(error, Code.unavailable);
      update(isCurrent ? { cluster, status: undefined, updatedAt: new Date(), error: undefined } : { cluster, error });
    }
  }

  markOutdated(): void {
    this.state.value = { ...this.state.value, isOutdated: true };
  }

  /** Drops what only a signed-in user may see. */
  forget(): void {
    this.#pollCount++;
    this.state.value = { ...this.state.value, cluster: undefined, status: undefined, findings: [] };
  }

  #noteServingMember({ members, servedBy }: ClusterState, status: MemberStatus | undefined): void {
    const own = members.find(({ id }) => id === servedBy);
    this.#api.isLeaderless = (status?.leaderId ?? own?.probe.view?.leader) === "0";
    this.#api.isLearner = own?.isLearner === true && own.probe.view?.replica === undefined;
  }

  #merged(report: ClusterReport, { status, listed, lastHour }: Extras): ClusterState {
    const before = this.state.value.cluster?.members ?? [];
    const members = report.members.map((member) => {
      const known = before.find(({ id }) => id === member.id);
      const { name, peerUrls, clientUrls } =
        (report.isRedacted && (listed?.find(({ id }) => id === member.id) ?? known)) || member;
      return { ...member, name, peerUrls, clientUrls, lastView: member.probe.view ?? known?.lastView };
    });
    members.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
    // A Go member's metrics lack the alarms that were raised before it started; its status has them all.
    const [furthest] = [...viewsIn(report)].sort((a, b) => b.appliedIndex - a.appliedIndex);
    const alarms = status === undefined ? (furthest?.alarms ?? []) : alarmsIn(status.errors);
    return { ...report, members, alarms, lastHour };
  }

  async #readLastHour(): Promise<LastHour | undefined> {
    if (this.#lastHour === undefined || performance.now() - this.#lastHour.at > lastHourIntervalMs) {
      const value = await this.#api.gateway
        .read<LastHour>("console/last-hour.json", options)
        .catch(() => this.#lastHour?.value);
      this.#lastHour = { value, at: performance.now() };
    }
    return this.#lastHour.value;
  }
}

interface Extras {
  readonly status?: MemberStatus | undefined;
  readonly listed?: readonly ClusterMember[] | undefined;
  readonly lastHour?: LastHour | undefined;
}

/** A member that refuses the request is still responding. */
function unlessUnavailable(error: unknown): undefined {
  if (isCode(error, Code.unavailable)) throw error;
  return undefined;
}
