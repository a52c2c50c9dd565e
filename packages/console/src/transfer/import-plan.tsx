/** The preview of an import: what would be created and changed, and what happens to keys whose lease is missing. */

import { entriesToWrite, type MissingLeasePolicy, type Planned, type ReadImport } from "@etcd-ts/ctl/transfer";
import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Notice } from "../parts/notice.js";
import { ChangeList } from "./change-list.js";
import { hasLease, importedChange } from "./listed-change.js";

export interface ImportPlanProps {
  readonly file: ReadImport;
  readonly planned: readonly Planned[];
  readonly policy: MissingLeasePolicy;
  readonly onPolicy: (policy: MissingLeasePolicy) => void;
}

/** Names that a caveat lists. */
const namesMax = 10;

export function ImportPlan(props: ImportPlanProps): JSX.Element {
  const { file, planned, policy } = props;
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const number = (count: number): string => formatNumber(count, language);
  const written = entriesToWrite(planned, policy);
  const created = written.filter(({ current }) => current === undefined).length;
  const changes = written.map((entry) => importedChange(entry, policy));
  const leasedCount = changes.filter(hasLease).length;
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
      {file.jsonValueCount > 0 && (
        <Notice kind="plain">
          {(file.format === "keys" ? words.importJsonValues : words.importLists)(file.jsonValueCount)}
        </Notice>
      )}
      {[...(file.caveats ?? [])].map(([caveat, names]) => (
        <Notice key={caveat} kind="past">
          {words.importCaveats[caveat]} <span class="mono">{names.slice(0, namesMax).join(", ")}</span>
          {names.length > namesMax && ` ${words.andMore(names.length - namesMax)}`}
        </Notice>
      ))}
      <MissingLeases {...props} />
      {leasedCount > 0 && <Notice kind="past">{words.leasedNotUndone(leasedCount)}</Notice>}
      <ChangeList changes={changes} />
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
