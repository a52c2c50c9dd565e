import { setImmediate } from "node:timers/promises";
import { beforeEach, describe, expect, test } from "vitest";
import type { Clock } from "../env.js";
import { QueueMetrics } from "../metrics/queue-metrics.js";
import { FairQueue } from "./fair-queue.js";
import type { WorkQueueName } from "./limits.js";
import { Scheduler, type SchedulerClock } from "./scheduler.js";
import { runSlices, Slices, whenDone } from "./slices.js";

let nowMs: number;
let deferred: (() => void)[];
let clock: SchedulerClock;
let metrics: QueueMetrics;
let scheduler: Scheduler;
let usedMs: Record<string, number>;

beforeEach(() => {
  nowMs = 0;
  deferred = [];
  usedMs = {};
  clock = { now: () => nowMs, defer: (callback) => void deferred.push(callback) };
  metrics = new QueueMetrics();
  scheduler = new Scheduler(clock, metrics);
});

/** Returns how long the iteration took. */
function iterate(): number {
  const beganMs = nowMs;
  for (const callback of deferred.splice(0)) callback();
  return nowMs - beganMs;
}

function spend(name: string, ms: number): void {
  nowMs += ms;
  usedMs[name] = (usedMs[name] ?? 0) + ms;
}

/** Work that never ends. */
function keepBusy(queue: WorkQueueName, flow: string, sliceMs: number): void {
  const step = (): void => {
    spend(flow, sliceMs);
    scheduler.queues[queue].defer(step, flow);
  };
  scheduler.queues[queue].defer(step, flow);
}

