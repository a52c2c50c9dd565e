/** The progress of one step of an import or export: a bar on a terminal, and otherwise lines for a log. A quick step shows nothing. */

import { type Io, ProgressBar } from "@etcd-ts/cli";

const barDelayMs = 1000;
const lineIntervalMs = 5000;

export type ShowProgress = (count: number, total: number) => void;

/** `label` is such as "Writing". `now` gives monotonic milliseconds. */
export async function withProgress<Result>(
  io: Pick<Io, "terminal" | "error">,
  label: string,
  work: (show: ShowProgress) => Promise<Result>,
  now: () => number = () => performance.now(),
): Promise<Result> {
  const { terminal } = io;
  const bar = new ProgressBar(terminal, { total: 0, unit: "count", now });
  let nextAt = now() + (terminal === undefined ? lineIntervalMs : barDelayMs);
  let hasBar = false;
  try {
    return await work((count, total) => {
      if (now() < nextAt) return;
      if (terminal === undefined) {
        io.error(`${label}: ${count}${total > 0 ? ` of ${total}` : ""} keys\n`);
        nextAt = now() + lineIntervalMs;
        return;
      }
      if (!hasBar) io.error(`${label}:\n`);
      hasBar = true;
      bar.show(count, total);
    });
  } finally {
    if (hasBar) bar.end();
  }
}
