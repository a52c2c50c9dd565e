/**
 * Many watches on one gRPC stream, which is opened again when it breaks.
 *  Every registration of a watch gets an id of its own, never used again on this client, so that late responses to an
 *  earlier one are recognised. A refused registration comes back without an id; servers respond to registrations in
 *  order, which identifies it.
 *  Go's grpc-proxy assigns its own ids, from 0, and confirms registrations in any order. So registrations are sent one
 *  at a time until a response has shown that the server keeps the client's ids.
 *  A watch that has seen anything resumes on a new stream only after a read has shown that the cluster's history is
 *  still the same. A stream whose member stops responding or applying writes moves to another member.
 *  Source: etcd client/v3/watch.go; server/etcdserver/api/v3rpc/watch.go.
 */

import { EtcdError, errorSpecs, watch } from "@etcd-ts/api";
import {
  createResponseHeader,
  type ResponseHeader,
  type WatchRequestInit,
  type WatchResponse as WireWatchResponse,
} from "@etcd-ts/api/etcdserverpb";
import type { MetadataEntries, Status } from "@etcd-ts/grpc";
import type { Caller } from "./caller.js";
import { decodeCopy } from "./decode-copy.js";
import { Code, CompactedError, closedError, errorOfText, UnreachableError } from "./errors.js";
import { HistoryChangedError } from "./history-check.js";
import { isPasswordLate } from "./login.js";
import { silenceMsMax } from "./member-health.js";
import { isHalt, isTransient } from "./retry.js";
import type { ReadKind } from "./stall-check.js";
import type { Connection, ConnectionCall, Timer } from "./transport.js";
import type { Watcher, WatcherHost } from "./watcher.js";

/** Pause before a broken stream is opened again: doubled each time, up to the maximum, until a watch is registered. */
const backoffMs = 10;
const backoffMaxMs = 1_000;
/**
 * The interval of progress requests. With them, a watch that has long seen no event can resume after the revisions that
 * were compacted meanwhile, and is not ended as if it had missed something.
 */
const progressMs = 5_000;
/** How often the member's health is checked, when there are others to move to. */
const healthCheckMs = 500;
/** Reads in flight while the histories of resuming watches are verified. */
const verificationsMax = 64;

export interface WatchStreamOptions {
  readonly requireLeader: boolean;
  readonly metadata?: MetadataEntries | undefined;
}

/** One request to watch, on one stream. */
interface Registration {
  readonly watcher: Watcher;
  readonly id: bigint;
  /** The id that the server has confirmed. */
  serverId?: bigint;
}

export class WatchStream implements Pick<WatcherHost, "remove" | "park" | "resume"> {
  readonly #caller: Caller;
  readonly #options: WatchStreamOptions;
  /** All that have not ended, in the order they were added, with their registration on this stream. */
  readonly #watchers: Map<Watcher, Registration | undefined> = new Map();
  /** The confirmed watches, by the server's id. */
  readonly #byId: Map<bigint, Watcher> = new Map();
  /** Registrations that the server has not confirmed, in the order sent. */
  #pending: Registration[] = [];
  /** Watches that wait for the pending registration to be confirmed. */
  readonly #unsent: Set<Watcher> = new Set();
  /** It is undefined until the server has confirmed a registration on this stream. */
  #keepsIds: boolean | undefined;
  /** Watches that may not be registered on this stream until their history is verified. */
  readonly #unverified: Set<Watcher> = new Set();
  #nextId = 1n;
  #call: ConnectionCall | undefined;
  #opening = false;
  #failures = 0;
  /** Whether a server has ever registered a watch of this stream. */
  #wasServed = false;
  #progressTimer: Timer | undefined;
  #healthTimer: Timer | undefined;
  /** The time at which the first request since the last response was sent. */
  #silentSince: number | undefined;
  /** Whether the user has requested progress. */
  #progressWanted = false;

