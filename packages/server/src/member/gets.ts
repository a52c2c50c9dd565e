/** Reads of a key or two. They run at once, unless they wait for the disk or have used up their share of the iteration. */

import type { Reason } from "@etcd-ts/api";
import { Fetches } from "@etcd-ts/store";
import { memberFlow } from "../scheduler/fair-queue.js";
import { getCosts, keptRequests, waitLimits } from "../scheduler/limits.js";
import { Overload } from "../scheduler/overload.js";
import type { Permissions } from "./permissions.js";
import { isRefused, type ShortRead } from "./read.js";
import type { ReadQueues } from "./read-queues.js";
import type { RequestContext } from "./request-context.js";
import { type RequestPorts, refusesReads } from "./request-ports.js";

export class Gets {
  readonly #ports: RequestPorts;
  readonly #queues: ReadQueues;
  readonly #permissions: Permissions;
  readonly #overload: Overload;
  #fetchingGets = 0;
  /** The average size of the latest responses to gets. */
  #getBytes = 0;

  constructor(ports: RequestPorts, queues: ReadQueues, permissions: Permissions) {
    this.#ports = ports;
    this.#queues = queues;
    this.#permissions = permissions;
    this.#overload = new Overload("gets", ports.metrics);
  }

  /** `answer` is called at once, or when the read is confirmed. Refusals go to the requester. */
  read<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    if (this.#overload.concerns(requester) && this.#refusesEarly(requester)) return;
    if (read.isSerializable) {
      this.#queues.serializableAtMs = this.#ports.clock.now();
      this.#readSoon(requester, read);
    } else if (read.keptBytes > keptRequests.smallBytesMax)
      this.#queues.confirm(requester, () => this.#readSoon(requester, read), "Range", read.keptBytes);
    // `confirm` would cost the most frequent request a second closure.
    else this.#ports.linearizableRead((refusal) => this.#readConfirmed(requester, read, refusal));
  }

  /** Serving a small get from memory costs little more than refusing it, so a refusal would only lose it. */
  #refusesEarly(requester: RequestContext): boolean {
    const ahead = this.#ports.scheduler.queues.gets.depth(requester.flow ?? memberFlow);
    return (ahead > 0 || this.#getBytes >= getCosts.smallBytesMax) && this.#overload.refusesEarly(requester, ahead);
  }

  #readConfirmed<Result>(requester: RequestContext, read: ShortRead<Result>, refusal: Reason | undefined): void {
    if (requester.ended) return;
    try {
      if (refusal === undefined) this.#readSoon(requester, read);
      else this.#queues.unconfirmed(requester, refusal, "Range");
    } catch (error) {
      requester.failed(error);
    }
  }

  /** Gets run at once, unless their row is on the disk or their lane has used its share. */
  #readSoon<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    const backend = this.#ports.backend();
    if (backend.isCold?.() === true && this.#waitsForDisk(requester, read)) return;
    const { budget, queues } = this.#ports.scheduler;
    if (queues.gets.depth() > 0 || !budget.admits("gets")) return this.#scheduleGet(requester, read);
    const before = backend.blockReads?.() ?? 0;
    this.#readNow(requester, read);
    const blocks = (backend.blockReads?.() ?? 0) - before;
    budget.charge("gets", blocks * getCosts.blockMs + (read.responseBytes ?? 0) / getCosts.bytesPerMs);
  }

  #waitsForDisk<Result>(requester: RequestContext, read: ShortRead<Result>): boolean {
    let isDropped = this.#fetchingGets >= waitLimits.fetchingGets;
    const fetches = new Fetches({ flow: requester.flow ?? memberFlow, hasEnded: () => isDropped || requester.ended });
    read.fetch?.(fetches);
    if (fetches.pending === 0) return false;
    // No fetch has begun yet, so a caller without permission does not make the disk work.
    if (this.#permissions.refusal(requester, read) !== undefined) {
      isDropped = true;
      return false;
    }
    isDropped ||= !this.#queues.waitingBytes.take(read.keptBytes);
    if (isDropped) {
      requester.refuse("requestTooManyRequests");
      return true;
    }
    this.#fetchingGets++;
    fetches.whenDone(() => {
      this.#fetchingGets--;
      this.#queues.waitingBytes.release(read.keptBytes);
      this.#scheduleGet(requester, read);
    });
    return true;
  }

  #scheduleGet<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    const begin = (): void => {
      this.#readNow(requester, read);
      this.#ports.scheduler.chargeLater((read.responseBytes ?? 0) / getCosts.bytesPerMs);
    };
    this.#queues.withinShare(requester, read.keptBytes, begin, this.#overload, "gets");
  }

  #readNow<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    if (!requester.hasRoom) return requester.waitForRoom(read.keptBytes, () => this.#readNow(requester, read));
    const refusal = refusesReads(this.#ports) ? "corrupt" : this.#permissions.refusal(requester, read);
    const { times, slow } = this.#ports;
    const { arrivedMs } = requester;
    if (refusal !== undefined) {
      times.refused("Range", arrivedMs);
      return requester.refuse(refusal);
    }
    times.beginGet(arrivedMs);
    const result = read.read();
    if (isRefused(result)) {
      times.ended("Range", false, arrivedMs, times.beganMs);
      return requester.refuse(result.reason);
    }
    const ms = times.endGet();
    if (ms > slow.msMax) {
      const { beganMs } = times;
      slow.read(requester.call, { operation: "range", request: () => read.describe(), arrivedMs, beganMs, ms });
    }
    this.#overload.served(arrivedMs + ms);
    read.answer(result);
    this.#getBytes += ((read.responseBytes ?? 0) - this.#getBytes) >> getCosts.averageShift;
  }
}
