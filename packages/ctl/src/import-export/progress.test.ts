import { expect, test } from "vitest";
import { withProgress } from "./progress.js";

async function shown(timesMs: readonly number[], { isTerminal = false } = {}) {
  let [text, now] = ["", 0];
  const write = (more: string) => {
    text += more;
  };
  const io = { error: write, terminal: isTerminal ? { columns: 60, write } : undefined };
  const work = async (show) => {
    for (const [index, time] of timesMs.entries()) {
      now = time;
      show(index + 1, timesMs.length);
    }
  };
  await withProgress(io, "Writing", work, () => now);
  return text;
}

test("a quick step shows nothing", async () => {
  expect([await shown([10, 900]), await shown([10, 900], { isTerminal: true })]).toEqual(["", ""]);
});

test("a log gets a line every five seconds", async () => {
  expect(await shown([1000, 5000, 6000, 10_000])).toBe("Writing: 2 of 4 keys\nWriting: 4 of 4 keys\n");
});

test("a terminal gets a bar, which ends its line", async () => {
  expect(await shown([1000, 2000], { isTerminal: true })).toMatch(/^Writing:\n\r1 \/ 2 .*\r2 \/ 2 .*100%.*\n$/s);
});