  constructor(caller: Caller, options: WatchStreamOptions) {
    this.#caller = caller;
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#watchers.size === 0;
  }

  /** Servers that assign their own ids ignore progress requests, and Go's grpc-proxy logs an error for each. */
  get reportsProgress(): boolean {
    return this.#keepsIds !== false;
  }

  add(watcher: Watcher): void {
    this.#watchers.set(watcher, undefined);
    if (this.#call !== undefined) this.#register(watcher);
    else this.#open();
  }

  remove(watcher: Watcher): void {
    this.#unregister(watcher);
    this.#watchers.delete(watcher);
    this.#unverified.delete(watcher);
    if (this.#watchers.size > 0) return;
    const call = this.#call;
    this.#forgetCall();
    call?.cancel();
  }

  park(watcher: Watcher): void {
    this.#unregister(watcher);
  }

  resume(watcher: Watcher): void {
    if (this.#call !== undefined && !this.#unverified.has(watcher)) this.#register(watcher);
  }

  /**
   * Requests a progress response for all watches of the stream, which the server sends only if none of them is behind.
   */
  requestProgress(): void {
    this.#progressWanted = true;
    if (this.#unsent.size === 0) this.#askProgress();
  }

  #askProgress(): void {
    if (this.reportsProgress) this.#send({ requestUnion: { kind: "progressRequest", value: {} } });
  }

  endAll(error: unknown): void {
    for (const watcher of [...this.#watchers.keys()]) watcher.end(error);
  }

  #open(): void {
    if (this.#opening) return;
    this.#opening = true;
    let current: ConnectionCall | undefined;
    let connection: Connection | undefined;
    let over = false;
    const onConnection = (chosen: Connection): void => {
      connection = chosen;
    };
    const { requireLeader, metadata } = this.#options;
    this.#caller
      .openStream(
        watch.watch,
        {
          onMessage: (message, mayKeep) => {
            if (current !== undefined && current === this.#call) this.#onMessage(message, mayKeep);
          },
          onEnd: (status) => {
            over = true;
            if (status.code === Code.dataLoss && connection !== undefined) this.#caller.health.suspect(connection);
            if (current !== undefined && current === this.#call) this.#onEnd(status);
            else if (current === undefined) this.#failed(new EtcdError(status));
          },
        },
        { requireLeader, metadata, onConnection },
      )
      .then(
        (call) => {
          current = call;
          if (over) return;
          this.#opening = false;
          if (this.#watchers.size === 0) return call.cancel();
          this.#call = call;
          this.#askProgressLater();
          if (connection !== undefined) this.#checkHealthLater(connection);
          for (const watcher of [...this.#watchers.keys()]) {
            if (watcher.history.isEmpty) this.#register(watcher);
            else this.#unverified.add(watcher);
          }
          void this.#resumeVerified(call);
        },
        (error: unknown) => this.#failed(error, { isOfLogin: true }),
      );
  }

  /** Registers the watches that wait for verification, in order. Never rejects. */
  async #resumeVerified(call: ConnectionCall): Promise<void> {
    const waiting = [...this.#unverified];
    for (let start = 0; start < waiting.length; start += verificationsMax) {
      const batch = waiting.slice(start, start + verificationsMax);
      const results = await Promise.allSettled(
        batch.map(({ history, key }) => history.verify(this.#caller, key, this.#options.metadata)),
      );
      for (const [i, watcher] of batch.entries()) {
        if (this.#call !== call) return;
        const result = results[i];
        const error: unknown = result?.status === "rejected" ? result.reason : undefined;
        if (isTransient(error)) return this.#restart(unavailable(`the watch cannot resume yet: ${error.message}`));
        if (!this.#unverified.delete(watcher)) continue;
        // When the read is refused, the server's response to the registration decides.
        if (error instanceof HistoryChangedError) watcher.end(error);
        else if (!watcher.parked) this.#register(watcher);
      }
    }
  }

  #checkHealthLater(connection: Connection): void {
    const { clock, health } = this.#caller;
    this.#healthTimer = clock.setTimer(health.hasChoice ? healthCheckMs : progressMs, () => {
      // A working member may leave a progress request without a response, so only the probe decides.
      if (this.#silentSince !== undefined && clock.now() - this.#silentSince >= silenceMsMax) {
        this.#silentSince = undefined;
        health.suspect(connection);
      }
      if (health.shouldLeave(connection)) return this.#restart(unavailable("the member does not respond"));
      if (!this.#isStalled(connection)) return this.#checkHealthLater(connection);
      health.suspect(connection);
      this.#restart(unavailable("the member is behind the others"));
    });
  }

  #isStalled(connection: Connection): boolean {
    const probe = (member: Connection, kind: ReadKind): Promise<boolean> =>
      this.#caller.probes.servesRead(member, kind, this.#options.metadata);
    return this.#caller.stalls.isStalled(connection, probe, progressMs);
  }

  #askProgressLater(): void {
    this.#progressTimer = this.#caller.clock.setTimer(progressMs, () => {
      this.#askProgress();
      this.#askProgressLater();
    });
  }

  #register(watcher: Watcher): void {
    if (!this.#maySend) return void this.#unsent.add(watcher);
    const registration = { watcher, id: this.#nextId++ };
    this.#watchers.set(watcher, registration);
    this.#pending.push(registration);
    this.#send({ requestUnion: { kind: "createRequest", value: watcher.createRequest(registration.id) } });
  }

  get #maySend(): boolean {
    return this.#keepsIds === true || this.#pending.length === 0;
  }

  #registerUnsent(): void {
    if (this.#unsent.size === 0) return;
    for (const watcher of this.#unsent) {
      if (!this.#maySend) return;
      this.#unsent.delete(watcher);
      this.#register(watcher);
    }
    if (this.#progressWanted) this.#askProgress();
  }

  #unregister(watcher: Watcher): void {
    this.#unsent.delete(watcher);
    const registration = this.#watchers.get(watcher);
    if (registration === undefined) return;
    this.#watchers.set(watcher, undefined);
    // Without an id, the watch is cancelled when it is confirmed.
    const id = this.#keepsIds === true ? registration.id : registration.serverId;
    if (id !== undefined) this.#cancel(id);
  }

  #cancel(watchId: bigint): void {
    this.#byId.delete(watchId);
    this.#send({ requestUnion: { kind: "cancelRequest", value: { watchId } } });
  }

  #send(request: WatchRequestInit): void {
    const codec = watch.watch.request;
    if (this.#call !== undefined) this.#silentSince ??= this.#caller.clock.now();
    this.#call?.send(codec.size(request), (target, offset) => void codec.encode(request, target, offset));
  }

  #onMessage(bytes: Uint8Array, mayKeep: boolean | undefined): void {
    const response = decodeCopy(watch.watch.response, bytes, mayKeep);
    this.#silentSince = undefined;
    if (response.created) this.#onCreated(response);
    else if (response.canceled) this.#onCanceled(this.#byId.get(response.watchId), response);
    else if (response.watchId === -1n) this.#onProgress(response.header ?? createResponseHeader());
    else this.#byId.get(response.watchId)?.received(response, response.header ?? createResponseHeader(), bytes.length);
  }

  #onProgress(header: ResponseHeader): void {
    // The progress says nothing about the registrations that the server has not confirmed.
    for (const watcher of this.#byId.values()) {
      watcher.progressed(header);
      if (this.#progressWanted) watcher.tellProgress(header);
    }
    this.#progressWanted = false;
  }

  #onCreated(response: WireWatchResponse): void {
    const registration = this.#pending.shift();
    if (registration === undefined) return;
    const { watcher } = registration;
    const isWanted = this.#watchers.get(watcher) === registration;
    if (response.canceled) this.#onCanceled(isWanted ? watcher : undefined, response);
    else {
      if (!isWanted && this.#keepsIds !== true) this.#cancel(response.watchId);
      this.#keepsIds ??= response.watchId === registration.id;
      if (this.#unverified.size === 0) this.#failures = 0;
      this.#wasServed = true;
      if (isWanted) {
        registration.serverId = response.watchId;
        this.#byId.set(response.watchId, watcher);
        watcher.registered(response.header ?? createResponseHeader());
      }
    }
    this.#registerUnsent();
  }

  #onCanceled(watcher: Watcher | undefined, response: WireWatchResponse): void {
    if (watcher === undefined) return;
    const { compactRevision, cancelReason, header } = response;
    if (compactRevision !== 0) {
      // Go's server keeps a compacted watch until it is cancelled, and sends no progress on this stream meanwhile.
      this.#unregister(watcher);
      return watcher.end(new CompactedError(compactRevision), header);
    }
    const error = errorOfText(cancelReason === "" ? errorSpecs.watchCanceled.message : cancelReason);
    // The token belongs to the stream: a new one needs a new stream.
    if (this.#caller.curedByToken(error)) return this.#restart(error);
    this.#ended(watcher, error, header);
  }

  /** The server knows no such watch any more. */
  #ended(watcher: Watcher, error: Error, header: ResponseHeader | undefined): void {
    const id = this.#watchers.get(watcher)?.serverId;
    if (id !== undefined) this.#byId.delete(id);
    this.#watchers.set(watcher, undefined);
    watcher.end(error, header);
  }

  #restart(error: EtcdError): void {
    const call = this.#call;
    this.#forgetCall();
    call?.cancel();
    this.#failed(error);
  }

  #onEnd(status: Status): void {
    this.#forgetCall();
    this.#failed(new EtcdError(status));
  }

  #forgetCall(): void {
    this.#call = undefined;
    this.#progressTimer?.cancel();
    this.#healthTimer?.cancel();
    this.#silentSince = undefined;
    this.#unverified.clear();
    this.#byId.clear();
    this.#pending = [];
    this.#unsent.clear();
    this.#keepsIds = undefined;
    for (const watcher of this.#watchers.keys()) this.#watchers.set(watcher, undefined);
  }

  /**
   * The stream is not open: opens it again, or gives up. A login has the deadline of an ordinary call, which an outage may
   * outlast.
   */
  #failed(thrown: unknown, { isOfLogin = false } = {}): void {
    this.#opening = false;
    if (this.#watchers.size === 0) return;
    const error = thrown instanceof EtcdError ? thrown : new EtcdError({ code: 13, message: String(thrown) }, thrown);
    if (this.#caller.closing.aborted) return this.endAll(closedError());
    const cured = this.#caller.curedByToken(error);
    const isFinal = isHalt(error, this.#caller.transport.endpoints.length) || error instanceof UnreachableError;
    // An endpoint that has served watches and is a learner now is being replaced, or is a proxy in front of such a member.
    const isReplaced = this.#wasServed && error.reason === "notSupportedForLearner";
    const mayPass = isReplaced || (isOfLogin && isTransient(error));
    if (!cured && !mayPass && !isPasswordLate(error) && isFinal) return this.endAll(error);
    this.#opening = true;
    for (const watcher of [...this.#watchers.keys()]) watcher.interrupted(error);
    const delayMs = Math.min(backoffMaxMs, backoffMs * 2 ** this.#failures++) * (0.5 + this.#caller.clock.random() / 2);
    this.#caller
      .sleep(delayMs, undefined)
      .then(() => (cured ? this.#caller.authenticate() : undefined))
      .then(
        () => {
          this.#opening = false;
          if (this.#caller.closing.aborted) this.endAll(closedError());
          else if (this.#watchers.size > 0) this.#open();
        },
        (cause: unknown) => this.#failed(cause, { isOfLogin: true }),
      );
  }
}

function unavailable(message: string): EtcdError {
  return new EtcdError({ code: Code.unavailable, message });
}
