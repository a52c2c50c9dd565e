/**
 * Deletes all that begins with a prefix: says how many keys that are, has the prefix typed, and deletes them in steps
 * that hold up nobody else. What was written after the count is not deleted, and ends it.
 */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type ByteText, parseKey, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { Dialog } from "../parts/dialog.js";
import { Failure } from "../parts/notice.js";
import { Outcome } from "../parts/outcome.js";
import { useAction } from "../parts/use-action.js";
import { useRequest } from "../parts/use-request.js";
import { type Deleted, deleteInSteps } from "./delete-in-steps.js";
import { UndoHint } from "./undo-hint.js";

/** Above so many keys, the prefix has to be typed. */
const typedAbove = 1;

export function DeleteFolder({
  prefix,
  onClose,
}: {
  readonly prefix: ByteText;
  readonly onClose: () => void;
}): JSX.Element {
  const words = useWords();
  const { api, preferences } = useConsole();
  const language = useCell(preferences.language);
  const action = useAction(`${words.delete} ${showKey(prefix)}…`);
  const [typed, setTyped] = useState("");
  const [deleted, setDeleted] = useState<Deleted>();
  const { error, isPending } = action;
  const counted = useRequest(
    async (signal) => {
      const { count, revision } = await api.range({ ...prefixRange(prefix), limit: 1, keysOnly: true }, signal);
      return { count, revision };
    },
    [api, prefix],
  );
  const close = isPending ? action.stop : onClose;
  const { count = 0, revision = 0 } = counted.value ?? {};
  const run = (): void =>
    action.run((signal) => deleteInSteps(api, prefixRange(prefix), { revision, signal }, setDeleted));
  const isConfirmed = count <= typedAbove || parseKey(typed) === prefix;
  const shownCount = formatNumber(count, language);
  return (
    <Dialog title={words.deleteFolder} onClose={close}>
      <p class="mono">{showKey(prefix)}…</p>
      {counted.error !== undefined && <Failure error={counted.error} />}
      {counted.value !== undefined && deleted === undefined && <p>{words.willDelete(count, shownCount)}</p>}
      {deleted === undefined && count > typedAbove && (
        <label class="field">
          <span>{words.typeToConfirm}</span>
          <input
            class="mono"
            value={typed}
            spellcheck={false}
            onInput={({ currentTarget }) => setTyped(currentTarget.value)}
          />
        </label>
      )}
      {isPending && <progress max={count} value={deleted?.count ?? 0} aria-label={words.deleting} />}
      {!isPending && (deleted !== undefined || error !== undefined) && (
        <Outcome kind={deleted?.state === "done" ? "good" : "past"} error={error}>
          {deleted !== undefined && <Result deleted={deleted} />}
          <UndoHint prefix={prefix} revision={revision} onLeave={onClose} />
        </Outcome>
      )}
      <div class="actions">
        {deleted === undefined && (
          <button
            type="button"
            class="button danger filled"
            disabled={isPending || !isConfirmed || count === 0}
            onClick={run}
          >
            {words.deleteCount(count, shownCount)}
          </button>
        )}
        <button type="button" class="button" onClick={close}>
          {isPending ? words.stop : deleted === undefined ? words.cancel : words.close}
        </button>
      </div>
    </Dialog>
  );
}

function Result({ deleted: { count, state } }: { readonly deleted: Deleted }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  return (
    <p>
      {words.deletedCount(count, formatNumber(count, language))} {state === "overtaken" && words.stoppedByWrites}
      {state === "running" && words.restNotDeleted}
    </p>
  );
}
