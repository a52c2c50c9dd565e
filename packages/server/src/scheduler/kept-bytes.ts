/** The limit in bytes for requests that wait outside a fair queue: for a quorum, a token, bcrypt, a lock or an event. */

import { ByteBudget } from "@etcd-ts/grpc";
import { keptRequests } from "./limits.js";
import { schedulerOf } from "./scheduler.js";

/** It is the same as for each queue of the member that has this clock. */
export function keptBytesMax(clock: object): number {
  return Math.min(keptRequests.bytesMax, schedulerOf(clock)?.queueBytesMax ?? Number.POSITIVE_INFINITY);
}

/** Returns a new budget for one place where requests wait. */
export function keptBytesBudget(clock: object): ByteBudget {
  return new ByteBudget({ ...keptRequests, bytesMax: keptBytesMax(clock) });
}
