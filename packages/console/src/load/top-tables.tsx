/** One measurement: the busiest prefixes, users and addresses, the slowest requests and the lagging watchers. */

import { formatMoment } from "@etcd-ts/api";
import type { ComponentChildren, JSX } from "preact";
import { encodeText, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber, formatTime } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Table } from "../parts/table.js";
import type { Caller, Top, Traffic } from "./top.js";

export function TopTables({ top }: { readonly top: Top }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const { columns } = words.loadTables;
  const rate = (value: number): string =>
    formatNumber(value < 10 ? Number(value.toFixed(1)) : Math.round(value), language);
  const traffic = ({ requests, receivedBytes, sentBytes, errors }: Traffic): readonly string[] => [
    ...[rate(requests), `${formatBytes(receivedBytes)}/s`, `${formatBytes(sentBytes)}/s`, rate(errors)],
  ];
  const trafficColumns = [columns.requests, columns.received, columns.sent, columns.errors];
  const named = (name: string): string => showKey(encodeText(name)) || "–";
  const caller = ({ key, user, address }: Caller): readonly string[] => [
    showKey(key) || "–",
    named(user),
    named(address),
  ];
  const callerColumns = [words.key, columns.users, columns.addresses];
  return (
    <>
      <dl class="facts totals">
        {traffic(top.total).map((text, index) => (
          <>
            <dt>{trafficColumns[index]}</dt>
            <dd>{text}</dd>
          </>
        ))}
      </dl>
      <div class="load-tables">
        {(["prefixes", "users", "addresses"] as const).map((kind) => (
          <Section
            key={kind}
            title={words.loadTables.titles[kind]}
            columns={[columns[kind], ...trafficColumns]}
            rows={top[kind].map((row) => [showKey(row.name) || words.loadTables.unnamed[kind], ...traffic(row)])}
          >
            {words.noRequests}
          </Section>
        ))}
        <Section
          isWide
          title={words.loadTables.titles.lagging}
          columns={[...callerColumns, columns.behind, columns.queued]}
          rows={top.laggingWatchers.map((watcher) => [
            ...caller(watcher),
            ...[formatNumber(watcher.revisionsBehind, language), formatBytes(watcher.queuedBytes)],
          ])}
        >
          {words.noLaggingWatchers}
        </Section>
      </div>
      <Section
        title={words.loadTables.titles.slowest}
        columns={[...callerColumns, columns.method, columns.latency, columns.time]}
        rows={top.slowest.map((request) => [
          ...caller(request),
          ...[request.method, formatMoment(request.seconds), formatTime(request.timeMs, language)],
        ])}
      >
        {words.noRequests}
      </Section>
    </>
  );
}

interface SectionProps {
  readonly title: string;
  /** It takes a row of the grid for itself. */
  readonly isWide?: boolean;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** Shown when there are no rows. */
  readonly children: ComponentChildren;
}

function Section({ title, isWide, columns, rows, children }: SectionProps): JSX.Element {
  return (
    <section aria-label={title} class={isWide ? "wide-table" : undefined}>
      <h2>{title}</h2>
      {rows.length === 0 ? (
        <p class="quiet-text">{children}</p>
      ) : (
        <Table columns={columns}>
          {rows.map(([name, ...cells], row) => (
            <tr key={row}>
              <th scope="row" class="mono">
                {name}
              </th>
              {cells.map((cell, column) => (
                <td key={column} data-label={columns[column + 1]}>
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </Table>
      )}
    </section>
  );
}
