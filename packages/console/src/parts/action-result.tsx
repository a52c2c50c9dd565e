/** How an action has ended, what its steps have done, and how to undo them. */

import type { ComponentChildren, JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { type ActionOutcome, useConsole, useWords } from "../context.js";
import { FailureText, failureKind } from "./notice.js";
import { Outcome } from "./outcome.js";
import { isPartlyDone } from "./use-action.js";

export interface ActionResultProps {
  readonly outcome: ActionOutcome;
  /** Closes the dialog that shows the result. The outcome then moves above the page until it is undone. */
  readonly onUndo?: () => void;
  readonly isLate?: boolean;
  /** A heading. */
  readonly children?: ComponentChildren;
}

export function ActionResult({ outcome, onUndo, isLate = false, children }: ActionResultProps): JSX.Element {
  const words = useWords();
  const { preferences, session, undoing } = useConsole();
  const language = useCell(preferences.language);
  const isSignedOut = useCell(session.access).kind === "signed-out";
  const { isComplete, error, summary } = outcome;
  const isPartial = isPartlyDone(outcome);
  const text = summary?.text ?? (isComplete ? words.done : words.notCompleted);
  const undo = (): void => {
    onUndo?.();
    undoing.value = outcome;
  };
  return (
    <Outcome isLate={isLate} kind={isComplete ? "good" : error === undefined ? "past" : failureKind(error)}>
      {children}
      {(error === undefined || isPartial) && <p>{text}</p>}
      {error !== undefined && <FailureText error={error} isPartial={isPartial} />}
      {summary?.undo !== undefined && (
        <p class="undo">
          {words.undoHow(formatNumber(summary.undo.revision, language))}{" "}
          {!isSignedOut && (
            <button type="button" class="link" onClick={undo}>
              {words.undo}
            </button>
          )}
        </p>
      )}
    </Outcome>
  );
}
