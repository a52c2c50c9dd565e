/**
 * The writes and reads that a member serves. The quota, the confirmation of reads and permissions are handled here and
 * nowhere else. Admission has identified the caller (rpc/admission.ts).
 *
 * Permission to write is decided when the entry is applied, from what it carries, so that all members decide alike.
 * Permission to read is decided once the read is confirmed, and holds only if the permissions are still the same when
 * it has ended.
 *
 * Source: etcd server/etcdserver/v3_server.go doSerialize, processInternalRaftRequestOnce; api/v3rpc/quota.go.
 */

import type { Reason } from "@etcd-ts/api";
import type { ByteBudget } from "@etcd-ts/grpc";
import type { Access, AuthPort, Budget, Lessor, Outcome, Refused, SlicedRead, Task } from "@etcd-ts/store";
import { Fetches, SlabAllocator } from "@etcd-ts/store";
import type { ReadDone } from "../consensus/read-index.js";
import type { Clock } from "../env.js";
import type { QueueMetrics } from "../metrics/queue-metrics.js";
import type { ReadTimes, ReadType } from "../metrics/read-times.js";
import type { SlowRequests } from "../observability/telemetry/slow-requests.js";
import { FairQueue, memberFlow } from "../scheduler/fair-queue.js";
import { keptBytesBudget } from "../scheduler/kept-bytes.js";
import { getBlocksPerIteration, getResponses, keptRequests, longReads, waitLimits } from "../scheduler/limits.js";
import { Overload } from "../scheduler/overload.js";
import type { Scheduler, WorkQueue } from "../scheduler/scheduler.js";
import { runSlices, unitSlices } from "../scheduler/slices.js";
import { LongReads, type ReadMemory, type ReadTiming, responseTooLarge } from "./long-reads.js";
import { type OutcomeOf, PendingWrite, refuseAboveQuota, type Write, type WritePorts } from "./pending-write.js";
import type { Caller, RequestContext } from "./request-context.js";
import { afterSendBacklog, hasSendBacklog } from "./send-wait.js";

export type { Write };

/** A read of keys. */
export interface Read {
  /** May be served from what this member has applied, however old that is. */
  readonly isSerializable: boolean;
  /** The read keeps this many bytes in memory while it waits. */
  readonly keptBytes: number;
  /** Why the caller may not see what is read; asked only while authentication is on. */
  refusal(auth: AuthPort, caller: Caller): Reason | undefined;
  /** Describes the read for the log. */
  describe(): string;
}

/**
 * A read of a key or two, done at once when the state may be read. The most frequent request: it is one object, not a
 * closure for each of its parts.
 */
export interface ShortRead<Result> extends Read {
  /** Fetches the rows that `read` needs. */
  fetch?(fetches: Fetches): void;
  read(): Result | Refused;
  answer(result: Result): void;
  /** What `answer` has sent. */
  readonly responseBytes?: number;
}

/** A read that may take long; it is done in slices between other work. */
export interface LongRead<Result> extends Read {
  readonly type: ReadType;
  start(): SlicedRead<Result | Refused>;
  /** Whether it probably reads more than so many keys. */
  exceeds?(keys: number): boolean;
}

/** Keys that are attached to leases: these, or all of one lease or of several. */
export type LeasedKeys =
  | { readonly keys: readonly string[] }
  | { readonly lease: bigint }
  | { readonly leases: (budget: Budget) => Task<readonly bigint[]> };

export interface RequestPorts extends WritePorts {
  readonly auth: AuthPort;
  readonly times: ReadTimes;
  readonly slow: Pick<SlowRequests, "msMax" | "read" | "write">;
  linearizableRead(done: ReadDone): void;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly metrics?: QueueMetrics;
  /** See `MemoryPlan.queueBytes`. */
  readonly queueBytesMax?: number;
  readonly readMemory?: ReadMemory | undefined;
  readonly lessor: Pick<Lessor, "keysTask">;
  readonly quarantine?: { readonly refusesReads: boolean };
}

