/** Where a read waits before it runs: for its confirmation, and for time in an event-loop iteration. */

import type { Reason } from "@etcd-ts/api";
import type { ByteBudget } from "@etcd-ts/grpc";
import type { ReadType } from "../metrics/read-times.js";
import { memberFlow } from "../scheduler/fair-queue.js";
import { keptBytesBudget } from "../scheduler/kept-bytes.js";
import type { Overload } from "../scheduler/overload.js";
import type { RequestContext } from "./request-context.js";
import type { RequestPorts } from "./request-ports.js";

type QueuePorts = Pick<RequestPorts, "clock" | "linearizableRead" | "scheduler" | "times">;

export class ReadQueues {
  /** Counts the reads that wait for their confirmation or for the disk. */
  readonly waitingBytes: ByteBudget;
  /** When the last read was let in that needs no confirmation. */
  serializableAtMs: number = Number.NEGATIVE_INFINITY;
  readonly #ports: QueuePorts;

  constructor(ports: QueuePorts) {
    this.#ports = ports;
    this.waitingBytes = keptBytesBudget(ports.clock);
  }

  /** `done` is called once the state is linearizable, unless the requester has gone. `type`: what it is for, if measured. */
  confirm(requester: RequestContext, done: () => void, type?: ReadType, keptBytes = 0): void {
    if (!this.waitingBytes.take(keptBytes)) return this.unconfirmed(requester, "requestTooManyRequests", type);
    this.#ports.linearizableRead((refusal) => {
      this.waitingBytes.release(keptBytes);
      if (requester.ended) return;
      try {
        if (refusal === undefined) done();
        else this.unconfirmed(requester, refusal, type);
      } catch (error) {
        requester.failed(error);
      }
    });
  }

  unconfirmed(requester: RequestContext, refusal: Reason, type: ReadType | undefined): void {
    if (type !== undefined) this.#ports.times.refused(type, requester.arrivedMs);
    requester.refuse(refusal);
  }

  /** Calls `begin`, which may take a slice's time, in an iteration that has time for it; refuses when too many wait. */
  withinShare(
    requester: RequestContext,
    keptBytes: number,
    begin: () => void,
    rule?: Overload,
    name: "gets" | "reads" = "reads",
  ): void {
    const { flow = memberFlow } = requester;
    const queue = this.#ports.scheduler.queues[name];
    if (queue.rejects(flow)) return requester.refuse("requestTooManyRequests");
    const work = (): void => {
      try {
        if (!requester.ended) begin();
      } catch (error) {
        requester.failed(error);
      }
    };
    queue.run(work, keptBytes, flow, rule && { call: requester, rule });
  }
}
