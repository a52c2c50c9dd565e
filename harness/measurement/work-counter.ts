/**
 * Counts the blocks of JavaScript that a function executes, which no load on the machine changes. Work inside V8's built-in
 * functions is not counted. V8 instruments only what it compiles after this import, so the test needs a process of its own.
 */

import assert from "node:assert";
import { Session } from "node:inspector";

const session = new Session();
session.connect();
session.post("Profiler.enable");
session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

/** How many function bodies, branches and loop iterations of our packages `run` executes. */
export function workOf(run: () => void): number {
  takeCount();
  run();
  const count = takeCount();
  assert(count > 0, "no work was counted");
  return count;
}

/** V8 resets its counters when they are read. A session with its own thread responds synchronously. */
function takeCount(): number {
  let sum = 0;
  session.post("Profiler.takePreciseCoverage", (_, { result }) => {
    const functions = result.filter(({ url }) => url.includes("/packages/")).flatMap((script) => script.functions);
    for (const { ranges } of functions) for (const { count } of ranges) sum += count;
  });
  return sum;
}
