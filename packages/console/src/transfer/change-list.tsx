/** The keys that an import, a restore or a copy would change. Each opens to show its difference. */

import type { ComponentChildren, JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { type ByteText, decodeText, showKey } from "../basics/bytes.js";
import { formatId } from "../basics/format.js";
import { useWords } from "../context.js";
import { Notice } from "../parts/notice.js";
import { DiffView } from "../values/diff-view.js";
import { beginningOf } from "../values/preview.js";
import { invisibleKindsIn, spelledOut } from "../values/spelled-out.js";
import { changeKind, groupChanges, type ListedChange, lostLease } from "./listed-change.js";

/** Rows of a group that are listed at first, and added by each "Show more". */
const pageRows = 200;

export function ChangeList({ changes }: { readonly changes: readonly ListedChange[] }): JSX.Element {
  const words = useWords();
  const detachedCount = changes.filter((change) => lostLease(change) !== undefined).length;
  return (
    <>
      {detachedCount > 0 && <Notice kind="past">{words.leasesLost(detachedCount)}</Notice>}
      <ul class="plan">
        {groupChanges(changes).map((group, index) => (
          <Group key={index} changes={group} />
        ))}
      </ul>
    </>
  );
}

function Group({ changes }: { readonly changes: readonly ListedChange[] }): JSX.Element {
  const words = useWords();
  const [limit, setLimit] = useState(pageRows);
  return (
    <>
      {changes.slice(0, limit).map((change) => (
        <ChangeRow key={change.key} change={change} />
      ))}
      {changes.length > limit && (
        <li class="quiet-text">
          {words.andMore(changes.length - limit)}{" "}
          <button type="button" class="link" onClick={() => setLimit(limit + pageRows)}>
            {words.showMore}
          </button>
        </li>
      )}
    </>
  );
}

function previewOf(value: ByteText = ""): ComponentChildren {
  return spelledOut(beginningOf(value) ?? "", { namesOuterSpaces: true });
}

function ChangeRow({ change }: { readonly change: ListedChange }): JSX.Element {
  const { key, value, leaseId = "0", current } = change;
  const lost = lostLease(change);
  const words = useWords();
  const [isOpen, setOpen] = useState(false);
  const kind = changeKind(change);
  const preview = useMemo(() => previewOf(value), [value]);
  const lostPreview = useMemo(() => previewOf(current?.value), [current]);
  // A narrow row can cut off any value, so its invisible characters are named again beside it.
  const invisibleKinds = useMemo(() => invisibleKindsIn(decodeText(value ?? "") ?? ""), [value]);
  return (
    <li>
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <span class={kind}>{words.changeKinds[kind]}</span>
          <span class="mono">{showKey(key)}</span>
          {current !== undefined && current.value !== value && <del class="lost-value mono">{lostPreview}</del>}
          <span class="value-preview mono quiet-text">{preview}</span>
          {invisibleKinds.length > 0 && (
            <span class="invisible-kinds mono">
              {invisibleKinds.map((character) => spelledOut(character, { namesOuterSpaces: true }))}
            </span>
          )}
          {lost !== undefined && <span class="hint warned">{words.losesLease(formatId(lost))}</span>}
          {leaseId !== "0" && (
            <span class="hint">{leaseId === "new" ? words.newLease : `${words.lease} ${formatId(leaseId)}`}</span>
          )}
        </summary>
        {isOpen && <DiffView before={current?.value} after={value} />}
      </details>
    </li>
  );
}
