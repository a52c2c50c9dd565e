/** The preview of an import: what would be created and changed, and what happens to keys whose lease is missing. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatId, formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Notice } from "../parts/notice.js";
import { DiffView } from "../values/diff-view.js";
import { entriesToWrite, type MissingLeasePolicy, type Planned } from "./import-keys.js";
import type { KeyFile } from "./read-key-file.js";

export interface ImportPlanProps {
  readonly file: KeyFile;
  readonly planned: readonly Planned[];
  readonly policy: MissingLeasePolicy;
  readonly onPolicy: (policy: MissingLeasePolicy) => void;
}

/** Changes that are listed; all are written. */
const listedMax = 200;

export function ImportPlan(props: ImportPlanProps): JSX.Element {
  const { file, planned, policy } = props;
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const number = (count: number): string => formatNumber(count, language);
  const written = entriesToWrite(planned, policy);
  const created = written.filter(({ current }) => current === undefined).length;
  const skipped = planned.length - written.length;
  return (
    <>
      <p>
        {words.importPlan(
          number(created),
          number(written.length - created),
          number(file.entries.length - planned.length),
        )}
        {skipped > 0 && ` ${words.importSkipped(number(skipped))}`}
      </p>
      {file.isPartial && <Notice kind="past">{words.importPartial}</Notice>}
      {file.jsonValueCount > 0 && <Notice kind="plain">{words.importJsonValues(file.jsonValueCount)}</Notice>}
      <MissingLeases {...props} />
      <ul class="plan">
        {written.slice(0, listedMax).map((entry) => (
          <PlannedRow key={entry.key} entry={entry} />
        ))}
      </ul>
      {written.length > listedMax && <p class="quiet-text">{words.andMore(written.length - listedMax)}</p>}
    </>
  );
}

function MissingLeases({ planned, policy, onPolicy }: ImportPlanProps): JSX.Element | null {
  const words = useWords();
  const missing = planned.filter(({ isLeaseMissing }) => isLeaseMissing);
  if (missing.length === 0) return null;
  const hasTtl = missing.some(({ lease }) => lease?.ttlSeconds !== undefined);
  const policies: readonly MissingLeasePolicy[] = hasTtl ? ["skip", "grant", "detach"] : ["skip", "detach"];
  return (
    <fieldset class="ticks">
      <legend>{words.missingLeases(missing.length)}</legend>
      {policies.map((each) => (
        <label key={each} class="tick">
          <input type="radio" name="leases" checked={each === policy} onChange={() => onPolicy(each)} />
          {words.missingLeasePolicies[each]}
        </label>
      ))}
    </fieldset>
  );
}

function PlannedRow({ entry: { key, value, lease, current } }: { readonly entry: Planned }): JSX.Element {
  const words = useWords();
  const [isOpen, setOpen] = useState(false);
  const kind = current === undefined ? "created" : "changed";
  return (
    <li>
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <span class={kind}>{words.changeKinds[kind]}</span>
          <span class="mono">{showKey(key)}</span>
          {lease !== undefined && <span class="hint">{`${words.lease} ${formatId(lease.id)}`}</span>}
        </summary>
        {isOpen && <DiffView before={current?.value} after={value} />}
      </details>
    </li>
  );
}
