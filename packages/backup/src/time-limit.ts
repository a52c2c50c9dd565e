import type { CancelSignal } from "@etcd-ts/client";
import { throwIfAborted } from "./checksum.js";
import { BackupError } from "./error.js";

export interface TimeLimit {
  readonly limitMs: number;
  /** The `BackupError` has this message when the time is up. */
  readonly message: string;
  readonly signal: CancelSignal | undefined;
}

/** Node's timers fire at once when they are set for longer. */
const timerMsMax = 2 ** 31 - 1;

/** Aborts the signal that `run` gets when the time is up. Each call of `progressed` starts the time anew, or sets another. */
export async function withTimeLimit<Result>(
  { limitMs, message, signal }: TimeLimit,
  run: (signal: AbortSignal, progressed: (ms?: number) => void) => Promise<Result>,
): Promise<Result> {
  throwIfAborted(signal);
  const controller = new AbortController();
  const abort = (): void => controller.abort(signal?.reason);
  const expire = (): void => controller.abort(new BackupError(message));
  let timer: NodeJS.Timeout | undefined = setTimeout(expire, Math.min(limitMs, timerMsMax));
  const progressed = (ms = limitMs): void => {
    clearTimeout(timer);
    timer &&= setTimeout(expire, Math.min(ms, timerMsMax));
  };
  signal?.addEventListener("abort", abort);
  try {
    return await run(controller.signal, progressed);
  } catch (error) {
    throw controller.signal.aborted ? controller.signal.reason : error;
  } finally {
    clearTimeout(timer);
    timer = undefined;
    signal?.removeEventListener("abort", abort);
  }
}
