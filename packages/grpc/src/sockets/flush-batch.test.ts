import { expect, onTestFinished, test, vi } from "vitest";
import { FlushBatch } from "./flush-batch.js";
import { loopBudget } from "./loop-budget.js";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("flushes in the order of waking, behind the promise jobs of the turn", async () => {
  const order: string[] = [];
  const flushes = new FlushBatch();
  flushes.add({ flush: () => order.push("first") });
  void Promise.resolve()
    .then(() => order.push("job"))
    .then(() => flushes.add({ flush: () => order.push("second") }));
  expect(order).toEqual([]);
  await turn();
  expect(order).toEqual(["job", "first", "second"]);
});

test("flushes at once when asked to, and not again", async () => {
  const order: string[] = [];
  const flushes = new FlushBatch();
  flushes.add({ flush: () => order.push("early") });
  flushes.run();
  expect(order).toEqual(["early"]);
  flushes.add({ flush: () => order.push("late") });
  expect(order).toEqual(["early"]);
  await turn();
  expect(order).toEqual(["early", "late"]);
});

test("flushes right behind work that it was given, and what that flush wakes as ever", async () => {
  const order: string[] = [];
  const flushes = new FlushBatch();
  const flush = (): void => {
    order.push("first");
    flushes.add({ flush: () => order.push("woken") });
  };
  flushes.runAfter(() => {
    flushes.add({ flush });
    order.push("work");
  });
  expect(order).toEqual(["work", "first"]);
  await turn();
  expect(order).toEqual(["work", "first", "woken"]);
});

test("what is woken by a flush is flushed too", async () => {
  const order: string[] = [];
  const flushes = new FlushBatch();
  flushes.add({
    flush: () => {
      order.push("first");
      flushes.add({ flush: () => order.push("its own") });
    },
  });
  await turn();
  expect(order).toEqual(["first", "its own"]);
});

test.each([
  [0, 8],
  [1000, 20],
])(
  "after other work of %i ms, sockets with a backlog are filled %i times in an iteration",
  async (otherMs, expected) => {
    let [nowMs, flushed] = [0, 0];
    vi.spyOn(performance, "now").mockImplementation(() => nowMs);
    vi.spyOn(loopBudget, "runningShare").mockReturnValue(1);
    onTestFinished(() => void vi.restoreAllMocks());
    loopBudget.configure({ heartbeatMs: 100, electionTimeoutMs: 1000 });
    const flushes = new FlushBatch();
    const full = { flush: () => void (++flushed < 400 && flushes.refill(full)) };
    const other = { flush: () => void (++flushed < 400 && flushes.refill(other)) };
    flushes.add(full);
    flushes.add(other);
    const counts = [];
    while (flushed < 400) {
      const before = flushed;
      nowMs += otherMs;
      await turn();
      counts.push(flushed - before);
    }
    expect(new Set(counts.slice(2, -1))).toEqual(new Set([expected]));
  },
);
