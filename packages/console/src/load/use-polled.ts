import { useEffect, useState } from "preact/hooks";
import { pause } from "../basics/pause.js";

export interface Polled<Value> {
  /** The last one, also after a failure. */
  readonly value: Value | undefined;
  /** Of the last attempt. */
  readonly error: unknown;
}

export interface Polling {
  readonly pauseMs: number;
  readonly isPaused?: boolean;
}

const retryMs = 2000;

/** Reads again and again while the tab is visible, and at once when one of `inputs` changes. */
export function usePolled<Value>(
  read: (before: Value | undefined, signal: AbortSignal) => Promise<Value>,
  { pauseMs, isPaused = false }: Polling,
  inputs: readonly unknown[],
): Polled<Value> {
  const [state, setState] = useState<Polled<Value>>({ value: undefined, error: undefined });
  useEffect(() => {
    if (isPaused) return undefined;
    const controller = new AbortController();
    const { signal } = controller;
    const run = async (): Promise<void> => {
      let { value } = state;
      while (!signal.aborted) {
        let error: unknown;
        try {
          if (!document.hidden) value = await read(value, signal);
        } catch (caught) {
          error = caught;
        }
        if (!signal.aborted && !document.hidden) setState({ value, error });
        await pause(error === undefined && !document.hidden ? pauseMs : retryMs, signal);
      }
    };
    void run();
    return () => controller.abort();
  }, [isPaused, ...inputs]);
  return state;
}
