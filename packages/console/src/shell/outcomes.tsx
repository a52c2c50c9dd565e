/** The outcomes of writes whose form or dialog is gone, and the undo of one of them. */

import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { type ActionOutcome, type Console, useConsole, useWords } from "../context.js";
import { ActionResult } from "../parts/action-result.js";
import { RestoreDialog } from "../transfer/restore-dialog.js";

export function Outcomes(): JSX.Element {
  const words = useWords();
  const { outcomes } = useConsole();
  return (
    <>
      {useCell(outcomes).map((outcome, index) => (
        <ActionResult key={index} outcome={outcome} isLate>
          <p>
            <b>{outcome.title}</b>{" "}
            <button type="button" class="link" onClick={() => dismiss(outcomes, outcome)}>
              {words.dismiss}
            </button>
          </p>
        </ActionResult>
      ))}
    </>
  );
}

/** The outcome stays above the page until all of it is undone. */
export function UndoDialog(): JSX.Element | null {
  const words = useWords();
  const { outcomes, undoing } = useConsole();
  const outcome = useCell(undoing);
  const close = (): void => {
    undoing.value = undefined;
  };
  useEffect(() => close, []);
  const undo = outcome?.summary?.undo;
  if (outcome === undefined || undo === undefined) return null;
  return (
    <RestoreDialog
      key={undo}
      {...undo}
      title={words.undoTitle(outcome.title)}
      onRestored={() => dismiss(outcomes, outcome)}
      onClose={close}
    />
  );
}

function dismiss(outcomes: Console["outcomes"], outcome: ActionOutcome): void {
  outcomes.value = outcomes.value.filter((each) => each !== outcome);
}
