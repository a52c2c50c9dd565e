/** The keys that an import or a restore would change. Each opens to show its difference. */

import type { EntryLease } from "@etcd-ts/ctl/transfer";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { type ByteText, decodeText, showKey } from "../basics/bytes.js";
import { formatId } from "../basics/format.js";
import { useWords } from "../context.js";
import type { KeyValue } from "../gateway/api.js";
import { DiffView } from "../values/diff-view.js";
import { beginningOf } from "../values/preview.js";
import { invisibleKindsIn, spelledOut } from "../values/spelled-out.js";

export interface ListedChange {
  readonly key: ByteText;
  /** Undefined for a delete. */
  readonly value: ByteText | undefined;
  readonly current: KeyValue | undefined;
  readonly lease?: EntryLease | undefined;
}

/** Changes that are listed; all are written. */
const listedMax = 200;

export function changeKind({ value, current }: ListedChange): "created" | "changed" | "deleted" {
  return value === undefined ? "deleted" : current === undefined ? "created" : "changed";
}

export function ChangeList({ changes }: { readonly changes: readonly ListedChange[] }): JSX.Element {
  const words = useWords();
  return (
    <>
      <ul class="plan">
        {changes.slice(0, listedMax).map((change) => (
          <ChangeRow key={change.key} change={change} />
        ))}
      </ul>
      {changes.length > listedMax && <p class="quiet-text">{words.andMore(changes.length - listedMax)}</p>}
    </>
  );
}

function ChangeRow({ change }: { readonly change: ListedChange }): JSX.Element {
  const { key, value, lease, current } = change;
  const words = useWords();
  const [isOpen, setOpen] = useState(false);
  const kind = changeKind(change);
  const preview = useMemo(() => spelledOut(beginningOf(value ?? "") ?? "", { namesOuterSpaces: true }), [value]);
  // A narrow row can cut off any value, so its invisible characters are named again beside it.
  const invisibleKinds = useMemo(() => invisibleKindsIn(decodeText(value ?? "") ?? ""), [value]);
  return (
    <li>
      <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>
          <span class={kind}>{words.changeKinds[kind]}</span>
          <span class="mono">{showKey(key)}</span>
          <span class="value-preview mono quiet-text">{preview}</span>
          {invisibleKinds.length > 0 && (
            <span class="invisible-kinds mono">
              {invisibleKinds.map((character) => spelledOut(character, { namesOuterSpaces: true }))}
            </span>
          )}
          {lease !== undefined && <span class="hint">{`${words.lease} ${formatId(lease.id)}`}</span>}
        </summary>
        {isOpen && <DiffView before={current?.value} after={value} />}
      </details>
    </li>
  );
}
