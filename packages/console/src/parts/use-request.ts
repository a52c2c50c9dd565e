/**
 * Sends a request when a component mounts and whenever its inputs change, and drops outdated responses. It retries while
 * no member can respond.
 */

import { useCallback, useEffect, useState } from "preact/hooks";
import { pause } from "../basics/pause.js";
import { isTemporary } from "../gateway/failure-cause.js";
import { retryMs } from "../gateway/watch.js";

export interface RequestState<Value> {
  /** The last one, also while another is on its way. */
  readonly value: Value | undefined;
  readonly error: unknown;
  readonly isWaiting: boolean;
  readonly again: () => void;
}

/** `inputs` are what `ask` depends on, as for `useEffect`. */
export function useRequest<Value>(
  ask: (signal: AbortSignal) => Promise<Value>,
  inputs: readonly unknown[],
): RequestState<Value> {
  const [state, setState] = useState<Omit<RequestState<Value>, "again">>({
    value: undefined,
    error: undefined,
    isWaiting: true,
  });
  const [round, setRound] = useState(0);
  const again = useCallback(() => setRound((before) => before + 1), []);
  useEffect(() => {
    const controller = new AbortController();
    const retry = (): void => {
      if (!controller.signal.aborted) again();
    };
    setState((before) => ({ ...before, isWaiting: true }));
    ask(controller.signal).then(
      (value) => {
        if (!controller.signal.aborted) setState({ value, error: undefined, isWaiting: false });
      },
      (error: unknown) => {
        if (controller.signal.aborted) return;
        setState({ value: undefined, error, isWaiting: false });
        if (isTemporary(error)) void pause(retryMs, controller.signal).then(retry);
      },
    );
    return () => controller.abort();
  }, [...inputs, round]);
  return { ...state, again };
}
