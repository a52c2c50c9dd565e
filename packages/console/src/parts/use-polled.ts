/** Keeps what a page shows current by reading it again. */

import { useEffect, useState } from "preact/hooks";
import { pause } from "../basics/pause.js";

export interface Polled<Value> {
  /** The last one, also after a failure. */
  readonly value: Value | undefined;
  /** Of the last attempt. */
  readonly error: unknown;
  /** Reads at once. */
  readonly again: () => void;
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
  const [state, setState] = useState<Omit<Polled<Value>, "again">>({ value: undefined, error: undefined });
  const [round, setRound] = useState(0);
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
    document.addEventListener("visibilitychange", () => document.hidden || setRound(round + 1), { signal });
    return () => controller.abort();
  }, [isPaused, round, ...inputs]);
  return { ...state, again: () => setRound((before) => before + 1) };
}
