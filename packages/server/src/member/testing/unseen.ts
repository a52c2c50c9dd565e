import type { Clock } from "../../env.js";
import { MemberMetrics } from "../../metrics/member-metrics.js";
import { ReadTimes } from "../../metrics/read-times.js";
import { WriteQueue } from "../../scheduler/write-queue.js";
import type { RequestPorts } from "../request-ports.js";

/** For requests whose times nobody looks at. */
export function unseen(
  clock: Clock,
): Pick<RequestPorts, "appliedAtMs" | "slow" | "times" | "writes" | "applyMs" | "quarantine"> {
  return {
    appliedAtMs: () => 0,
    applyMs: () => 0,
    quarantine: { refusesReads: false },
    writes: new WriteQueue(clock),
    slow: { msMax: Number.POSITIVE_INFINITY, read: () => {}, write: () => {} },
    times: new ReadTimes(clock, new MemberMetrics({ extensive: false })),
  };
}