/** Small, because one write that waits for long keeps its whole slab. */
const waitingSlabBytes = 16 << 10;

export class Requests {
  readonly #ports: RequestPorts;
  readonly #longReads: LongReads;
  readonly #ranges: Overload;
  readonly #gets: Overload;
  /** Counts the reads that wait for their confirmation or for the disk. */
  readonly #waitingReads: ByteBudget;
  readonly #waitingWrites = new SlabAllocator(waitingSlabBytes);
  /** Blocks that gets have decoded in this event-loop iteration. Their responses count as blocks too. */
  #decodedBlocks = 0;
  #fetchingGets = 0;
  /** The average size of the latest responses to gets. */
  #getBytes = 0;
  #serializableAtMs = Number.NEGATIVE_INFINITY;

  constructor(ports: RequestPorts) {
    this.#ports = ports;
    const { scheduler, clock, metrics } = ports;
    this.#waitingReads = keptBytesBudget(clock);
    this.#ranges = new Overload("ranges", metrics);
    this.#gets = new Overload("gets", metrics);
    this.#longReads = new LongReads(
      scheduler.queues.bulk,
      new FairQueue("long-reads", clock, metrics, ports.queueBytesMax),
      ports.readMemory,
    );
  }

  /** Whether writes or long reads may be waiting. */
  get hasBacklog(): boolean {
    return this.#ports.writes.hasBacklog || this.#longReads.isBusy;
  }

  /** When the last timed read began, after its confirmation. */
  get readBeganMs(): number {
    return this.#ports.times.beganMs;
  }

  /** `done` is called with the result, once this member has applied the request. Failures go to the requester. */
  write<Kind extends Outcome["kind"]>(
    requester: RequestContext,
    write: Write<Kind>,
    done: (outcome: OutcomeOf<Kind>) => void,
  ): void {
    if (write.returnsKeys === true && !requester.hasRoom) {
      const kept = { ...write, bytes: write.bytes.slice() };
      return requester.waitForRoom(kept.bytes.length, () => this.write(requester, kept, done));
    }
    const { writes } = this.#ports;
    if (refuseAboveQuota(this.#ports, requester, write.costBytes)) return;
    if (write.refusal !== undefined) return requester.refuse(write.refusal);
    if (requester.caller === undefined) return requester.refuse("invalidAuthToken");
    // Every client's write passes here with its flow and its cost, before anything is queued or proposed.
    const flow = requester.flow ?? memberFlow;
    if (requester.isLetIn !== true && writes.refusesEarly(flow, requester)) return;
    const pending = new PendingWrite(this.#ports, requester, write, done);
    const ticket = writes.admit(flow, pending.bytes, write.checkedMs ?? requester.arrivedMs);
    if (ticket !== undefined) return pending.propose(ticket);
    pending.request = this.#waitingWrites.allocate(write.bytes.length);
    pending.request.set(write.bytes);
    if (!writes.wait(flow, pending, write.bytes.length)) requester.refuse("requestTooManyRequests");
  }

  /** For a write that is not decoded yet. Returns true if the member is overloaded, and will refuse it. */
  refusesEarly(requester: RequestContext): boolean {
    const { writes, scheduler } = this.#ports;
    requester.isLetIn = !writes.refusesEarly(requester.flow ?? memberFlow, requester, scheduler.queues.reads);
    return !requester.isLetIn;
  }

  get msSinceSerializableRead(): number {
    return this.#ports.clock.now() - this.#serializableAtMs;
  }

  /** `answer` is called at once, or when the read is confirmed. Refusals go to the requester. */
  read<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    if (this.#gets.concerns(requester) && this.#refusesGetEarly(requester)) return;
    if (read.isSerializable) {
      this.#serializableAtMs = this.#ports.clock.now();
      this.#readSoon(requester, read);
    } else if (read.keptBytes > keptRequests.smallBytesMax)
      this.confirm(requester, () => this.#readSoon(requester, read), "Range", read.keptBytes);
    // `confirm` would cost the most frequent request a second closure.
    else this.#ports.linearizableRead((refusal) => this.#readConfirmed(requester, read, refusal));
  }

  /** Works like `read`, but in slices. The read is cancelled when the requester is gone. */
  readLong<Result>(requester: RequestContext, read: LongRead<Result>, done: (result: Result) => void): void {
    if (this.#refusesRangeEarly(requester, read)) return;
    const start = (): void => this.#readInSlices(requester, read, done);
    // A stream comes here for each of its parts, and its client decides how long that takes.
    const begin = (): void =>
      read.type === "RangeStream"
        ? this.withinShare(requester, read.keptBytes, start)
        : this.#inTime("reads", this.#ranges, requester, read.keptBytes, start);
    if (!read.isSerializable) return this.confirm(requester, begin, read.type, read.keptBytes);
    this.#serializableAtMs = this.#ports.clock.now();
    begin();
  }

  /** Calls `begin`, which may take a slice's time, in an iteration that has time for it; refuses when too many wait. */
  withinShare(requester: RequestContext, keptBytes: number, begin: () => void): void {
    this.#schedule(this.#ports.scheduler.queues.reads, requester, keptBytes, begin);
  }

  /** Serving a small get from memory costs little more than refusing it, so a refusal would only lose it. */
  #refusesGetEarly(requester: RequestContext): boolean {
    const ahead = this.#ports.scheduler.queues.gets.depth(requester.flow ?? memberFlow);
    return (ahead > 0 || this.#getBytes >= getResponses.bytesMin) && this.#gets.refusesEarly(requester, ahead);
  }

  /** A short range is left to the queues, because it ends in its first slice and may pass the long ones. */
  #refusesRangeEarly(requester: RequestContext, read: LongRead<unknown>): boolean {
    const { flow = memberFlow } = requester;
    if (read.exceeds === undefined || !this.#ranges.concerns(requester)) return false;
    // The response must not tell a caller without permission how many keys there are.
    if (this.refusal(requester, read) !== undefined || !read.exceeds(longReads.overloadedUnits)) return false;
    return this.#ranges.refusesEarly(requester, this.#longReads.aheadOf(flow, this.#ports.scheduler.queues.reads));
  }

  /** As `withinShare`, under the overload rule. */
  #inTime(
    name: "gets" | "reads",
    overload: Overload,
    requester: RequestContext,
    keptBytes: number,
    begin: () => void,
  ): void {
    const { clock, scheduler } = this.#ports;
    const queue = scheduler.queues[name];
    const queuedMs = clock.now();
    this.#schedule(queue, requester, keptBytes, begin, () =>
      overload.begins(requester, queuedMs, clock.now(), queue.waitingBeside(requester.flow ?? memberFlow)),
    );
  }

  #schedule(
    queue: WorkQueue,
    requester: RequestContext,
    keptBytes: number,
    begin: () => void,
    mayBegin?: () => boolean,
  ): void {
    const { flow = memberFlow } = requester;
    if (queue.rejects(flow)) return requester.refuse("requestTooManyRequests");
    const work = (): void => {
      try {
        if (mayBegin?.() ?? !requester.ended) begin();
      } catch (error) {
        requester.failed(error);
      }
    };
    queue.run(work, keptBytes, flow);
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
    this.#inTime("reads", this.#ports.writes.overload, requester, keptBytes, () => {
      let isChecked = false;
      const checked: typeof finish = (result) => {
        isChecked = true;
        finish(result);
      };
      const giveUp = this.#longReads.run(check, checked, undefined, requester.flow, keptBytes);
      // `done` may have set a callback of its own.
      if (!isChecked) requester.onCancel(giveUp);
    });
  }

  /** `done` is called once the state is linearizable, unless the requester has gone. `type`: what it is for, if measured. */
  confirm(requester: RequestContext, done: () => void, type?: ReadType, keptBytes = 0): void {
    if (!this.#waitingReads.take(keptBytes)) return this.#unconfirmed(requester, "requestTooManyRequests", type);
    this.#ports.linearizableRead((refusal) => {
      this.#waitingReads.release(keptBytes);
      if (requester.ended) return;
      try {
        if (refusal === undefined) done();
        else this.#unconfirmed(requester, refusal, type);
      } catch (error) {
        requester.failed(error);
      }
    });
  }

  /** Why the requester may not do what `read` does; undefined while authentication is off. */
  refusal({ caller }: Pick<RequestContext, "caller">, read: Pick<Read, "refusal">): Reason | undefined {
    const { auth } = this.#ports;
    if (!auth.isEnabled) return undefined;
    return caller === undefined ? "invalidAuthToken" : read.refusal(auth, caller);
  }

  /** Why the requester may not do what needs any user, or root. */
  refusalTo(requester: Pick<RequestContext, "caller">, access: "user" | "root"): Reason | undefined {
    return this.refusal(requester, {
      refusal: (auth, caller) => (access === "root" ? auth.refuseAdmin(caller) : auth.refuseStranger(caller)),
    });
  }

  /**
   * Calls `done` if the requester may read, or write, all these keys of leases; otherwise refuses it. Works in
   * slices: leases may have any number of keys.
   */
  whenKeysAllowed(requester: RequestContext, access: Access, asked: LeasedKeys, done: () => void): void {
    if (!this.#ports.auth.isEnabled) return done();
    // The check reads users and roles, which may be damaged, and it may begin in deferred work.
    guard(requester, () => this.#checkKeys(requester, access, asked, done));
  }

  #checkKeys(requester: RequestContext, access: Access, asked: LeasedKeys, done: () => void): void {
    const { auth, scheduler } = this.#ports;
    const { caller } = requester;
    if (caller !== undefined && auth.refuseAdmin(caller) === undefined) return done();
    const stranger = this.refusalTo(requester, "user");
    if (stranger !== undefined || caller === undefined) return requester.refuse(stranger ?? "invalidAuthToken");
    const judge = unitSlices((budget) => this.#judgeKeys(requester, { caller, access, asked }, budget));
    const queue = scheduler.queues.bulk.of(requester.flow ?? memberFlow);
    runSlices({ defer: (slice) => queue.defer(() => guard(requester, slice)) }, judge, ({ refusal }) => {
      if (requester.ended) return;
      if (refusal === undefined) done();
      else requester.refuse(refusal);
    });
  }

  /** Each renewal comes here. A generator that is a closure would cost V8 a new prototype and hidden class each time. */
  *#judgeKeys(
    requester: RequestContext,
    { caller, access, asked }: { readonly caller: Caller; readonly access: Access; readonly asked: LeasedKeys },
    budget: Budget,
  ): Task<{ readonly refusal: Reason | undefined }> {
    const { auth, lessor } = this.#ports;
    const { revision } = auth;
    if ("keys" in asked) return { refusal: yield* auth.refuseKeysTask(caller, access, asked.keys, budget) };
    for (const id of "lease" in asked ? [asked.lease] : yield* asked.leases(budget)) {
      const keys = yield* lessor.keysTask(id, budget);
      const refusal = yield* auth.refuseKeysTask(caller, access, keys, budget);
      if (refusal !== undefined || requester.ended) return { refusal };
    }
    return { refusal: auth.revision === revision ? undefined : "authOldRevision" };
  }

  /** Checked again when a read is done: the alarm may have been applied while it waited for its confirmation. */
  get #refusesReads(): boolean {
    return this.#ports.quarantine?.refusesReads === true;
  }

  #readConfirmed<Result>(requester: RequestContext, read: ShortRead<Result>, refusal: Reason | undefined): void {
    if (requester.ended) return;
    try {
      if (refusal === undefined) this.#readSoon(requester, read);
      else this.#unconfirmed(requester, refusal, "Range");
    } catch (error) {
      requester.failed(error);
    }
  }

  #unconfirmed(requester: RequestContext, refusal: Reason, type: ReadType | undefined): void {
    if (type !== undefined) this.#ports.times.refused(type, requester.arrivedMs);
    requester.refuse(refusal);
  }

  /** Gets run at once, unless their row is on the disk or those of this iteration have decoded or sent much. */
  #readSoon<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    const backend = this.#ports.backend();
    if (backend.isCold?.() === true && this.#waitsForDisk(requester, read)) return;
    if (this.#decodedBlocks >= getBlocksPerIteration || this.#ports.scheduler.queues.gets.depth() > 0)
      return this.#scheduleGet(requester, read);
    const before = backend.blockReads?.() ?? 0;
    this.#readNow(requester, read);
    const { responseBytes = 0 } = read;
    const sentBlocks = responseBytes < getResponses.bytesMin ? 0 : responseBytes / getResponses.bytesPerBlock;
    const blocks = (backend.blockReads?.() ?? 0) - before + sentBlocks;
    if (blocks > 0 && this.#decodedBlocks === 0) this.#ports.clock.defer(this.#forgetDecodedBlocks);
    if (blocks > 0) this.#decodedBlocks += blocks;
  }

  readonly #forgetDecodedBlocks = (): void => {
    this.#decodedBlocks = 0;
  };

  #waitsForDisk<Result>(requester: RequestContext, read: ShortRead<Result>): boolean {
    let isDropped = this.#fetchingGets >= waitLimits.fetchingGets;
    const fetches = new Fetches({ flow: requester.flow ?? memberFlow, hasEnded: () => isDropped || requester.ended });
    read.fetch?.(fetches);
    if (fetches.pending === 0) return false;
    // No fetch has begun yet, so a caller without permission does not make the disk work.
    if (this.refusal(requester, read) !== undefined) {
      isDropped = true;
      return false;
    }
    isDropped ||= !this.#waitingReads.take(read.keptBytes);
    if (isDropped) {
      requester.refuse("requestTooManyRequests");
      return true;
    }
    this.#fetchingGets++;
    fetches.whenDone(() => {
      this.#fetchingGets--;
      this.#waitingReads.release(read.keptBytes);
      this.#scheduleGet(requester, read);
    });
    return true;
  }

  #scheduleGet<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    this.#inTime("gets", this.#gets, requester, read.keptBytes, () => {
      this.#readNow(requester, read);
      this.#ports.scheduler.chargeLater((read.responseBytes ?? 0) / getResponses.bytesPerMs);
    });
  }

  #readNow<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    if (!requester.hasRoom) return requester.waitForRoom(read.keptBytes, () => this.#readNow(requester, read));
    const refusal = this.#refusesReads ? "corrupt" : this.refusal(requester, read);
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
    this.#gets.served(arrivedMs + ms);
    read.answer(result);
    this.#getBytes += ((read.responseBytes ?? 0) - this.#getBytes) >> getResponses.averageShift;
  }

  #readInSlices<Result>(requester: RequestContext, read: LongRead<Result>, done: (result: Result) => void): void {
    if (!requester.hasRoom)
      return requester.waitForRoom(read.keptBytes, () => this.#readInSlices(requester, read, done));
    const { auth, clock, times } = this.#ports;
    const refusal = this.refusal(requester, read);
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
        else if (result === "corrupt" || this.#refusesReads) requester.refuse("corrupt");
        else if (isRefused(result)) requester.refuse(result.reason);
        // Permissions have changed since the read began, or since the token was made. That is reported even if none was needed.
        else if (asked !== 0 && asked !== auth.revision) requester.refuse("authOldRevision");
        else done(result);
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
      mayBegin: (others) => this.#ranges.begins(requester, queuedMs, clock.now(), others),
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

/** An exception in `work` ends the call, and not the member. */
function guard(requester: RequestContext, work: () => void): void {
  try {
    work();
  } catch (error) {
    requester.failed(error);
  }
}

function isRefused(result: unknown): result is Refused {
  return (result as { readonly kind?: string }).kind === "refused";
}
