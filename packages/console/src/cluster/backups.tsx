/** The backups that members take by themselves, and how current they are. */

import { type BackupView, type ClusterState, leaderOf, nameOf, type ReportedMember } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber, formatSeconds } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Notice } from "../parts/notice.js";
import { Table } from "../parts/table.js";
import { unknownBackups } from "./reported.js";

export function Backups({ state }: { readonly state: ClusterState }): JSX.Element {
  const words = useWords();
  const { columns } = words.backupTable;
  const all = state.members.flatMap((member) => {
    const backup = member.probe.view?.backup;
    return backup === undefined ? [] : [{ member, backup }];
  });
  // Only the leader runs the continuous backup.
  const active = all.filter(({ member, backup }) => backup.kind === "scheduled" || member.id === leaderOf(state));
  const unknown = state.isProxied ? [] : unknownBackups(state);
  return (
    <section class="backups">
      <h2>{words.backups}</h2>
      {unknown.length > 0 && <Notice kind="past">{words.backupsUnreported(unknown.map(nameOf).join(", "))}</Notice>}
      {active.length === 0 && (unknown.length === 0 || all.length > 0) && (
        <p class="quiet-text">
          {state.isProxied ? words.backupsUnknown : all.length > 0 ? words.backupIdle : words.noBackups}
        </p>
      )}
      {active.length > 0 && (
        <Table
          columns={[
            words.member,
            columns.kind,
            columns.last,
            columns.lag,
            words.revision,
            words.size,
            columns.failures,
          ]}
        >
          {active.map((row) => (
            <BackupRow key={row.member.id} {...row} />
          ))}
        </Table>
      )}
    </section>
  );
}

function BackupRow({ member, backup }: { readonly member: ReportedMember; readonly backup: BackupView }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const { columns, kinds, never } = words.backupTable;
  const { kind, ageSeconds, lagSeconds, revision, bytes, failures } = backup;
  return (
    <tr>
      <th scope="row">{nameOf(member)}</th>
      <td data-label={columns.kind}>{kinds[kind]}</td>
      <td data-label={columns.last} class={ageSeconds === undefined ? "warned" : ""}>
        {ageSeconds === undefined ? never : words.ago(formatSeconds(ageSeconds, language))}
      </td>
      <td data-label={columns.lag}>{kind === "continuous" ? formatSeconds(lagSeconds, language) : "–"}</td>
      <td data-label={words.revision}>{revision > 0 ? formatNumber(revision, language) : "–"}</td>
      <td data-label={words.size}>{bytes > 0 ? formatBytes(bytes) : "–"}</td>
      <td data-label={columns.failures} class={failures > 0 ? "warned" : ""}>
        {formatNumber(failures, language)}
      </td>
    </tr>
  );
}