describe("the scheduler", () => {
  test("runs work at once, and schedules nothing, while the budget lasts", () => {
    scheduler.queues.reads.run(() => spend("a", 1));
    expect([usedMs, deferred]).toEqual([{ a: 1 }, []]);
  });

  test("gives all queues one budget, by weight, and starves none", () => {
    for (const queue of ["reads", "json", "bulk"] as const) for (let i = 0; i < 50; i++) keepBusy(queue, queue, 0.5);
    keepBusy("background", "background", 2);
    for (let i = 0; i < 1000; i++) expect(iterate()).toBeLessThan(4);
    const shares = ["reads", "json", "bulk", "background"].map((name) =>
      Math.round((15 * (usedMs[name] ?? 0)) / nowMs),
    );
    expect(shares).toEqual([8, 4, 2, 1]);
  });

  test("lets gets take more of an iteration, but not more than their weight beside a list", () => {
    keepBusy("gets", "gets", 0.5);
    expect(iterate()).toBeCloseTo(20, 0);
    keepBusy("bulk", "bulk", 1);
    while (nowMs < 5000) iterate();
    expect((usedMs["bulk"] ?? 0) / nowMs).toBeCloseTo(0.2, 1);
  });

  test.each([
    [0, 2],
    [20, 10],
    [1000, 40],
  ])("after %i ms of unscheduled work gives the queues %i ms", (busyMs, expectedMs) => {
    keepBusy("background", "background", 2);
    spend("writes", busyMs);
    expect(iterate()).toBe(expectedMs);
    expect(iterate()).toBe(2);
  });

  test("keeps gets within the share of the queues", () => {
    keepBusy("gets", "gets", 1);
    spend("writes", 1000);
    expect(iterate()).toBe(40);
  });

  test("divides a long iteration among gets, lists and watchers by weight", () => {
    for (const queue of ["gets", "bulk", "watch-sync"] as const) keepBusy(queue, queue, 1);
    for (let i = 0; i < 3; i++) {
      spend("writes", 1000);
      iterate();
    }
    expect(usedMs).toEqual({ writes: 3000, gets: 80, bulk: 20, "watch-sync": 20 });
  });

  test("runs several slices of a promised task in a long iteration", () => {
    void whenDone(clock, () => void spend("task", 2));
    spend("writes", 20);
    expect(iterate()).toBe(10);
  });

  test("leaves a snapshot a good part of a saturated loop, and no more than its weight", async () => {
    keepBusy("reads", "reads", 1);
    const slices = new Slices(clock as Clock, "transfers");
    void (async () => {
      for (;;) {
        while (!slices.isOver) spend("snapshot", 1);
        await slices.next();
      }
    })();
    while (nowMs < 10_000) {
      spend("writes", 40);
      iterate();
      await setImmediate();
    }
    expect((usedMs["snapshot"] ?? 0) / nowMs).toBeCloseTo(1 / 6, 1);
    expect((usedMs["reads"] ?? 0) / nowMs).toBeCloseTo(1 / 6, 1);
  });

  test("gives flows equal time, whatever the number and size of their requests", () => {
    for (let i = 0; i < 1000; i++) keepBusy("reads", "many", 0.125);
    keepBusy("reads", "large", 2);
    keepBusy("reads", "small", 0.125);
    while (nowMs < 3000) iterate();
    for (const ms of Object.values(usedMs)) expect(ms / 1000).toBeCloseTo(1, 1);
  });

  test("serves a small read in the next iteration, behind any backlog", () => {
    for (let i = 0; i < 10_000; i++) keepBusy("reads", "greedy", 1);
    keepBusy("bulk", "greedy", 1);
    for (let i = 0; i < 100; i++) iterate();
    scheduler.queues.reads.run(() => spend("careful", 0.125), 0, "careful");
    iterate();
    expect(usedMs).toHaveProperty("careful");
  });

  test("lets an idle queue save up nothing", () => {
    keepBusy("bulk", "bulk", 1);
    for (let i = 0; i < 1000; i++) iterate();
    keepBusy("watch-sync", "sync", 1);
    usedMs = {};
    for (let i = 0; i < 10; i++) iterate();
    expect(usedMs).toEqual({ bulk: 10, sync: 10 });
  });

  test("takes the slices of whoever uses its clock, one in an iteration although the clock stands still", () => {
    let slices = 0;
    for (let i = 0; i < 3; i++) runSlices(clock, () => void slices++, expect.unreachable);
    iterate();
    iterate();
    expect([slices, metrics.depth.with("background").value]).toEqual([5, 3]);
  });

  test("goes on after work has thrown", () => {
    scheduler.queues.bulk.defer(() => expect.unreachable("a bug"));
    scheduler.queues.bulk.defer(() => spend("next", 1));
    expect(iterate).toThrow("a bug");
    expect(iterate()).toBe(1);
  });
});

describe("a fair queue", () => {
  test("refuses the flow that filled it, and others only beyond its overflow", () => {
    const queue = new FairQueue<number>("long-reads", clock, metrics);
    while (!queue.rejects("greedy")) queue.push("greedy", 0);
    expect(queue.depth).toBe(10_000);
    for (let i = 0; !queue.rejects(`flow ${i}`); i++) queue.push(`flow ${i}`, 0);
    expect(queue.depth).toBe(12_500);
    expect(metrics.rejections.with("long-reads").value).toBe(2);
  });

  test("keeps the order within a flow, and reports depth and waits", () => {
    const queue = new FairQueue<number>("long-reads", clock, metrics);
    const items = Array.from({ length: 500 }, (_, i) => i);
    for (const item of items) queue.push("a", item);
    expect(metrics.depth.with("long-reads").value).toBe(500);
    nowMs = 2000;
    expect(items.map(() => queue.shift()?.item)).toEqual(items);
    expect([queue.shift(), metrics.depth.with("long-reads").value]).toEqual([undefined, 0]);
    expect(metrics.waitSeconds.with("long-reads")).toMatchObject({ count: 500, sum: 1000 });
  });

  test("passes over flows that are not eligible", () => {
    const queue = new FairQueue<string>("long-reads");
    for (const flow of "abc") queue.push(flow, flow);
    queue.shift();
    queue.charge("c", 10);
    expect(queue.shift(() => false)).toBeUndefined();
    expect(queue.shift((flow) => flow === "c")?.item).toBe("c");
  });
});
