/** The time budget of this thread's event loop, which all its sockets and members share. */

import { performance } from "node:perf_hooks";
import { TimeBudget } from "../core/time-budget.js";
import { setImmediate } from "./real-timers.js";

export const loopBudget: TimeBudget = new TimeBudget({
  now: () => performance.now(),
  defer: (callback) => void setImmediate(callback),
});
