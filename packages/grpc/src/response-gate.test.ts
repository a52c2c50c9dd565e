import { expect, test } from "vitest";
import { type ResponseBudget, ResponseGate, responseBudget } from "./response-gate.js";
import { data, headers, message, requestPairs, reset, settings, windowUpdate } from "./testing/frames.js";
import { MemoryServer } from "./testing/memory-server.js";
import { echoTable } from "./testing/tables.js";

const budget: ResponseBudget = {
  ...{ totalBytes: 1000, connectionBytes: 600, waitersMax: 3, waitingBytesMax: 100, waitMsMax: 50 },
};

/** A gate under a clock of its own, and what became of its readers. */
class Bench {
  readonly events: string[] = [];
  readonly gate: ResponseGate;
  nowMs = 0;
  #timers: { atMs: number; callback: () => void }[] = [];
  #deferred: (() => void)[] = [];

  constructor(limits: Partial<ResponseBudget> = {}) {
    const clock = {
      now: () => this.nowMs,
      setTimer: (delayMs: number, callback: () => void) => {
        const timer = { atMs: this.nowMs + delayMs, callback };
        this.#timers.push(timer);
        return { cancel: () => undefined };
      },
      defer: (callback: () => void) => void this.#deferred.push(callback),
    };
    this.gate = new ResponseGate(clock, { ...budget, ...limits }, (error) => this.events.push(String(error)));
  }

  read(name: string, { connectionUnsentBytes = 0, bytes = 0, ended = false, ms = 0 } = {}): void {
    const reader = { ended, connectionUnsentBytes };
    const read = (): void => {
      this.events.push(name);
      this.gate.add(bytes);
      this.nowMs += ms;
    };
    if (this.gate.admits(reader)) read();
    else this.gate.wait(reader, 10, { read, refuse: () => this.events.push(`${name} refused`) });
  }

