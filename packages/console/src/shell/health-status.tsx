/** The cluster's name, health and alarms in the header, and the warning that the data on the page may be stale. */

import { clusterName } from "@etcd-ts/api/internal";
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
  if (error === undefined) {
    if (!api.isLeaderless || place.page === "cluster" || access === "signed-out") return null;
    return (
      <Notice kind="bad">
        <p>
          {words.leaderlessData} <a href={clusterPage}>{words.whatToDo}</a>
        </p>
      </Notice>
    );
  }
  // A member that gave no view is a Go member, which has no console.
  const others = cluster?.isProxied
    ? []
    : (cluster?.members ?? []).filter(({ id, probe }) => id !== cluster?.servedBy && probe.view !== undefined);
  const links = others.flatMap((member) => {
    const url = consoleOf(member);
    return url === undefined
      ? []
      : [
          <a key={url} href={`${url}${addressOf(place)}`}>
            {nameOf(member)}
          </a>,
        ];
  });
  return (
    <Notice kind="bad">
      <p>
        {words.unreachable(messageOf(error))}{" "}
        {updatedAt !== undefined && words.staleSince(updatedAt.toLocaleTimeString("en-GB"))}
      </p>
      {links.length > 0 && (
        <p class="elsewhere">
          {words.goOnElsewhere}
          {links}
        </p>
      )}
    </Notice>
  );
}
