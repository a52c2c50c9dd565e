/**
 * Runs something that writes to the cluster, once at a time, and makes sure that the user learns the outcome. If the
 * component is gone by then, or goes while the outcome is unknown, the outcome is shown above the page instead.
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { type ActionOutcome, useConsole } from "../context.js";
import { isOutcomeUnknown } from "../gateway/write-error.js";

/** Resolves to false if it did not do all that it was meant to, for example because a comparison failed. */
export type Task = (signal: AbortSignal) => Promise<boolean | undefined>;

export interface Action {
  readonly isPending: boolean;
  /** Of the last attempt. */
  readonly error: unknown;
  /** `onDone` is called after a complete success, unless the component is gone. */
  readonly run: (task: Task, onDone?: () => void) => void;
  /** Stops waiting. A write that is in flight then has an unknown outcome. */
  readonly stop: () => void;
}

const outcomesMax = 5;

/** `title` names the action when its outcome is shown above the page. */
export function useAction(title: string): Action {
  const { api, outcomes } = useConsole();
  const [{ isPending, error }, setState] = useState({ isPending: false, error: undefined as unknown });
  const running = useRef<AbortController>(undefined);
  const unresolved = useRef<ActionOutcome>(undefined);
  const isGone = useRef(false);
  const report = (outcome: ActionOutcome): void => {
    outcomes.value = [...outcomes.value, outcome].slice(-outcomesMax);
  };
  useEffect(
    () => () => {
      isGone.current = true;
      if (running.current === undefined && unresolved.current !== undefined) report(unresolved.current);
    },
    [],
  );
  const finish = (outcome: ActionOutcome, onDone: (() => void) | undefined): void => {
    running.current = undefined;
    // A later attempt that is refused says nothing about an earlier one whose outcome is unknown.
    if (outcome.error === undefined) unresolved.current = undefined;
    else if (isOutcomeUnknown(outcome.error)) unresolved.current = outcome;
    if (isGone.current) return report(unresolved.current ?? outcome);
    setState({ isPending: false, error: outcome.error });
    if (outcome.isComplete) onDone?.();
  };
  return {
    isPending,
    error,
    run: (task, onDone) => {
      if (running.current !== undefined) return;
      running.current = new AbortController();
      setState({ isPending: true, error: undefined });
      task(running.current.signal).then(
        (result) => finish({ title, isComplete: result !== false, error: undefined }, onDone),
        (caught: unknown) => finish({ title, isComplete: false, error: caught }, onDone),
      );
    },
    stop: () => {
      running.current?.abort();
      api.abandonWrites();
    },
  };
}
