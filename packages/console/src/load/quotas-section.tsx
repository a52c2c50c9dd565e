/** The quota rules with their use. */

import { nameOf, type QuotaRule, quotaRulesMax } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { userNames } from "../access/directory.js";
import { encodeText, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { servesTls } from "../cluster/member-list.js";
import { useConsole, useWords } from "../context.js";
import { Icon } from "../parts/icon.js";
import { Failure, Notice } from "../parts/notice.js";
import { Table } from "../parts/table.js";
import { usePolled } from "../parts/use-polled.js";
import { DeleteQuota, EditQuota } from "./quota-dialogs.js";
import {
  type Amounts,
  effectOf,
  type Identities,
  isSize,
  kindOfRule,
  limitsOf,
  type Quota,
  readQuotas,
  roundedSize,
  subjectOf,
} from "./quotas.js";
import { isNotOffered } from "./top.js";

type Task = { readonly kind: "edit"; readonly quota?: Quota } | { readonly kind: "delete"; readonly quota: Quota };

export function QuotasSection(): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const [task, setTask] = useState<Task>();
  const isAuthEnabled = useCell(session.access).kind !== "open";
  const { value, error } = usePolled<{ readonly quotas: readonly Quota[]; readonly users: Identities["users"] }>(
    async (_, signal) => {
      const quotas = await readQuotas(api, signal);
      const needsUsers = isAuthEnabled && quotas.some(({ rule }) => rule !== undefined && kindOfRule(rule) === "user");
      return { quotas, users: needsUsers ? await userNames(api, signal) : undefined };
    },
    { pauseMs: 2000 },
    [api, task === undefined],
  );
  const { cluster } = useCell(session.health.state);
  const { quotas, users } = value ?? {};
  const identities = { users, servesTls: cluster !== undefined && servesTls(cluster) };
  const others = (cluster?.members ?? []).filter(({ probe }) => probe.kind === "responded" && probe.view === undefined);
  const close = (): void => setTask(undefined);
  const { columns } = words.quotaTable;
  if (isNotOffered(error)) return <Notice kind="plain">{words.loadNotOffered}</Notice>;
  return (
    <section class="quotas" aria-label={words.loadViews.quotas}>
      {others.length > 0 && <Notice kind="past">{words.quotasNotEnforced(others.map(nameOf).join(", "))}</Notice>}
      {error !== undefined && <Failure error={error} />}
      {quotas?.length === 0 && <p class="quiet-text">{words.noQuotas}</p>}
      {quotas !== undefined && quotas.length > 0 && (
        <>
          <Table
            columns={[words.memberName, columns.subject, columns.use, columns.mode, columns.violations]}
            hasActions
          >
            {quotas.map((quota) => (
              <QuotaRow key={quota.name} quota={quota} identities={identities} onTask={setTask} />
            ))}
          </Table>
          <p class="hint">{words.quotaScope}</p>
        </>
      )}
      {quotas !== undefined && quotas.length < quotaRulesMax && (
        <button type="button" class="button" onClick={() => setTask({ kind: "edit" })}>
          <Icon name="plus" />
          {words.addQuota}
        </button>
      )}
      {task?.kind === "edit" && <EditQuota quota={task.quota} onClose={close} />}
      {task?.kind === "delete" && <DeleteQuota quota={task.quota} onClose={close} />}
    </section>
  );
}

interface QuotaRowProps {
  readonly quota: Quota;
  readonly identities: Identities;
  readonly onTask: (task: Task) => void;
}

function QuotaRow({ quota, identities, onTask }: QuotaRowProps): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const { columns, modes, kinds } = words.quotaTable;
  const { name, rule, error, violations, lastViolation } = quota;
  const { mode, cause } = effectOf(rule, identities);
  return (
    <tr>
      <th scope="row">{name}</th>
      <td data-label={columns.subject}>
        {rule !== undefined && (
          <>
            {kinds[kindOfRule(rule)]} <span class="mono">{showKey(encodeText(subjectOf(rule))) || '""'}</span>
          </>
        )}
      </td>
      <td data-label={columns.use}>{rule === undefined ? error : <Use quota={quota} rule={rule} />}</td>
      <td data-label={columns.mode} class={mode === "enforced" ? "" : "warned"}>
        {modes[mode]}
        {cause !== undefined && <div class="hint">{words.quotaUnmatched[cause]}</div>}
      </td>
      <td data-label={columns.violations}>
        {formatNumber(violations, language)}
        {lastViolation !== "" && <div class="hint last-violation">{lastViolation}</div>}
      </td>
      <td class="row-actions">
        <button type="button" class="link" onClick={() => onTask({ kind: "edit", quota })}>
          {words.edit}
        </button>
        <button type="button" class="link" onClick={() => onTask({ kind: "delete", quota })}>
          {words.delete}
        </button>
      </td>
    </tr>
  );
}

function Use({ quota, rule }: { readonly quota: Quota; readonly rule: QuotaRule }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  return (
    <ul class="quota-use">
      {limitsOf[kindOfRule(rule)].map((limit) => {
        const [most, used] = [(rule as Amounts)[limit], quota.used[limit]];
        if (most === undefined) return null;
        const shown = (amount: number): string =>
          isSize(limit) ? roundedSize(amount, most) : formatNumber(amount, language);
        const label = words.quotaLimits[limit];
        return (
          <li key={limit}>
            <span class="quiet-text">{label}</span>{" "}
            {used === undefined
              ? shown(most)
              : (quota.isCounting ? "≥ " : "") + words.spaceUsed(shown(used), shown(most))}
            {used !== undefined && (
              <div class={`space-bar${used >= most ? " full" : ""}`} aria-hidden="true">
                <span class="space-used" style={{ width: `${used >= most ? 100 : (100 * used) / most}%` }} />
              </div>
            )}
          </li>
        );
      })}
    </ul>
  );
}
