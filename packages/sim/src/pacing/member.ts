/** A member of the model. Its queues and their rules are the real ones, and its handlers only spend the time that the real ones take. */

import { InternalField } from "@etcd-ts/api";
import type { MethodHandler, ServerCall } from "@etcd-ts/grpc";
import {
  FairQueue,
  MemberMetrics,
  Overload,
  Passwords,
  ReadTimes,
  type RequestContext,
  type RequestPorts,
  Requests,
  Scheduler,
  WriteQueue,
} from "@etcd-ts/server/internal";
import type { SlicedRead } from "@etcd-ts/store";
import { costs } from "./costs.js";
import type { EventLoop } from "./event-loop.js";
import { ClientPort } from "./port.js";
import type { Replica } from "./replication.js";

export type CallKind = "put" | "update" | "grant" | "get" | "list" | "sign-in";

const tickMs = 100;
const requestTimeoutMs = 7000;
const applyLagMax = 4000;
const keyBytes = 15_000;
const zeros = new Uint8Array(1 << 20);
const caller = { username: "", authRevision: 0 };
const readDefaults = { isSerializable: false, keptBytes: 40, refusal: () => undefined, describe: () => "" };

export class ModelMember {
  readonly loop: EventLoop;
  readonly port: ClientPort;
  /** Its clients' writes that were applied, and those of them whose callers had gone. */
  readonly written = { all: 0, wasted: 0 };
  /** Writes are then proposed as they arrive, as Go etcd does. */
  isUnpaced = false;
  readonly #index: number;
  readonly #replica: Replica;
  readonly #requests: Requests;
  readonly #passwords: Passwords;

  constructor(index: number, loop: EventLoop, replica: Replica) {
    this.#index = index;
    this.loop = loop;
    this.#replica = replica;
    const metrics = new MemberMetrics({ extensive: false });
    const { queues } = metrics;
    const scheduler = new Scheduler(loop, queues);
    const writes = new WriteQueue(loop, () => replica.committed - replica.applied > applyLagMax, queues);
    this.#requests = new Requests(this.#ports(scheduler, writes, metrics));
    const verify = (): Promise<boolean> => new Promise((done) => loop.runOnThread(costs.password, () => done(true)));
    const bcrypt = { parallelMax: 1, verify, hash: async () => "" };
    const overload = {
      clock: loop,
      rule: new Overload("sign-ins", queues),
      otherRefusals: () => queues.eventLoopRefusals,
    };
    this.#passwords = new Passwords(bcrypt, 4, new FairQueue("passwords", loop, queues), overload);
    replica.onApplied = ({ proposer, bytes, applied }) => {
      if (proposer === index) applied();
      else writes.sawOtherMember(loop.now(), proposer, bytes);
    };
    const tick = (): void => {
      writes.tick(loop.now(), requestTimeoutMs);
      loop.setTimer(tickMs, tick);
    };
    loop.setTimer(tickMs, tick);
    const handlers: Record<CallKind, (context: RequestContext, call: ServerCall, request: Uint8Array) => void> = {
      put: (context, call, request) => this.#write(context, call, request.length),
      update: (context, call, request) => this.#update(context, call, request.length),
      grant: (context, call) => this.#requests.refusesEarly(context) || this.#write(context, call, 0),
      get: (context, call) => this.#get(context, call),
      list: (context, call) => this.#list(context, call),
      "sign-in": (context, call) => this.#signIn(context, call),
    };
    const services = Object.entries(handlers).map(([kind, handler]): [string, MethodHandler] => {
      const handle = (call: ServerCall, request: Uint8Array): void => {
        loop.spend(costs.call);
        handler(new CallContext(call), call, request);
      };
      const screen = (call: ServerCall): void => {
        loop.spend(costs.call);
        this.#requests.refusesEarly(new CallContext(call));
      };
      return [`/model/${kind}`, { kind: "request", handle, screen }];
    });
    this.port = new ClientPort(loop, new Map(services));
  }

