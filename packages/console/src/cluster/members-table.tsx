/** Every member as it sees itself: its role, its connections, and how far its log goes. */

import type { ClusterState, ReportedMember } from "@etcd-ts/api";
import { formatMoment, highestCommit, isUp, leaderOf, uptimeOf } from "@etcd-ts/api";
import { formatBuild } from "@etcd-ts/api/build";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { formatId, formatNumber, formatSeconds } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Icon } from "../parts/icon.js";
import { Table } from "../parts/table.js";
import { addressOf } from "../place.js";
import type { Words } from "../words.js";
import { AddMember } from "./add-member.js";
import { MoveLeader, PromoteLearner, RemoveMember } from "./change-members.js";
import { useMayAdminister } from "./maintenance.js";
import { consoleOf, nameOf } from "./member-list.js";

const dialogs = { lead: MoveLeader, promote: PromoteLearner, remove: RemoveMember } as const;

type Task = { readonly kind: "add" } | { readonly kind: keyof typeof dialogs; readonly member: ReportedMember };

export function MembersTable({ state }: { readonly state: ClusterState }): JSX.Element {
  const words = useWords();
  const { session } = useConsole();
  const leaderId = leaderOf(state);
  const mayChange = useMayAdminister() && leaderId !== undefined;
  // The dialog is not part of a row, which disappears when its member is removed.
  const [task, setTask] = useState<Task>();
  const close = (): void => {
    setTask(undefined);
    void session.refresh();
  };
  const { members, servedBy, isProxied } = state;
  const leader = members.find(({ id }) => id === leaderId);
  const leaderConsole = isProxied || leader?.probe.view === undefined ? undefined : consoleOf(leader);
  const hasOthers = members.length > 1;
  const columns = [
    ...[words.member, words.role, ...(hasOthers ? [words.connections] : [])],
    ...[words.term, words.committedIndex, words.behindLeader, words.uptime, words.version, words.address],
  ];
  const TaskDialog = task === undefined || task.kind === "add" ? undefined : dialogs[task.kind];
  return (
    <section class="members">
      <h2>{words.members}</h2>
      <Table columns={columns} hasActions={mayChange && hasOthers}>
        {members.map((member) => (
          <tr key={member.id}>
            <MemberCells member={member} state={state} />
            {mayChange && hasOthers && <Actions member={member} state={state} onTask={setTask} />}
          </tr>
        ))}
      </Table>
      {members.some(({ probe }) => probe.kind === "responded" && probe.view === undefined) && (
        <p class="hint">{words.membersWithoutView}</p>
      )}
      {mayChange && (
        <div class="actions">
          <button type="button" class="button" onClick={() => setTask({ kind: "add" })}>
            <Icon name="plus" />
            {words.addMember}
          </button>
        </div>
      )}
      {task?.kind === "add" && <AddMember state={state} onClose={close} />}
      {TaskDialog !== undefined && task !== undefined && "member" in task && (
        <TaskDialog member={task.member} state={state} onClose={close} />
      )}
      {mayChange && leaderConsole !== undefined && leaderId !== servedBy && (
        <p class="hint">
          {words.onlyLeaderHandsOver}{" "}
          <a href={`${leaderConsole}${addressOf({ page: "cluster" })}`}>{words.openLeader}</a>
        </p>
      )}
    </section>
  );
}

interface RowProps {
  readonly member: ReportedMember;
  readonly state: ClusterState;
}

function roleOf({ member, state }: RowProps): keyof Words["roles"] {
  const { kind, view } = member.probe;
  if (kind === "unstarted") return kind;
  if (!isUp(state, member)) return "unreachable";
  if (kind === "failed") return "unresponsive";
  if (view?.isQuarantined) return "quarantined";
  if (view?.leader === "0" || leaderOf(state) === undefined) return "leaderless";
  if (view?.replica !== undefined) return "replica";
  return member.id === leaderOf(state) ? "leader" : member.isLearner ? "learner" : "follower";
}

function MemberCells({ member, state }: RowProps): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const { probe, lastView } = member;
  const number = (value: number | undefined): string => (value === undefined ? "–" : formatNumber(value, language));
  const role = roleOf({ member, state });
  const hasOthers = state.members.length > 1;
  const uptime = uptimeOf(probe.view, Date.now());
  const isStale = probe.view === undefined && lastView !== undefined;
  return (
    <>
      <th scope="row">
        <span class="member-name">{nameOf(member)}</span>
        {member.id === state.servedBy && hasOthers && <span class="hint"> {words.thisMember}</span>}
        {nameOf(member) !== formatId(member.id) && <div class="hint mono">{formatId(member.id)}</div>}
      </th>
      <td data-label={words.role}>
        <span class={`role ${role}`}>{words.roles[role]}</span>
        {probe.view?.replica !== undefined && (
          <div class="hint">{words.replicaLag(formatMoment(probe.view.replica.lagSeconds))}</div>
        )}
        {probe.view?.repair !== undefined && (
          <div class="hint probe-error">{words.repairStates[probe.view.repair]}</div>
        )}
        {probe.error && <div class="hint probe-error">{probe.error}</div>}
      </td>
      {hasOthers && (
        <td data-label={words.connections}>
          <Connections member={member} state={state} />
        </td>
      )}
      <td data-label={words.term}>{number(probe.view?.term)}</td>
      <td data-label={words.committedIndex}>
        {number(lastView?.committedIndex)}
        {isStale && <span class="hint"> {words.lastSeen}</span>}
      </td>
      <td data-label={words.behindLeader}>{number(probe.view && highestCommit(state) - probe.view.appliedIndex)}</td>
      <td data-label={words.uptime}>{uptime === undefined ? "–" : formatSeconds(uptime, language)}</td>
      <td data-label={words.version}>
        {lastView?.version || "–"}
        {lastView?.build && <div class="hint">etcd-ts {formatBuild(lastView.build)}</div>}
      </td>
      <td data-label={words.address} class="mono">
        {member.clientUrls.join(", ") || "–"}
      </td>
    </>
  );
}

function Connections({ member, state }: RowProps): JSX.Element {
  const words = useWords();
  const connected = member.probe.view?.connected;
  if (connected === undefined) return <>–</>;
  return (
    <ul class="links">
      {state.members
        .filter(({ id }) => id !== member.id)
        .map((peer) => (
          <li key={peer.id} class={connected.includes(peer.id) ? "up" : "down"}>
            <Icon name={connected.includes(peer.id) ? "check" : "close"} />
            {nameOf(peer)}
            <span class="unseen"> {connected.includes(peer.id) ? words.connected : words.disconnected}</span>
          </li>
        ))}
    </ul>
  );
}

function Actions({ member, state, onTask }: RowProps & { readonly onTask: (task: Task) => void }): JSX.Element {
  const words = useWords();
  // Only the leader can transfer leadership.
  const mayLead = leaderOf(state) === state.servedBy && roleOf({ member, state }) === "follower";
  const button = (kind: keyof typeof dialogs, label: string): JSX.Element => (
    <button type="button" class="link" onClick={() => onTask({ kind, member })}>
      {label}
    </button>
  );
  return (
    <td class="row-actions">
      {mayLead && button("lead", words.makeLeader)}
      {member.isLearner && button("promote", words.promote)}
      {button("remove", words.remove)}
    </td>
  );
}
