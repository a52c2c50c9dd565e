/** What a `LineWriter` writes to. */

export interface Outcome {
  /** The bytes behind these were lost. */
  readonly writtenBytes: number;
  readonly error?: string;
}

/** Whole lines that are on their way to an output. */
export interface Batch {
  readonly bytes: Uint8Array;
  /** Called once, when the lines were written or lost. It must not call the output. */
  done(outcome: Outcome): void;
}

/** Writes batches in order. No method throws. The caller limits how much it sends. */
export interface Output {
  send(batch: Batch): void;
  /** Makes progress without the event loop, which does not run while the process exits. */
  poll(): void;
  close(): void;
}

export const lineFeed = 0x0a;

export function errorCode(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? "";
}
