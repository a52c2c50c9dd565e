/** What serving requests needs from the rest of the member. */

import type { AuthPort, Lessor } from "@etcd-ts/store";
import type { ReadDone } from "../consensus/read-index.js";
import type { Clock } from "../env.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import type { ReadTimes } from "../metrics/read-times.js";
import type { SlowRequests } from "../observability/telemetry/slow-requests.js";
import type { Scheduler } from "../scheduler/scheduler.js";
import type { ReadMemory } from "./long-reads.js";
import type { WritePorts } from "./pending-write.js";

export interface RequestPorts extends WritePorts {
  readonly auth: AuthPort;
  readonly times: ReadTimes;
  readonly slow: Pick<SlowRequests, "msMax" | "read" | "write">;
  linearizableRead(done: ReadDone): void;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly metrics: QueueMetrics;
  /** See `MemoryPlan.queueBytes`. */
  readonly queueBytesMax: number;
  readonly readMemory?: ReadMemory | undefined;
  readonly lessor: Pick<Lessor, "firstKey">;
  readonly quarantine: { readonly refusesReads: boolean };
}

/** Checked again when a read is done: the alarm may have been applied while it waited for its confirmation. */
export function refusesReads({ quarantine }: RequestPorts): boolean {
  return quarantine.refusesReads;
}
