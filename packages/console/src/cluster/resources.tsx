/** The table of resources: what each member uses of those whose end would stop it or its clients. */

import {
  type ClusterState,
  formatDate,
  groupOf,
  type MemberUse,
  nameOf,
  type Resource,
  resourceTable,
  usesIn,
} from "@etcd-ts/api";
import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Table } from "../parts/table.js";

export function Resources({ state }: { readonly state: ClusterState }): JSX.Element | null {
  const words = useWords();
  const uses = usesIn(state);
  const members = state.members.filter((member) => uses.some((use) => use.member === member));
  const resources = (Object.keys(resourceTable) as Resource[]).filter((name) =>
    uses.some(({ resource }) => resource === name),
  );
  if (uses.length === 0) return null;
  return (
    <section class="resources">
      <h2>{words.resources}</h2>
      <Table columns={[words.resource, ...members.map(nameOf)]}>
        {resources.map((resource) => (
          <tr key={resource}>
            <th scope="row">{words.resourceNames[resource]}</th>
            {members.map((member) => {
              const use = uses.find((each) => each.member === member && each.resource === resource);
              return (
                <td key={member.id} data-label={nameOf(member)} class={use && use.state !== "ok" ? "warned" : ""}>
                  {use === undefined ? "–" : <Use use={use} />}
                </td>
              );
            })}
          </tr>
        ))}
      </Table>
    </section>
  );
}

function Use({ use: { resource, used, limit, state } }: { readonly use: MemberUse }): JSX.Element {
  const { resourceCells: cells } = useWords();
  const language = useCell(useConsole().preferences.language);
  const { unit, check } = groupOf(resource);
  if (unit === "time") {
    const date = formatDate(limit).slice(0, 10);
    return <>{limit === 0 ? cells.notValidYet : (state === "exhausted" ? cells.expired : cells.until)(date)}</>;
  }
  const amount = (value: number): string => (unit === "bytes" ? formatBytes(value) : formatNumber(value, language));
  const text =
    check === "disk" ? cells.free(amount(limit - used), amount(limit)) : cells.used(amount(used), amount(limit));
  return <>{state === "ok" ? text : cells[state](text)}</>;
}
