/** How far a long piece of work is, on one line of a terminal. Without a terminal it shows nothing. */

import type { Terminal } from "./command.js";
import { humanBytes } from "./go-text.js";

/** A terminal shows no more than a few pictures a second, and each costs the work some time. */
const intervalMs = 100;
const barWidthMin = 5;
const barWidthMax = 60;

export interface ProgressOptions {
  /** What `show` comes to in the end; 0 = not known. */
  readonly total: number;
  readonly unit: "bytes" | "count";
  /** Monotonic milliseconds. */
  readonly now?: () => number;
}

export class ProgressBar {
  readonly #terminal: Terminal | undefined;
  #options: ProgressOptions;
  readonly #now: () => number;
  readonly #startedAt: number;
  #shownAt = Number.NEGATIVE_INFINITY;
  #value = 0;

  constructor(terminal: Terminal | undefined, options: ProgressOptions) {
    this.#terminal = terminal;
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
    this.#startedAt = this.#now();
  }

  /** `total` replaces the one from the options, for work whose size becomes known as it goes. */
  show(value: number, total: number = this.#options.total): void {
    if (total !== this.#options.total) this.#options = { ...this.#options, total };
    this.#value = value;
    if (this.#terminal === undefined || this.#now() - this.#shownAt < intervalMs) return;
    this.#draw(this.#terminal);
  }

  /** Leaves the last state on the screen. */
  end(): void {
    if (this.#terminal === undefined) return;
    this.#draw(this.#terminal);
    this.#terminal.write("\n");
  }

  #draw(terminal: Terminal): void {
    this.#shownAt = this.#now();
    const text = progressText(this.#value, this.#shownAt - this.#startedAt, this.#options, terminal.columns);
    // What was there before may have been longer.
    terminal.write(`\r${text}\x1b[K`);
  }
}

/** `4.1 MB / 12 MB [=======>-------------]  34% 8.2 MB/s`, as wide as `columns` allows. */
export function progressText(
  value: number,
  elapsedMs: number,
  { total, unit }: Pick<ProgressOptions, "total" | "unit">,
  columns: number,
): string {
  const shown = (amount: number): string =>
    unit === "bytes" ? humanBytes(Math.round(amount)) : String(Math.round(amount));
  const rate = elapsedMs > 0 ? ` ${shown((value * 1000) / elapsedMs)}/s` : "";
  if (total <= 0) return `${shown(value)}${rate}`;
  const share = Math.min(1, value / total);
  const [left, right] = [
    `${shown(value)} / ${shown(total)} `,
    ` ${String(Math.floor(share * 100)).padStart(3)}%${rate}`,
  ];
  // One column stays free: some terminals begin a new line at the last one.
  const width = Math.min(barWidthMax, columns - 1 - left.length - right.length - "[]".length);
  if (width < barWidthMin) return `${left.trimEnd()}${right}`.slice(0, Math.max(0, columns - 1));
  const filled = Math.round(share * width);
  const bar = filled === width ? "=".repeat(width) : `${"=".repeat(Math.max(0, filled - 1))}>`.padEnd(width, "-");
  return `${left}[${bar}]${right}`;
}
