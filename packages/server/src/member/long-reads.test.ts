import type { SlicedRead } from "@etcd-ts/store";
import { beforeEach, expect, test } from "vitest";
import { FairQueue } from "../scheduler/fair-queue.js";
import type { WorkQueue } from "../scheduler/scheduler.js";
import { LongReads } from "./long-reads.js";

let deferred: (() => void)[];
let reads: LongReads;
/** Names of reads, whenever they have worked for a slice. */
let worked: string[];
let unitsGiven: number[];

beforeEach(() => {
  deferred = [];
  worked = [];
  unitsGiven = [];
  reads = new LongReads({ defer: (work) => void deferred.push(work) } as WorkQueue, new FairQueue("long-reads"));
});

/** A read that gives its name after `slices` slices. */
function readOf(name: string, slices: number): SlicedRead<string> {
  let left = slices;
  const step = (units: number): string | undefined => {
    unitsGiven.push(units);
    worked.push(name);
    return --left <= 0 ? name : undefined;
  };
  const suspend = () => void worked.push(`${name} suspended`);
  return {
    keptBytes: 0,
    step,
    suspend,
    cancel: () => void worked.push(`${name} cancelled`),
  } as unknown as SlicedRead<string>;
}

function turn(): void {
  for (const callback of deferred.splice(0)) callback();
}

function finish(): void {
  while (deferred.length > 0) turn();
}

test("a read of one slice is answered at once, whoever else reads", () => {
  const done: (string | undefined)[] = [];
  for (const name of ["a", "b", "c", "d", "e", "f"]) reads.run(readOf(name, 3), (result) => done.push(result));
  reads.run(readOf("short", 1), (result) => done.push(result));
  expect(done).toEqual(["short"]);
  finish();
  expect(done).toEqual(["short", "a", "b", "c", "d", "e", "f"]);
});

test("four go on at once, and what waits begins when one ends or is given up", () => {
  const names = ["a", "b", "c", "d", "e", "f"];
  const cancels = names.map((name) => reads.run(readOf(name, 100), () => {}));
  turn();
  worked.length = 0;
  turn();
  expect(worked).toEqual(["a", "b", "c", "d"]);
  cancels[1]?.();
  cancels[4]?.();
  turn();
  worked.length = 0;
  turn();
  expect(worked.sort()).toEqual(["a", "c", "d", "f"]);
});

test("one that is given up when its turn has come is not begun, and holds no place", () => {
  const cancel = reads.run(readOf("a", 9), () => {});
  cancel();
  worked.length = 0;
  for (const name of ["b", "c", "d", "e"]) reads.run(readOf(name, 9), () => {});
  turn();
  turn();
  worked.length = 0;
  turn();
  expect(worked.sort()).toEqual(["b", "c", "d", "e"]);
});

test("a flow does not wait for the four reads of another, nor behind those that wait", () => {
  const done: unknown[] = [];
  const run = (name: string, slices: number, flow: string) =>
    reads.run(readOf(name, slices), (result) => done.push(result), undefined, flow);
  for (let i = 0; i < 32; i++) run("large", 100, "greedy");
  for (const name of "ab") run(name, 3, "careful");
  finish();
  expect(done.slice(0, 3)).toEqual(["a", "b", "large"]);
  expect(done).toHaveLength(34);
});

test("the many that come in one turn get little work each", () => {
  for (let i = 0; i < 500; i++) reads.run(readOf("long", 9), () => {});
  expect(unitsGiven.reduce((sum, units) => sum + units)).toBeLessThan(100_000);
});

test("a read whose response budget was used up while it waited holds nothing and no place until there is room", () => {
  const done: unknown[] = [];
  let isAvailable = true;
  const resumes: (() => void)[] = [];
  const budget = { isAvailable: () => isAvailable, wait: (resume: () => void) => void resumes.push(resume) };
  const respond = (name: unknown): void => {
    done.push(name);
    isAvailable = false;
  };
  for (const name of "abcdefghi") reads.run(readOf(name, 3), respond, budget);
  reads.run(readOf("other client", 3), respond);
  finish();
  expect(done).toEqual([..."abcd", "other client"]);
  expect(worked.filter((line) => line.endsWith("suspended"))).toHaveLength(5);
  isAvailable = true;
  for (const resume of resumes.splice(0)) resume();
  finish();
  expect(done.slice(5)).toEqual([..."efgh"]);
});

