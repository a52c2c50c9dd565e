/** What members with `--join` have changed by themselves, and what they wait for. */

import { type ClusterState, leaderOf, nameOfId, viewsIn } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatTime } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Notice } from "../parts/notice.js";
import { Table } from "../parts/table.js";

const stepsMax = 12;

export function AutoMembership({ state }: { readonly state: ClusterState }): JSX.Element | null {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const views = viewsIn(state).flatMap(({ id, autoMembership }) => (autoMembership ? [{ id, ...autoMembership }] : []));
  if (views.length === 0) return null;
  const leader = views.find(({ id }) => id === leaderOf(state));
  const size = Math.max(...views.map(({ clusterSize }) => clusterSize));
  // Each member reports only the steps that it took itself.
  const steps = views.flatMap(({ id, steps }) => steps.map((step) => ({ ...step, by: id })));
  const { columns } = words.membershipTable;
  const stepTexts: Readonly<Record<string, string>> = words.membershipTable.steps;
  return (
    <section class="auto-membership">
      <h2>{words.autoMembership}</h2>
      <p>{words.membershipTarget(size, state.members.filter(({ isLearner }) => !isLearner).length)}</p>
      {leader === undefined && <Notice kind="past">{words.membershipPaused}</Notice>}
      {leader?.waitingFor && <Notice kind="past">{words.membershipWaiting(leader.waitingFor)}</Notice>}
      {steps.length > 0 && (
        <Table columns={[columns.time, words.member, columns.step, columns.by]}>
          {steps
            .sort((a, b) => b.time - a.time)
            .slice(0, stepsMax)
            .map(({ time, step, memberId, name, by }, index) => (
              <tr key={index}>
                <th scope="row">{formatTime(time, language)}</th>
                <td data-label={words.member}>{name || nameOfId(state, memberId)}</td>
                <td data-label={columns.step}>{stepTexts[step] ?? step}</td>
                <td data-label={columns.by}>{nameOfId(state, by)}</td>
              </tr>
            ))}
        </Table>
      )}
    </section>
  );
}
