/** The outcomes of writes whose form or dialog was left before they were known. */

import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { useConsole, useWords } from "../context.js";
import { FailureText, failureKind } from "../parts/notice.js";
import { Outcome } from "../parts/outcome.js";

export function Outcomes(): JSX.Element {
  const words = useWords();
  const { outcomes } = useConsole();
  return (
    <>
      {useCell(outcomes).map((outcome, index) => {
        const { title, isComplete, error } = outcome;
        const dismiss = (): void => {
          outcomes.value = outcomes.value.filter((each) => each !== outcome);
        };
        return (
          <Outcome key={index} isLate kind={isComplete ? "good" : failureKind(error)}>
            <p>
              <b>{title}</b>{" "}
              <button type="button" class="link" onClick={dismiss}>
                {words.dismiss}
              </button>
            </p>
            {error !== undefined ? (
              <FailureText error={error} />
            ) : (
              <p>{isComplete ? words.done : words.notCompleted}</p>
            )}
          </Outcome>
        );
      })}
    </>
  );
}
