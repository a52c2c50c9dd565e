/** Reads and checks that may take long. They run in slices between other work, a few at a time (long-reads.ts). */

import type { Refused, SlicedRead } from "@etcd-ts/store";
import { FairQueue, memberFlow } from "../scheduler/fair-queue.js";
import { longReads } from "../scheduler/limits.js";
import { Overload } from "../scheduler/overload.js";
import { LongReads, type ReadTiming, responseTooLarge } from "./long-reads.js";
import type { Permissions } from "./permissions.js";
import { isRefused, type LongRead } from "./read.js";
import type { ReadQueues } from "./read-queues.js";
import type { RequestContext } from "./request-context.js";
import { type RequestPorts, refusesReads } from "./request-ports.js";
import { afterSendBacklog, hasSendBacklog } from "./send-wait.js";

export class SlicedReads {
  readonly #ports: RequestPorts;
  readonly #queues: ReadQueues;
  readonly #permissions: Permissions;
  readonly #longReads: LongReads;
  readonly #ranges: Overload;

  constructor(ports: RequestPorts, queues: ReadQueues, permissions: Permissions) {
    this.#ports = ports;
    this.#queues = queues;
    this.#permissions = permissions;
    const { scheduler, clock, metrics } = ports;
    this.#ranges = new Overload("ranges", metrics);
    this.#longReads = new LongReads(
      scheduler.queues.bulk,
      new FairQueue("long-reads", clock, metrics, ports.queueBytesMax),
      ports.readMemory,
    );
  }

  get isBusy(): boolean {
    return this.#longReads.isBusy;
  }

  /** Works like `Gets.read`, but in slices. The read is cancelled when the requester is gone. */
  readLong<Result>(requester: RequestContext, read: LongRead<Result>, done: (result: Result) => void): void {
    if (this.#refusesRangeEarly(requester, read)) return;
    const start = (): void => this.#readInSlices(requester, read, done);
    // A stream comes here for each of its parts, and its client decides how long that takes.
    const rule = read.type === "RangeStream" ? undefined : this.#ranges;
    const begin = (): void => this.#queues.withinShare(requester, read.keptBytes, start, rule);
    if (!read.isSerializable) return this.#queues.confirm(requester, begin, read.type, read.keptBytes);
    this.#queues.serializableAtMs = this.#ports.clock.now();
    begin();
  }

  /**
   * Carries a read to its end in slices, a few at a time, without asking for permission or room. `done` gets undefined when
   * too many wait. Returns a function that gives it up.
   */
  inSlices<Result>(read: SlicedRead<Result>, done: (result: Result | "corrupt" | undefined) => void): () => void {
    const { reads } = this.#ports.scheduler.queues;
    let isGivenUp = false;
    let giveUp = (): void => {
      isGivenUp = true;
      read.cancel();
    };
    if (reads.rejects(memberFlow)) {
      giveUp();
      done(undefined);
    } else {
      reads.run(() => {
        if (!isGivenUp) giveUp = this.#longReads.run(read, done);
      });
    }
    return () => giveUp();
  }

  /** Checks a large request in slices, among the long reads: what is decoded of it takes many times its size. */
  checkInSlices<Result>(
    requester: RequestContext,
    check: SlicedRead<Result>,
    keptBytes: number,
    done: (result: Result) => void,
  ): void {
    const finish = (result: Result | "corrupt" | undefined): void => {
      try {
        if (result === undefined || result === "corrupt") requester.refuse("requestTooManyRequests");
        else done(result);
      } catch (error) {
        requester.failed(error);
      }
    };
    const begin = (): void => {
      let isChecked = false;
      const checked: typeof finish = (result) => {
        isChecked = true;
        finish(result);
      };
      const giveUp = this.#longReads.run(check, checked, undefined, requester.flow, keptBytes);
      // `done` may have set a callback of its own.
      if (!isChecked) requester.onCancel(giveUp);
    };
    this.#queues.withinShare(requester, keptBytes, begin, this.#ports.writes.overload);
  }

  /** A short range is left to the queues, because it ends in its first slice and may pass the long ones. */
  #refusesRangeEarly(requester: RequestContext, read: LongRead<unknown>): boolean {
    const { flow = memberFlow } = requester;
    if (read.exceeds === undefined || !this.#ranges.concerns(requester)) return false;
    // The response must not tell a caller without permission how many keys there are.
    if (this.#permissions.refusal(requester, read) !== undefined || !read.exceeds(longReads.overloadedUnits))
      return false;
    return this.#ranges.refusesEarly(requester, this.#longReads.aheadOf(flow, this.#ports.scheduler.queues.reads));
  }

  #readInSlices<Result>(requester: RequestContext, read: LongRead<Result>, done: (result: Result) => void): void {
    if (!requester.hasRoom)
      return requester.waitForRoom(read.keptBytes, () => this.#readInSlices(requester, read, done));
    const { auth, clock, times } = this.#ports;
    const refusal = this.#permissions.refusal(requester, read);
    if (refusal !== undefined) {
      times.refused(read.type, requester.arrivedMs);
      return requester.refuse(refusal);
    }
    const asked = requester.caller?.authRevision ?? 0;
    const beganMs = clock.now();
    const budget = {
      timing: read.type === "RangeStream" ? undefined : this.#timingOf(requester, beganMs),
      isAvailable: () => requester.hasRoom,
      wait: (resume: () => void) => requester.waitForRoom(read.keptBytes, resume),
      refuseSize: (bytesMax: number) => {
        this.#longReadEnded(requester, read, beganMs, false);
        requester.refuse(responseTooLarge(bytesMax));
      },
    };
    const finish = (result: Result | Refused | "corrupt" | undefined): void => {
      try {
        this.#longReadEnded(
          requester,
          read,
          beganMs,
          result !== undefined && result !== "corrupt" && !isRefused(result),
        );
        if (result === undefined) requester.refuse("requestTooManyRequests");
        else if (result === "corrupt" || refusesReads(this.#ports)) requester.refuse("corrupt");
        else if (isRefused(result)) requester.refuse(result.reason);
        else {
          const outdated =
            asked === 0 || asked === auth.revision ? undefined : this.#permissions.renew(requester, read);
          if (outdated === undefined) done(result);
          else requester.refuse(outdated);
        }
      } catch (error) {
        requester.failed(error);
      }
    };
    requester.onCancel(this.#longReads.run(read.start(), finish, budget, requester.flow, read.keptBytes));
  }

  #timingOf(requester: RequestContext, queuedMs: number): ReadTiming {
    const { clock } = this.#ports;
    const { call = {} } = requester;
    return {
      isOverloaded: () => this.#ranges.missedMsAt(queuedMs) > 0,
      hasSendBacklog: () => hasSendBacklog(call),
      afterSendBacklog: (resume) => afterSendBacklog(clock, call, resume),
      call: requester,
      rule: this.#ranges,
    };
  }

  #longReadEnded(requester: RequestContext, read: LongRead<unknown>, beganMs: number, success: boolean): void {
    const { times, slow } = this.#ports;
    const { type } = read;
    const { arrivedMs } = requester;
    const ms = times.ended(type, success, arrivedMs, beganMs);
    if (success) this.#ranges.served(arrivedMs + ms);
    // A stream takes as long as its client does.
    if (ms <= slow.msMax || type === "RangeStream") return;
    const operation = type === "Range" ? "range" : "transaction";
    slow.read(requester.call, { operation, request: () => read.describe(), arrivedMs, beganMs, ms });
  }
}
