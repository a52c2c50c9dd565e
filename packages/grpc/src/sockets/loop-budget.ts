/** The time budget of this thread's event loop, which all its sockets and members share. */

import { performance } from "node:perf_hooks";
import { type BudgetClock, TimeBudget } from "../core/time-budget.js";
import { setImmediate } from "./real-timers.js";

export const loopClock: BudgetClock = {
  now: () => performance.now(),
  defer: (callback) => void setImmediate(callback),
};

export const loopBudget: TimeBudget = new TimeBudget(loopClock);
