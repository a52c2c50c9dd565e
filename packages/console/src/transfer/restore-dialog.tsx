/** Previews what restoring keys to an earlier revision would change, and writes that. */

import type { JSX } from "preact";
import { useConsole, useWords } from "../context.js";
import { ActionResult } from "../parts/action-result.js";
import { Dialog } from "../parts/dialog.js";
import { Failure, Notice } from "../parts/notice.js";
import { useAction } from "../parts/use-action.js";
import { useRequest } from "../parts/use-request.js";
import { ChangeList } from "./change-list.js";
import { changeKind } from "./listed-change.js";
import { planRestore, type RestorePlan, writeRestore } from "./restore-folder.js";
import { type Scope, withUndo } from "./undo.js";

export interface RestoreDialogProps {
  readonly title: string;
  /** It must not change while the dialog is open. */
  readonly scope: Scope;
  readonly revision: number;
  /** Called after `onClose` if all was restored. */
  readonly onRestored: () => void;
  readonly onClose: () => void;
}

export function RestoreDialog({ title, scope, revision, onRestored, onClose }: RestoreDialogProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const { run, stop, dismiss, isPending, outcome, doneCount } = useAction(title);
  const {
    value: plan,
    error,
    isWaiting,
  } = useRequest((signal) => planRestore(api, scope, revision, signal), [api, revision]);
  const changes = plan?.changes ?? [];
  const isPreview = !isPending && outcome === undefined;
  const textAfter = (count: number): string =>
    count === changes.length ? words.restoredCount(count) : words.restoreIncomplete(count, changes.length);
  const write = (): void =>
    run((signal, summarize) =>
      withUndo(
        api,
        (writer) => writeRestore(writer, changes, signal),
        (count, undo) => summarize({ text: textAfter(count), doneCount: count, undo }),
      ),
    );
  const leave = (): void => {
    onClose();
    if (outcome?.isComplete) onRestored();
  };
  const close = (): void => {
    if (isPending) return stop();
    dismiss();
    leave();
  };
  return (
    <Dialog title={title} onClose={close} isWide={isPreview && changes.length > 0}>
      {isWaiting && <p class="quiet-text">{words.loading}</p>}
      {error !== undefined && <Failure error={error} />}
      {!isWaiting && error === undefined && plan === undefined && <Notice kind="bad">{words.restoreTooLarge}</Notice>}
      {plan !== undefined && isPreview && <Preview plan={plan} />}
      {isPending && <progress max={changes.length} value={doneCount} aria-label={words.writing} />}
      {outcome !== undefined && <ActionResult outcome={outcome} onUndo={leave} />}
      <div class="actions">
        {isPreview && changes.length > 0 && (
          <button type="button" class="button danger filled" onClick={write}>
            {words.restoreCount(changes.length)}
          </button>
        )}
        <button type="button" class="button" onClick={close}>
          {isPending ? words.stop : isPreview ? words.cancel : words.close}
        </button>
      </div>
    </Dialog>
  );
}

function Preview({ plan: { changes, leasedCount } }: { readonly plan: RestorePlan }): JSX.Element {
  const words = useWords();
  const count = (kind: string): number => changes.filter((change) => changeKind(change) === kind).length;
  return (
    <>
      <p>{words.restorePlan(count("created"), count("changed"), count("deleted"))}</p>
      {leasedCount > 0 && <Notice kind="plain">{words.restoreLeased(leasedCount)}</Notice>}
      <ChangeList changes={changes} />
    </>
  );
}
