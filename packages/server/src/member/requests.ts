/**
 * The writes and reads that a member serves. Services reach the quota, the confirmation of reads and permissions only
 * through this class. It serves writes itself, and passes reads on. Admission has identified the caller (rpc/admission.ts).
 *
 * Permission to write is decided when the entry is applied, from what it carries, so that all members decide alike.
 * Permission to read is decided once the read is confirmed, and again at its end if the permissions have changed meanwhile.
 *
 * Source: etcd server/etcdserver/v3_server.go doSerialize, processInternalRaftRequestOnce; api/v3rpc/quota.go.
 */

import type { Reason } from "@etcd-ts/api";
import type { Access, Outcome, SlicedRead } from "@etcd-ts/store";
import { SlabAllocator } from "@etcd-ts/store";
import type { ReadType } from "../metrics/read-times.js";
import { memberFlow } from "../scheduler/fair-queue.js";
import { Gets } from "./gets.js";
import { type OutcomeOf, PendingWrite, refuseAboveQuota, type Write } from "./pending-write.js";
import { type LeasedKeys, Permissions } from "./permissions.js";
import type { LongRead, Read, ShortRead } from "./read.js";
import { ReadQueues } from "./read-queues.js";
import type { RequestContext } from "./request-context.js";
import type { RequestPorts } from "./request-ports.js";
import { SlicedReads } from "./sliced-reads.js";

export type { LongRead, ShortRead };

/** Small, because one write that waits for long keeps its whole slab. */
const waitingSlabBytes = 16 << 10;

export class Requests {
  readonly #ports: RequestPorts;
  readonly #queues: ReadQueues;
  readonly #permissions: Permissions;
  readonly #gets: Gets;
  readonly #sliced: SlicedReads;
  readonly #waitingWrites = new SlabAllocator(waitingSlabBytes);

  constructor(ports: RequestPorts) {
    this.#ports = ports;
    this.#queues = new ReadQueues(ports);
    this.#permissions = new Permissions(ports);
    this.#gets = new Gets(ports, this.#queues, this.#permissions);
    this.#sliced = new SlicedReads(ports, this.#queues, this.#permissions);
  }

  /** Whether writes or long reads may be waiting. */
  get hasBacklog(): boolean {
    return this.#ports.writes.hasBacklog || this.#sliced.isBusy;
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
    requester.isLetIn ||= !writes.refusesEarly(requester.flow ?? memberFlow, requester, scheduler.queues.reads);
    return !requester.isLetIn;
  }

  get msSinceSerializableRead(): number {
    return this.#ports.clock.now() - this.#queues.serializableAtMs;
  }

  /** See `Gets.read`. */
  read<Result>(requester: RequestContext, read: ShortRead<Result>): void {
    this.#gets.read(requester, read);
  }

  /** See `SlicedReads.readLong`. */
  readLong<Result>(requester: RequestContext, read: LongRead<Result>, done: (result: Result) => void): void {
    this.#sliced.readLong(requester, read, done);
  }

  /** See `SlicedReads.inSlices`. */
  inSlices<Result>(read: SlicedRead<Result>, done: (result: Result | "corrupt" | undefined) => void): () => void {
    return this.#sliced.inSlices(read, done);
  }

  /** See `SlicedReads.checkInSlices`. */
  checkInSlices<Result>(
    requester: RequestContext,
    check: SlicedRead<Result>,
    keptBytes: number,
    done: (result: Result) => void,
  ): void {
    this.#sliced.checkInSlices(requester, check, keptBytes, done);
  }

  /** See `ReadQueues.withinShare`. */
  withinShare(requester: RequestContext, keptBytes: number, begin: () => void): void {
    this.#queues.withinShare(requester, keptBytes, begin);
  }

  /** See `ReadQueues.confirm`. */
  confirm(requester: RequestContext, done: () => void, type?: ReadType, keptBytes?: number): void {
    this.#queues.confirm(requester, done, type, keptBytes);
  }

  /** See `Permissions.refusal`. */
  refusal(requester: Pick<RequestContext, "caller">, read: Pick<Read, "refusal">): Reason | undefined {
    return this.#permissions.refusal(requester, read);
  }

  /** See `Permissions.refusalTo`. */
  refusalTo(requester: Pick<RequestContext, "caller">, access: "user" | "root"): Reason | undefined {
    return this.#permissions.refusalTo(requester, access);
  }

  /** See `Permissions.whenKeysAllowed`. */
  whenKeysAllowed(requester: RequestContext, access: Access, asked: LeasedKeys, done: () => void): void {
    this.#permissions.whenKeysAllowed(requester, access, asked, done);
  }
}