  turn(): readonly string[] {
    for (const callback of this.#deferred.splice(0)) callback();
    return this.events.splice(0);
  }

  advance(ms: number): readonly string[] {
    this.nowMs += ms;
    const due = this.#timers.filter(({ atMs }) => atMs <= this.nowMs);
    this.#timers = this.#timers.filter(({ atMs }) => atMs > this.nowMs);
    for (const { callback } of due) callback();
    return this.turn();
  }
}

test("an answer larger than the budget passes, and who comes then waits until it has gone", () => {
  const bench = new Bench();
  bench.read("a", { bytes: 5000 });
  bench.read("b", { bytes: 700 });
  bench.read("c", { bytes: 700 });
  bench.read("d");
  expect(bench.turn()).toEqual(["a"]);
  bench.gate.add(-4000);
  expect(bench.turn()).toEqual([]);
  bench.gate.add(-1000);
  // Nobody overtakes those who wait.
  bench.read("e");
  expect(bench.turn()).toEqual(["e refused", "b", "c"]);
  bench.gate.add(-1400);
  expect(bench.turn()).toEqual(["d"]);
  expect([bench.gate.heldBytes, bench.gate.waitingCount]).toEqual([0, 0]);
});

test("readers that take long are let go over several turns, and hold up no others meanwhile", () => {
  const bench = new Bench();
  bench.gate.add(1000);
  for (const name of "abc") bench.read(name, { ms: 1.5 });
  bench.gate.add(-1000);
  expect(bench.turn()).toEqual(["a", "b"]);
  bench.read("d");
  expect(bench.turn()).toEqual(["d", "c"]);
});

test("who waits too long is refused, and who is gone is forgotten", () => {
  const bench = new Bench();
  bench.read("a", { bytes: 1000 });
  bench.read("b");
  bench.read("gone", { ended: true });
  expect(bench.advance(30)).toEqual(["a"]);
  bench.read("c");
  expect(bench.advance(20)).toEqual(["b refused"]);
  expect(bench.advance(29)).toEqual([]);
  expect(bench.advance(1)).toEqual(["c refused"]);
  expect(bench.gate.waitingCount).toBe(0);
  expect(bench.gate.refusedCount).toBe(2);
});

test("a reader waits for as long as the responses before it keep leaving", () => {
  const bench = new Bench();
  bench.gate.add(5000);
  bench.read("a");
  for (let i = 0; i < 10; i++) {
    bench.gate.add(-1);
    expect(bench.advance(50)).toEqual([]);
  }
  expect(bench.advance(50)).toEqual(["a refused"]);
});

test("a reader behind its own connection's responses is judged by that connection's progress", () => {
  const bench = new Bench();
  const [reading, stalled] = ["reading", "stalled"].map((name) => {
    const reader = { ended: false, connectionUnsentBytes: 600, connectionSentBytes: 0 };
    bench.gate.wait(reader, 0, {
      read: () => bench.events.push(name),
      refuse: () => bench.events.push(`${name} refused`),
    });
    return reader;
  });
  reading!.connectionSentBytes++;
  bench.gate.add(-1);
  expect(bench.advance(50)).toEqual(["stalled refused"]);
  reading!.connectionUnsentBytes = stalled!.connectionUnsentBytes = 0;
  bench.gate.add(-1);
  expect(bench.turn()).toEqual(["reading"]);
});

test("waiters are bounded in number and in what they keep", () => {
  const bench = new Bench({ waitersMax: 100, waitingBytesMax: 25 });
  bench.gate.add(1000);
  for (const name of ["a", "b", "c"]) bench.read(name);
  expect(bench.turn()).toEqual(["c refused"]);
});

test("a connection that has too much does not hold up the others", () => {
  const bench = new Bench();
  bench.gate.add(600);
  bench.read("same", { connectionUnsentBytes: 600 });
  bench.read("other");
  expect(bench.turn()).toEqual(["other"]);
});

test("what a reader throws is reported, and the next one goes on", () => {
  const bench = new Bench();
  bench.gate.add(1000);
  const fail = (): never => {
    throw new Error("no");
  };
  bench.gate.wait({ ended: false }, 0, { read: fail, refuse: fail });
  bench.read("b");
  bench.gate.add(-1);
  expect(bench.turn()).toEqual(["Error: no", "b"]);
});

test("a server counts what it holds until the client has taken it, or is gone", () => {
  const { gate } = new Bench();
  const server = MemoryServer.started({ services: echoTable(), load: gate }, { 4: 0 });
  const body = "x".repeat(50_000);
  const ask = (id: number): void => {
    const bytes = message(body);
    const parts = [0, 16_000, 32_000, 48_000].map((at) =>
      data(id, bytes.slice(at, at + 16_000), { endStream: at === 48_000 }),
    );
    server.receive(headers(id, requestPairs("/test.Echo/Unary")), ...parts);
  };
  for (const id of [1, 3]) ask(id);
  server.frames();
  expect(gate.heldBytes).toBe(2 * 50_005);
  server.receive(reset(1, 8));
  expect(gate.heldBytes).toBe(50_005);
  server.draining = false;
  server.receive(settings({ 4: 30_005 }));
  const { length } = server.flush();
  expect(gate.heldBytes).toBe(20_000 + length);
  server.server.connection.sent(length);
  expect(gate.heldBytes).toBe(20_000);
  server.receive(windowUpdate(3, 1000));
  server.flush();
  server.server.connection.lost("gone");
  expect(gate.heldBytes).toBe(0);
  server.server.connection.sent(1009);
  expect(gate.heldBytes).toBe(0);
});

test("the budget follows the memory there is", () => {
  const gibibyte = 1024 ** 3;
  const bytesOf = (memory: number): number => responseBudget(memory).totalBytes;
  expect([bytesOf(24 * gibibyte), bytesOf(gibibyte / 2), bytesOf(1)]).toEqual([gibibyte, gibibyte / 16, gibibyte / 32]);
});
