/**
 * Deletes all that begins with a prefix: says how many keys that are, has the prefix typed, and deletes them in steps
 * that hold up nobody else. What was written after the count is not deleted, and ends it.
 */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type ByteText, parseKey, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { type ActionOutcome, type Summary, useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { ActionResult } from "../parts/action-result.js";
import { Dialog } from "../parts/dialog.js";
import { Failure, Notice } from "../parts/notice.js";
import { useAction } from "../parts/use-action.js";
import { useRequest } from "../parts/use-request.js";
import { countLeased, type Deleted, deleteInSteps } from "./delete-in-steps.js";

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
  const { isPending, outcome } = action;
  const range = prefixRange(prefix);
  const counted = useRequest(
    async (signal) => {
      const page = await api.range({ ...range, limit: 1, keysOnly: true }, signal);
      return { ...page, leasedCount: await countLeased(api, range, page, signal) };
    },
    [api, prefix],
  );
  const close = (): void => {
    if (isPending) return action.stop();
    action.dismiss();
    onClose();
  };
  const { count = 0, revision = 0, leasedCount } = counted.value ?? {};
  const shownCount = formatNumber(count, language);
  const summaryOf = useSummaryOf(count, outcome);
  const run = (): void =>
    action.run((signal, summarize) => {
      summarize(outcome?.summary);
      return deleteInSteps(api, range, { revision, signal }, (deleted) => summarize(summaryOf(deleted)));
    });
  const isConfirmed = count <= typedAbove || parseKey(typed) === prefix;
  // It can be tried again until a step is known to have been applied or overtaken.
  const isAsking = action.doneCount === 0 && (outcome === undefined || outcome.error !== undefined);
  return (
    <Dialog title={words.deleteFolder} onClose={close}>
      <p class="mono">{showKey(prefix)}…</p>
      {counted.error !== undefined && <Failure error={counted.error} retry={counted.again} />}
      {counted.value !== undefined && isAsking && (
        <>
          <p>{words.willDelete(count, shownCount)}</p>
          {leasedCount !== 0 && <Notice kind="past">{words.leasedNotUndone(leasedCount)}</Notice>}
        </>
      )}
      {isAsking && count > typedAbove && <PrefixField typed={typed} setTyped={setTyped} />}
      {isPending && <progress max={count} value={action.doneCount} aria-label={words.deleting} />}
      {outcome !== undefined && <ActionResult outcome={outcome} onUndo={onClose} />}
      <div class="actions">
        {isAsking && (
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
          {isPending ? words.stop : isAsking ? words.cancel : words.close}
        </button>
      </div>
    </Dialog>
  );
}

/** `count` keys are to be deleted, and `outcome` is that of the attempt before. */
function useSummaryOf(count: number, outcome: ActionOutcome | undefined): (deleted: Deleted) => Summary {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  return ({ count: doneCount, state, undo }: Deleted): Summary => {
    const isShort = state === "done" && doneCount < count;
    const done = isShort ? words.allGone : words.deletedCount(doneCount, formatNumber(doneCount, language));
    const rest = { done: "", overtaken: ` ${words.stoppedByWrites}`, running: ` ${words.restNotDeleted}` }[state];
    // An earlier attempt whose response was lost may have deleted what this one has not.
    const earlier = doneCount < count ? outcome?.summary?.undo : undefined;
    return {
      text: done + rest,
      doneCount,
      undo: earlier ? { ...(undo ?? earlier), revision: earlier.revision } : undo,
    };
  };
}

function PrefixField({
  typed,
  setTyped,
}: {
  readonly typed: string;
  readonly setTyped: (text: string) => void;
}): JSX.Element {
  const words = useWords();
  return (
    <label class="field">
      <span>{words.typeToConfirm}</span>
      <input
        class="mono"
        value={typed}
        spellcheck={false}
        onInput={({ currentTarget }) => setTyped(currentTarget.value)}
      />
    </label>
  );
}