  #ports(scheduler: Scheduler, writes: WriteQueue, metrics: MemberMetrics): RequestPorts {
    const [loop, replica] = [this.loop, this.#replica];
    const used: Partial<RequestPorts> = {
      clock: loop,
      scheduler,
      writes,
      metrics: metrics.queues,
      times: new ReadTimes(loop, metrics),
      slow: { msMax: Number.POSITIVE_INFINITY, read: () => {}, write: () => {} },
      quarantine: { refusesReads: false },
      appliedAtMs: () => loop.now(),
      applyMs: () => replica.applyMs,
      linearizableRead: (done) => replica.confirm(() => done(undefined)),
      propose: (_field, request, _sender, done, _arrivedMs, writer) =>
        this.#propose(request.length, writer as RequestContext, () =>
          done({ kind: "put", revision: 1, prevKv: undefined }),
        ),
    };
    const unlimited = { auth: { isEnabled: false }, quota: { allows: () => true }, backend: () => ({}) };
    return { ...used, ...unlimited } as unknown as RequestPorts;
  }

  /** An entry without bytes is the grant of a lease. */
  #propose(bytes: number, context: RequestContext, done: () => void): void {
    const applied = (): void => {
      this.written.all++;
      if (context.ended) this.written.wasted++;
      done();
    };
    const applyMs = bytes === 0 ? costs.applyGrant : costs.apply + bytes * costs.applyByte;
    this.#replica.propose({ proposer: this.#index, bytes, applyMs, applied });
  }

  #write(context: RequestContext, call: ServerCall, bytes: number, checkedMs?: number): void {
    if (this.isUnpaced) return this.#propose(bytes, context, () => this.#respond(call, 0));
    const write = {
      field: InternalField.put,
      bytes: zeros.subarray(0, bytes),
      costBytes: 0,
      refusal: undefined,
      checkedMs,
    };
    this.#requests.write(context, { ...write, result: "put" }, () => this.#respond(call, 0));
  }

  /** A transaction above 8 KiB is checked among the long reads first. */
  #update(context: RequestContext, call: ServerCall, bytes: number): void {
    if (this.#requests.refusesEarly(context)) return;
    const check = this.#sliced(4, (bytes * costs.checkByte) / 4, 0);
    this.#requests.checkInSlices(context, check, bytes, () => this.#write(context, call, bytes, this.loop.now()));
  }

  #get(context: RequestContext, call: ServerCall): void {
    const bytes = Number(call.header("size"));
    const read = {
      ...readDefaults,
      responseBytes: 0,
      read: () => {
        this.loop.spend(costs.readKey + bytes * costs.readByte);
        return true;
      },
      answer: () => {
        read.responseBytes = bytes;
        this.#respond(call, bytes);
      },
    };
    this.#requests.read(context, read);
  }

  #list(context: RequestContext, call: ServerCall): void {
    const keys = Math.ceil(Number(call.header("size")) / keyBytes);
    const start = (): SlicedRead<true> => this.#sliced(keys, costs.readKey + keyBytes * costs.readByte, keyBytes);
    const read = { ...readDefaults, type: "Range", start, exceeds: (count: number) => keys > count } as const;
    this.#requests.readLong(context, read, () => this.#respond(call, keys * keyBytes));
  }

  #signIn(context: RequestContext, call: ServerCall): void {
    if (this.#passwords.refusesEarly(context)) return;
    void this.#passwords.compare(context.flow ?? "", "", zeros.subarray(0, 1), context).then((result) => {
      if ("refusal" in result) context.refuse(result.refusal);
      else this.loop.post(() => this.#respond(call, 0));
    });
  }

  /** Work of so many units. A step ends after 1 MB too. */
  #sliced(units: number, unitMs: number, unitBytes: number): SlicedRead<true> {
    let done = 0;
    const read: Pick<SlicedRead<true>, "cancel" | "keptBytes" | "step" | "suspend"> = {
      get keptBytes() {
        return done * unitBytes;
      },
      step: (budget) => {
        const count = Math.min(budget, units - done, Math.ceil(zeros.length / unitBytes));
        this.loop.spend(count * unitMs);
        done += count;
        return done === units ? true : undefined;
      },
      suspend: () => {
        done = 0;
      },
      cancel: () => {},
    };
    return read as SlicedRead<true>;
  }

  #respond(call: ServerCall, bytes: number): void {
    this.loop.spend(costs.response);
    if (bytes <= keyBytes) return call.respond(bytes, () => {});
    const count = Math.ceil(bytes / zeros.length);
    call.respondPieces?.(Array.from({ length: count }, () => zeros.subarray(0, Math.floor(bytes / count))));
  }
}

class CallContext implements RequestContext {
  readonly call: ServerCall;
  readonly caller = caller;
  readonly hasRoom = true;
  readonly flow: string;
  isLetIn: boolean;
  readonly arrivedMs: number;
  readonly startedMs: number | undefined;
  readonly timeoutMs: number | undefined;

  constructor(call: ServerCall) {
    this.call = call;
    this.isLetIn = call.isScreened === true;
    this.flow = call.peer.commonName ?? "";
    this.arrivedMs = call.arrivedMs;
    this.startedMs = call.startedMs;
    this.timeoutMs = call.timeoutMs;
  }

  get ended(): boolean {
    return this.call.ended;
  }

  refuse(_refusal: unknown, notBeforeMs = 0): void {
    this.call.endLater?.({ code: 2, message: "refused" }, notBeforeMs);
  }

  failed(error: unknown): void {
    throw error;
  }

  onCancel(callback: () => void): void {
    this.call.onCancel(callback);
  }

  waitForRoom(): void {}
}
