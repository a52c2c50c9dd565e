/**
 * The attempts of one write. An attempt is in doubt from when it is sent until it is certainly refused. While one is, all others
 * carry its key and position, so that the cluster applies only one of them; if it had none, there is no other.
 * See docs/internals/retries.md.
 */

import { EtcdError } from "@etcd-ts/api";
import { GrpcError, type MetadataEntries } from "@etcd-ts/grpc";
import { bounded, type Wait } from "./bounds.js";
import { Code } from "./errors.js";
import { isTransient } from "./retry.js";
import { keyHeader, positionHeader, type RetryGrant, type RetryPositions } from "./retry-positions.js";
import type { ClientClock, Connection } from "./transport.js";

/** How one attempt is sent. */
export interface Sending extends Wait {
  readonly metadata: MetadataEntries;
}

export interface WriteRules {
  /** Without a key it may be repeated all the same, because doing it twice does little harm. */
  readonly repeatable: boolean;
  readonly endpointCount: number;
}

/** The statuses of a member that cannot tell what became of earlier attempts, or no longer has their response. */
const forgottenText = "etcdserver: this attempt was not applied";
const notKeptText = "etcdserver: a request with this idempotency key was processed before";

export class WriteAttempts {
  readonly #positions: RetryPositions;
  readonly #clock: ClientClock;
  readonly #rules: WriteRules;
  /** The key and position of the attempts in doubt, or of the last one; undefined for attempts without. */
  #id: MetadataEntries | undefined;
  #inDoubt = 0;
  /**
   * How many more attempts may end with a member that cannot tell their outcome. Another member may know it, and while
   * no attempt is in doubt a new position resolves the problem.
   */
  #unresolvedLeft: number;
  #isOver = false;

  constructor(positions: RetryPositions, clock: ClientClock, rules: WriteRules) {
    this.#positions = positions;
    this.#clock = clock;
    this.#rules = rules;
    this.#unresolvedLeft = rules.endpointCount + 1;
  }

  get isInDoubt(): boolean {
    return this.#inDoubt > 0;
  }

  /** Whether an attempt in doubt has a key, so that the next one may get its response. */
  get isRepeat(): boolean {
    return this.#inDoubt > 0 && this.#id !== undefined;
  }

  /** Whether another attempt may be sent now, beside or after the others. */
  get maySend(): boolean {
    return this.#rules.repeatable || this.#inDoubt === 0 || (this.#id !== undefined && this.#unresolvedLeft > 0);
  }

  /** Sends one attempt by `call`, if that is safe on this connection. Otherwise it fails as an unprocessed one. */
  async send<T>(connection: Connection, sending: Sending, call: (sending: Sending) => Promise<T>): Promise<T> {
    let grant = this.#positions.of(connection, sending.metadata);
    let { timeoutMs } = sending;
    if (grant instanceof Promise) {
      const fetching = grant;
      const startedAt = this.#clock.now();
      grant = await bounded(this.#clock, sending, (bounds) => bounds.race(fetching)).catch(notSent);
      if (timeoutMs !== undefined) timeoutMs = Math.max(1, timeoutMs - (this.#clock.now() - startedAt));
    }
    if (!this.#chooseId(this.#unresolvedLeft > 0 ? grant : undefined)) {
      const message = "an earlier attempt may have been applied, and this server cannot tell";
      throw new GrpcError({ code: Code.unavailable, message, unprocessed: true });
    }
    const metadata = this.#id === undefined ? sending.metadata : [...sending.metadata, ...this.#id];
    this.#inDoubt++;
    try {
      return await call({ metadata, timeoutMs, signal: sending.signal });
    } catch (error) {
      throw error instanceof GrpcError ? this.#failed(connection, error) : error;
    }
  }

  /** Whether the call goes on after this error; undefined when the rules for other calls decide. */
  goesOn(error: EtcdError): boolean | undefined {
    if (!this.maySend) return false;
    if (this.#id !== undefined && isUnresolved(error)) return true;
    if (!this.isRepeat) return undefined;
    return error.code === Code.internal || error.message === "raft proposal dropped" || isTransient(error);
  }

  /** The call has ended. An attempt that still waits for its grant is not sent. */
  end(): void {
    this.#isOver = true;
  }

  /** False when no attempt may be sent with this grant. */
  #chooseId(grant: RetryGrant | undefined): boolean {
    if (this.#isOver) return false;
    if (this.#inDoubt === 0) {
      this.#id = grant && [
        [keyHeader, this.#positions.nextKey(grant)],
        [positionHeader, grant.position],
      ];
      return true;
    }
    if (this.#id !== undefined && grant !== undefined) return true;
    if (this.#rules.repeatable) this.#id = undefined;
    return this.#rules.repeatable;
  }

  #failed(connection: Connection, error: GrpcError): GrpcError {
    const isForgotten = error.message.startsWith(forgottenText);
    if (isUnresolved(error)) this.#unresolvedLeft--;
    if (isForgotten) this.#positions.expire(connection);
    const { outcome, reason } = new EtcdError(error);
    // Learners of etcd 3.4 refuse with UNAVAILABLE.
    if (isForgotten || outcome === "notDone" || reason === "notSupportedForLearner") this.#inDoubt--;
    return isForgotten ? new GrpcError({ code: error.code, message: error.message, unprocessed: true }) : error;
  }
}

/** Whether the error of a hedged copy says nothing about the outcome of the original attempt. */
export function isFailureOfCopy(error: GrpcError): boolean {
  const { quota, reason } = new EtcdError(error);
  return quota !== undefined || reason === "noSpace" || error.message.startsWith(notKeptText);
}

/** Whether this member cannot give the write's result, although another one might. */
function isUnresolved({ code, message }: { readonly code: number; readonly message: string }): boolean {
  return code === Code.dataLoss || message.startsWith(forgottenText) || message.startsWith(notKeptText);
}

/** The wait for a grant has ended, so nothing was sent. An aborted call gets the signal's reason from its caller. */
function notSent(error: unknown): never {
  if (error instanceof GrpcError) throw error;
  throw new GrpcError({ code: Code.deadlineExceeded, message: "context deadline exceeded", unprocessed: true });
}
