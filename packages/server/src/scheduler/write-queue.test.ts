import { expect, test } from "vitest";
import { deadlineExceeded, type Refusal } from "../refusal.js";
import { WriteQueue, type WriteTicket } from "./write-queue.js";

/** A log in virtual time: an entry is committed after a round trip, and applied in order at 100 MB/s. */
class Log {
  nowMs = 0;
  isBehind = false;
  readonly deferred = [];
  readonly queue = new WriteQueue(
    { now: () => this.nowMs, defer: (work) => this.deferred.push(work) },
    () => this.isBehind,
  );
  readonly bytesOf: Record<string, number> = {};
  readonly refusals: Refusal[] = [];
  readonly entries: { readonly atMs: number; readonly ticket: WriteTicket; readonly done: () => void }[] = [];
  roundTripMs: number;

  constructor(roundTripMs = 2) {
    this.roundTripMs = roundTripMs;
  }

  write(flow: string, bytes: number, done = () => {}, isAbandoned = () => false): void {
    const propose = (ticket: WriteTicket): void => {
      const atMs = Math.max(this.nowMs + this.roundTripMs, this.entries.at(-1)?.atMs ?? 0) + bytes / 1e5;
      this.entries.push({ atMs, ticket, done });
    };
    const refuse = (refusal: Refusal): void => void this.refusals.push(refusal);
    const call = {
      arrivedMs: this.nowMs,
      refuse,
      get ended() {
        return isAbandoned();
      },
    };
    const ticket = this.queue.admit(flow, bytes, this.nowMs);
    if (ticket !== undefined) propose(ticket);
    else if (!this.queue.wait(flow, { bytes, arrivedMs: this.nowMs, call, propose, refuse }, bytes)) {
      refuse("requestTooManyRequests");
    }
  }

  callers(flow: string, count: number, bytes: number): void {
    const again = (): void => this.write(flow, bytes, again);
    for (let i = 0; i < count; i++) again();
  }

  advance(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (let entry = this.entries[0]; entry !== undefined && entry.atMs <= untilMs; entry = this.entries[0]) {
      this.entries.shift();
      this.#pass(entry.atMs);
      this.bytesOf[entry.ticket.flow] = (this.bytesOf[entry.ticket.flow] ?? 0) + entry.ticket.bytes;
      this.queue.finished(entry.ticket, this.nowMs, 0);
      entry.done();
    }
    this.#pass(untilMs);
  }

  #pass(untilMs: number): void {
    for (let tickMs = 100 * Math.floor(this.nowMs / 100) + 100; tickMs <= untilMs; tickMs += 100) {
      this.nowMs = tickMs;
      this.queue.tick(tickMs, 7000);
    }
    this.nowMs = untilMs;
  }

  /** 20 small writes a second; returns their latencies. */
  careful(seconds: number): number[] {
    const latencies: number[] = [];
    for (let i = 0; i < 20 * seconds; i++) {
      const beganMs = this.nowMs;
      this.write("careful", 1300, () => void latencies.push(this.nowMs - beganMs));
      this.advance(50);
    }
    return latencies;
  }
}

test.each([
  [256, 100_000, 2, 40],
  [2000, 5000, 2, 12],
  [8, 1_400_000, 2, 48],
  [256, 100_000, 30, 150],
])(
  "beside %d callers of %d bytes, with a round trip of %d ms, a write takes under %d ms",
  (count, bytes, tripMs, msMax) => {
    const log = new Log(tripMs);
    log.careful(3);
    log.callers("greedy", count, bytes);
    const latencies = log.careful(3);
    expect(latencies.length).toBeGreaterThan(55);
    expect(Math.max(...latencies)).toBeLessThan(msMax);
    expect(log.bytesOf["greedy"]).toBeGreaterThan(0.7 * 3000 * 1e5);
    expect(log.refusals).toEqual([]);
  },
);

test("large writes keep their throughput although they take much longer than the small ones before them", () => {
  const log = new Log();
  log.careful(3);
  log.roundTripMs = 10;
  log.callers("greedy", 256, 100_000);
  log.careful(3);
  expect(log.bytesOf["greedy"]).toBeGreaterThan(0.7 * 3000 * 1e5);
});

test("the slow first write of a burst does not count as the latency of an unloaded cluster", () => {
  const log = new Log(100);
  for (let burst = 0; burst < 50; burst++) {
    for (let i = 0; i < 1000; i++) log.write("greedy", 1300);
    log.advance(200);
  }
  log.roundTripMs = 2;
  log.write("careful", 1300);
  log.callers("greedy", 2000, 5000);
  log.careful(1);
  expect(Math.max(...log.careful(1))).toBeLessThan(12);
});

test("a flow that writes alone fills the largest window, unless another member's clients write", () => {
  const log = new Log();
  log.callers("greedy", 256, 100_000);
  expect(log.entries).toHaveLength(168);
  log.queue.sawOtherMember(0);
  log.advance(1000);
  expect(log.entries.length).toBeLessThan(40);
  log.advance(2100);
  expect(log.entries).toHaveLength(168);
});

/** One flow's callers, for each of whose writes two other members apply one as well. */
function throughAllMembers(log: Log, callers: number, bytes: number): void {
  const again = (): void =>
    log.write("client", bytes, () => {
      for (const member of [1, 2]) log.queue.sawOtherMember(log.nowMs, member, bytes);
      again();
    });
  for (let i = 0; i < callers; i++) again();
}

