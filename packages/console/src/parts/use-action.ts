/**
 * Runs something that writes to the cluster, once at a time, and makes sure that the user learns the outcome. If the
 * component is gone by then, the outcome is shown above the page instead. So it is if the component goes while the outcome
 * is unknown, or has a summary that the user has not dismissed, as when a sign-in replaces the page.
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { type ActionOutcome, type Summary, useConsole } from "../context.js";
import { isOutcomeUnknown } from "../gateway/write-error.js";

/** Called by an action of several steps whenever more has been done. */
export type Summarize = (summary: Summary | undefined) => void;

/** Resolves to false if it did not do all that it was meant to, for example because a comparison failed. */
export type Task = (signal: AbortSignal, summarize: Summarize) => Promise<boolean | undefined>;

export interface Action {
  readonly isPending: boolean;
  /** Of the last attempt. */
  readonly error: unknown;
  /** Of the last attempt; undefined while one is pending. */
  readonly outcome: ActionOutcome | undefined;
  /** From the latest summary of this attempt. */
  readonly doneCount: number;
  /** `onDone` is called after a complete success, unless the component is gone. */
  readonly run: (task: Task, onDone?: () => void) => void;
  /** Stops waiting. A write that is in flight then has an unknown outcome. */
  readonly stop: () => void;
  /** The user has seen the summary, and is closing what shows it. */
  readonly dismiss: () => void;
}

const outcomesMax = 5;

/** `title` names the action when its outcome is shown above the page. */
export function useAction(title: string): Action {
  const { api, outcomes } = useConsole();
  const [state, setState] = useState<Pick<Action, "isPending" | "outcome">>({ isPending: false, outcome: undefined });
  const [doneCount, setDoneCount] = useState(0);
  const running = useRef<AbortController>(undefined);
  const unresolved = useRef<ActionOutcome>(undefined);
  const summarized = useRef<ActionOutcome>(undefined);
  const isGone = useRef(false);
  const report = (outcome: ActionOutcome | undefined): void => {
    if (outcome !== undefined) outcomes.value = [...outcomes.value, outcome].slice(-outcomesMax);
  };
  useEffect(
    () => () => {
      isGone.current = true;
      if (running.current === undefined) report(summarized.current ?? unresolved.current);
    },
    [],
  );
  const finish = (outcome: ActionOutcome, onDone: (() => void) | undefined): void => {
    running.current = undefined;
    // A later attempt that is refused says nothing about an earlier one whose outcome is unknown.
    if (outcome.error === undefined) unresolved.current = undefined;
    else if (isOutcomeUnknown(outcome.error)) unresolved.current = outcome;
    summarized.current = isPartlyDone(outcome) || outcome.summary?.undo !== undefined ? outcome : undefined;
    if (isGone.current) return report(summarized.current ?? unresolved.current ?? outcome);
    setState({ isPending: false, outcome });
    if (!outcome.isComplete || onDone === undefined) return;
    summarized.current = undefined;
    onDone();
  };
  return {
    ...state,
    doneCount,
    error: state.outcome?.error,
    run: (task, onDone) => {
      if (running.current !== undefined) return;
      running.current = new AbortController();
      setState({ isPending: true, outcome: undefined });
      setDoneCount(0);
      let summary: Summary | undefined;
      const summarize: Summarize = (latest) => {
        summary = latest;
        setDoneCount(latest?.doneCount ?? 0);
      };
      task(running.current.signal, summarize).then(
        (result) => finish({ title, summary, isComplete: result !== false, error: undefined }, onDone),
        (caught: unknown) => finish({ title, summary, isComplete: false, error: caught }, onDone),
      );
    },
    stop: () => {
      running.current?.abort();
      api.abandonWrites();
    },
    dismiss: () => {
      summarized.current = undefined;
    },
  };
}

export function isPartlyDone({ summary }: ActionOutcome): boolean {
  return summary !== undefined && summary.doneCount > 0;
}