test("one too many is refused, and holds nothing", () => {
  const done: (string | undefined)[] = [];
  for (let i = 0; i < 10_004; i++) reads.run(readOf("patient", 2), () => {});
  worked.length = 0;
  reads.run(readOf("last", 2), (result) => done.push(result));
  expect([done, worked]).toEqual([[undefined], ["last", "last cancelled"]]);
});

test("reads that do not fit into memory together take turns, and one that does not fit alone is refused", () => {
  const slices = { defer: (work) => void deferred.push(work) } as WorkQueue;
  reads = new LongReads(slices, new FairQueue("long-reads"), { sharedBytesMax: 1000, aloneBytesMax: 1000 });
  const ended: string[] = [];
  const started = Object.entries({ a: 900, b: 900, huge: 5000, c: 900 }).map(([name, bytes]) => {
    const drop = () => {
      read.keptBytes = 0;
    };
    const step = () => {
      read.keptBytes += 50;
      if (read.keptBytes < bytes) return undefined;
      drop();
      return name;
    };
    const read = { keptBytes: 0, step, suspend: drop, cancel: drop };
    const budget = { isAvailable: () => true, wait() {}, refuseSize: () => void ended.push(`${name} refused`) };
    reads.run(read as unknown as SlicedRead<string>, (result) => ended.push(String(result)), budget);
    return read;
  });
  for (; deferred.length > 0; turn()) {
    expect(started.reduce((sum, read) => sum + read.keptBytes, 0)).toBeLessThanOrEqual(1050);
  }
  expect(ended.sort()).toEqual(["a", "b", "c", "huge refused"]);
});

test("reads that are larger than their shared memory run alone, each after the response before it has left", () => {
  const slices = { defer: (work) => void deferred.push(work) } as WorkQueue;
  reads = new LongReads(slices, new FairQueue("long-reads"), { sharedBytesMax: 1000, aloneBytesMax: 3000 });
  const ended: string[] = [];
  const resumes: (() => void)[] = [];
  let unsentBytes = 0;
  const started = Object.entries({ a: 2900, b: 2900, huge: 5000, c: 2900 }).map(([name, bytes]) => {
    const drop = () => {
      read.keptBytes = 0;
    };
    const step = () => {
      read.keptBytes += 50;
      if (read.keptBytes < bytes) return undefined;
      drop();
      unsentBytes += bytes;
      return name;
    };
    const read = { keptBytes: 0, step, suspend: drop, cancel: drop };
    const budget = {
      isAvailable: () => unsentBytes === 0,
      wait: (resume: () => void) => void resumes.push(resume),
      refuseSize: () => void ended.push(`${name} refused`),
    };
    reads.run(read as unknown as SlicedRead<string>, (result) => ended.push(String(result)), budget);
    return read;
  });
  while (deferred.length > 0) {
    for (; deferred.length > 0; turn()) {
      expect(started.reduce((sum, read) => sum + read.keptBytes, unsentBytes)).toBeLessThanOrEqual(3200);
    }
    unsentBytes = 0;
    for (const resume of resumes.splice(0)) resume();
  }
  expect(ended.sort()).toEqual(["a", "b", "c", "huge refused"]);
});

test("waiting reads keep their first slices only within an eighth of the shared memory", () => {
  const slices = { defer: (work) => void deferred.push(work) } as WorkQueue;
  reads = new LongReads(slices, new FairQueue("long-reads"), { sharedBytesMax: 8000, aloneBytesMax: 8000 });
  const start = () => {
    const drop = () => {
      read.keptBytes = 0;
    };
    const step = () => {
      read.keptBytes += 100;
      return read.keptBytes < 300 ? undefined : "result";
    };
    const read = { keptBytes: 0, step, suspend: drop, cancel: drop };
    reads.run(read as unknown as SlicedRead<string>, drop);
    return read;
  };
  // The second burst shows that the first has given its memory back.
  for (let burst = 0; burst < 2; burst++) {
    const started = Array.from({ length: 50 }, start);
    // Four run, and ten wait with their slices.
    expect(started.filter((read) => read.keptBytes > 0)).toHaveLength(14);
    while (deferred.length > 0) turn();
  }
});

test("giving up a read that has ended in its first slice does not cancel it", () => {
  reads.run(readOf("a", 1), () => {})();
  expect(worked).toEqual(["a"]);
});
