/**
 * Reads from the disk that one reader waits for. Reading a row that is not in memory would block the event loop. So a
 * reader first asks the backend to fetch the rows that it needs, and goes on when none of its fetches is pending.
 *
 * A fetch only saves time: every read gives the same result without it.
 */

/** Who waits for fetches. */
export interface RowReader {
  /** The flow whose fair share of the disk the reads count towards. Undefined for apply, whose reads go first. */
  readonly flow: string | undefined;
  /** Once this is true, the fetches that have not begun end without a read. */
  hasEnded?(): boolean;
}

export class Fetches {
  readonly reader: RowReader;
  #pending = 0;
  #callbacks: (() => void)[] = [];

  constructor(reader: RowReader) {
    this.reader = reader;
  }

  get pending(): number {
    return this.#pending;
  }

  /** Counts one more fetch. The backend calls the result once, when that has ended in any way. */
  begin(): () => void {
    this.#pending++;
    return () => {
      if (--this.#pending === 0) for (const callback of this.#callbacks.splice(0)) callback();
    };
  }

  /** Calls back when none is pending; at once if that is so now. */
  whenDone(callback: () => void): void {
    if (this.#pending === 0) callback();
    else this.#callbacks.push(callback);
  }
}
