/** Previews what restoring a folder to an earlier revision would change, and writes that. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type ByteText, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { UndoHint } from "../keys/undo-hint.js";
import { Dialog } from "../parts/dialog.js";
import { Failure, Notice } from "../parts/notice.js";
import { Outcome } from "../parts/outcome.js";
import { useAction } from "../parts/use-action.js";
import { useRequest } from "../parts/use-request.js";
import { ChangeList } from "./change-list.js";
import { changeKind } from "./listed-change.js";
import { planRestore, type RestorePlan, writeRestore } from "./restore-folder.js";

export interface RestoreDialogProps {
  readonly prefix: ByteText;
  readonly revision: number;
  readonly onClose: () => void;
}

export function RestoreDialog({ prefix, revision, onClose }: RestoreDialogProps): JSX.Element {
  const words = useWords();
  const { api, preferences, whereabouts } = useConsole();
  const shownRevision = formatNumber(revision, useCell(preferences.language));
  const title = words.restoreTo(prefix === "" ? undefined : showKey(prefix), shownRevision);
  const action = useAction(title);
  const {
    value: plan,
    error,
    isWaiting,
  } = useRequest((signal) => planRestore(api, prefixRange(prefix), revision, signal), [api, prefix, revision]);
  /** Undefined until the user confirms. */
  const [done, setDone] = useState<number>();
  const [undoRevision, setUndoRevision] = useState(0);
  const changes = plan?.changes ?? [];
  const write = (): void => {
    setDone(0);
    setUndoRevision(api.position.value?.revision ?? 0);
    action.run((signal) => writeRestore(api, changes, signal, setDone));
  };
  const isComplete = done === changes.length;
  const leave = (): void => {
    onClose();
    if (isComplete) whereabouts.go({ page: "folder", prefix });
  };
  const close = action.isPending ? action.stop : leave;
  return (
    <Dialog title={title} onClose={close} isWide={done === undefined && changes.length > 0}>
      {isWaiting && <p class="quiet-text">{words.loading}</p>}
      {error !== undefined && <Failure error={error} />}
      {!isWaiting && error === undefined && plan === undefined && <Notice kind="bad">{words.restoreTooLarge}</Notice>}
      {plan !== undefined && done === undefined && <Preview plan={plan} />}
      {action.isPending && <progress max={changes.length} value={done} aria-label={words.writing} />}
      {done !== undefined && !action.isPending && (
        <Outcome kind={isComplete ? "good" : "past"} error={action.error}>
          <p>
            {words.restoredCount(done)} {!isComplete && words.restoreIncomplete}
          </p>
          {done > 0 && <UndoHint prefix={prefix} revision={undoRevision} onLeave={onClose} />}
        </Outcome>
      )}
      <div class="actions">
        {done === undefined && changes.length > 0 && (
          <button type="button" class="button danger filled" onClick={write}>
            {words.restoreCount(changes.length)}
          </button>
        )}
        <button type="button" class="button" onClick={close}>
          {action.isPending ? words.stop : done === undefined ? words.cancel : words.close}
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
