/** The cluster's name, health and alarms in the header, and the warning that the data on the page may be stale. */

import { type ClusterState, clusterName } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatId } from "../basics/format.js";
import { conditionOf } from "../cluster/diagnosis.js";
import { consoleOf, nameOf } from "../cluster/member-list.js";
import { useConsole, useWords } from "../context.js";
import { messageOf } from "../gateway/gateway.js";
import { Notice } from "../parts/notice.js";
import { addressOf, type Place } from "../place.js";

const clusterPage = addressOf({ page: "cluster" });

export function HealthStatus(): JSX.Element {
  const words = useWords();
  const health = useCell(useConsole().session.health.state);
  const { cluster } = health;
  const { kind, tone } = conditionOf(health);
  const id = cluster === undefined || cluster.clusterId === "0" ? "" : formatId(cluster.clusterId);
  return (
    <a class="health" href={clusterPage} title={id === "" ? undefined : `${words.clusterId} ${id}`}>
      <span class="cluster-name">{cluster !== undefined && clusterName(cluster)}</span>
      <span class="hint mono cluster-id">{id.slice(0, 8)}</span>
      <span class={`badge ${tone}`}>{words.conditions[kind]}</span>
      {[...new Set(cluster?.alarms.map((alarm) => alarm.kind))].map((alarm) => (
        <span key={alarm} class="badge bad mono">
          {alarm}
        </span>
      ))}
    </a>
  );
}

export function StaleNotice({ place }: { readonly place: Place }): JSX.Element | null {
  const words = useWords();
  const { api, session } = useConsole();
  const { cluster, error, updatedAt } = useCell(session.health.state);
  const { kind: access } = useCell(session.access);
  if (error !== undefined) {
    return (
      <Notice kind="bad">
        <p>
          {words.unreachable(messageOf(error))}{" "}
          {updatedAt !== undefined && words.staleSince(updatedAt.toLocaleTimeString("en-GB"))}
        </p>
        <OtherConsoles cluster={cluster} place={place} />
      </Notice>
    );
  }
  const isQuarantined = cluster?.members.some(({ id, probe }) => id === cluster.servedBy && probe.view?.isQuarantined);
  const showsData = place.page !== "cluster" && (access === "open" || access === "signed-in");
  if (!(isQuarantined || api.isLeaderless) || !showsData) return null;
  return (
    <Notice kind="bad">
      <p>
        {isQuarantined ? words.quarantinedData : words.leaderlessData} <a href={clusterPage}>{words.whatToDo}</a>
      </p>
      {isQuarantined && <OtherConsoles cluster={cluster} place={place} />}
    </Notice>
  );
}

interface OtherConsolesProps {
  readonly cluster: ClusterState | undefined;
  readonly place: Place;
}

function OtherConsoles({ cluster, place }: OtherConsolesProps): JSX.Element | null {
  const words = useWords();
  if (cluster === undefined || cluster.isProxied) return null;
  const links = cluster.members.flatMap((member) => {
    const { view } = member.probe;
    const url = consoleOf(member);
    // A member that gave no view is a Go member, which has no console.
    if (member.id === cluster.servedBy || view === undefined || view.isQuarantined || url === undefined) return [];
    return [
      <a key={url} href={`${url}${addressOf(place)}`}>
        {nameOf(member)}
      </a>,
    ];
  });
  if (links.length === 0) return null;
  return (
    <p class="elsewhere">
      {words.goOnElsewhere}
      {links}
    </p>
  );
}