test.each([
  [400, 1300],
  [60, 16_000],
  [30, 100_000],
])("%d callers of %d bytes lose no throughput to writers like them on a slow cluster", (callers, bytes) => {
  const [alone, members, flows] = [new Log(60), new Log(60), new Log(60)];
  alone.callers("client", callers, bytes);
  throughAllMembers(members, callers, bytes);
  for (let flow = 0; flow < 10; flow++) flows.callers(`flow ${flow}`, callers / 10, bytes);
  const total = (log: Log): number => {
    log.advance(5000);
    return Object.values(log.bytesOf).reduce((sum, each) => sum + each);
  };
  const possible = total(alone);
  expect(total(members) / possible).toBeGreaterThan(0.97);
  expect(total(flows) / possible).toBeGreaterThan(0.97);
});

test("a careful flow that joins equal writers is protected after its first write, until it has left", () => {
  const log = new Log();
  throughAllMembers(log, 2000, 5000);
  log.advance(1000);
  const [firstMs, ...laterMs] = log.careful(2);
  expect(firstMs).toBeLessThan(50);
  expect(Math.max(...laterMs)).toBeLessThan(12);
  log.advance(4000);
  expect(log.entries.length).toBeGreaterThan(800);
});

test("so is a careful client of a third member", () => {
  const log = new Log();
  throughAllMembers(log, 2000, 5000);
  log.advance(1000);
  log.queue.sawOtherMember(log.nowMs, 3, 300);
  log.advance(100);
  expect(log.entries.length).toBeLessThan(240);
});

test("a flow that begins long after another has ended fills the largest window", () => {
  const log = new Log();
  log.write("earlier", 1300);
  log.advance(3000);
  log.callers("greedy", 256, 100_000);
  expect(log.entries).toHaveLength(168);
});

test("flows with a backlog get equal bytes, whatever their callers and sizes", () => {
  const log = new Log();
  log.write("careful", 1300);
  log.callers("many", 2000, 50_000);
  log.callers("large", 8, 1_400_000);
  log.advance(3000);
  expect((log.bytesOf["many"] ?? 0) / (log.bytesOf["large"] ?? 0)).toBeCloseTo(1, 1);
});

test("a write waits while apply is behind, and is dropped if its client has gone", () => {
  const log = new Log();
  log.isBehind = true;
  log.write("gone", 1, undefined, () => true);
  log.write("patient", 1);
  log.queue.tick(0, 7000);
  expect(log.entries).toEqual([]);
  log.isBehind = false;
  log.queue.tick(0, 7000);
  expect(log.entries.map(({ ticket }) => ticket.flow)).toEqual(["patient"]);
});

test("waiting writes time out only when nothing is applied, and end when the member stops", () => {
  const log = new Log();
  for (let i = 0; i < 300; i++) log.write("greedy", 1_400_000);
  log.advance(2000);
  log.queue.tick(2000, 1000);
  expect(log.refusals).toEqual([]);
  log.queue.tick(3000, 1000);
  expect(new Set(log.refusals.splice(0))).toEqual(new Set([deadlineExceeded]));
  log.write("greedy", 1_400_000);
  log.queue.stop();
  expect(log.refusals).toEqual(["stopped"]);
});

test("a full queue refuses the flow that filled it, and no other", () => {
  const log = new Log();
  for (let i = 0; i < 500; i++) log.write("greedy", 1_400_000);
  expect(new Set(log.refusals.splice(0))).toEqual(new Set(["requestTooManyRequests"]));
  log.write("other", 1_400_000);
  expect(log.refusals).toEqual([]);
});

test.each([
  { what: "small writes that pass quickly", callers: 10, bytes: 1300, roundTripMs: 2, hasBacklog: false },
  { what: "the same on a slow disk", callers: 10, bytes: 1300, roundTripMs: 200, hasBacklog: true },
])("a full window is a backlog only if writes wait long: $what", ({ callers, bytes, roundTripMs, hasBacklog }) => {
  const log = new Log(roundTripMs);
  for (let flow = 0; flow < 100; flow++) log.callers(`flow ${flow}`, callers, bytes);
  log.advance(1000);
  expect(log.queue.inFlightBytes).toBeGreaterThan(1_000_000);
  expect(log.queue.hasBacklog).toBe(hasBacklog);
});

test("a burst of large writes is a backlog before any of them is applied", () => {
  const log = new Log();
  for (let i = 0; i < 5; i++) log.write("a", 1_000_000);
  expect(log.queue.hasBacklog).toBe(true);
  log.advance(1000);
  expect(log.queue.hasBacklog).toBe(false);
});

test("a stopped queue refuses the writes that wait, and makes no later one wait for apply", () => {
  const log = new Log();
  log.isBehind = true;
  log.write("a", 100);
  log.queue.stop();
  expect(log.refusals).toEqual(["stopped"]);
  expect(log.queue.admit("a", 100, 0)).toBeDefined();
});

test("thousands of abandoned writes leave the queue over several iterations, and those behind them follow", () => {
  const log = new Log();
  let looked = 0;
  let isServed = false;
  log.isBehind = true;
  for (let i = 0; i < 3000; i++) log.write("busy", 1300, undefined, () => ++looked > 0);
  log.write("busy", 1300, () => {
    isServed = true;
  });
  log.isBehind = false;
  log.queue.drain();
  const first = looked;
  log.queue.drain();
  expect(looked).toBe(first);
  let iterations = 1;
  for (; log.deferred.length > 0; iterations++) log.deferred.shift()();
  log.advance(10);
  expect([iterations, isServed]).toEqual([12, true]);
});
