/**
 * The attempts of one write. An attempt is in doubt from when it leaves the process until a member refuses it. While one is, all
 * others carry its key and position, so that the cluster applies only one of them; if it had none, there is no other.
 * See docs/internals/retries.md.
 */

import { EtcdError } from "@etcd-ts/api";
import { GrpcError, type MetadataEntries } from "@etcd-ts/grpc";
import { bounded, type Wait } from "./bounds.js";
import { Code } from "./errors.js";
import type { Verdict } from "./hedge.js";
import { backoffMs, isForgotten, isOverload, isTransient, isUnresolved } from "./retry.js";
import type { RetryGrant, RetryPositions } from "./retry-positions.js";
import type { ClientClock, Connection } from "./transport.js";

/** How one attempt is sent. */
export interface Sending extends Wait {
  readonly metadata: MetadataEntries;
}

export interface WriteRules {
  /** An attempt without an id may be followed by others without one, because doing it twice does no harm. */
  readonly repeatable: boolean;
  readonly endpointCount: number;
}

export class WriteAttempts {
  readonly #positions: RetryPositions;
  readonly #clock: ClientClock;
  readonly #rules: WriteRules;
  /** The key and position of the attempts in doubt, or of the last one; undefined for attempts without. */
  #id: MetadataEntries | undefined;
  /** A member has refused the position of `#id`. Nothing else is a reason to take another id. */
  #isIdOutdated = false;
  #inDoubt = 0;
  /**
   * How many more attempts may end with a member that cannot tell their outcome. Another member may know it, and while
   * no attempt is in doubt a new position resolves the problem.
   */
  #unresolvedLeft: number;
  #isOver = false;
  /** The attempts that overloaded members have refused, and the end of the pause after the last of them. */
  #overloads = 0;
  #pauseEndsAtMs = Number.NEGATIVE_INFINITY;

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
    return this.#inDoubt === 0 || (this.#id === undefined ? this.#rules.repeatable : this.#unresolvedLeft > 0);
  }

  /** How much longer the next attempt has to wait, because an overloaded member has refused an earlier one. */
  get pauseMs(): number {
    return Math.max(0, this.#pauseEndsAtMs - this.#clock.now());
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
    return isFailureOfAttempt(error);
  }

  /** The call has ended. An attempt that still waits for its grant is not sent. */
  end(): void {
    this.#isOver = true;
  }

  /** Returns false when no attempt may be sent with this grant. */
  #chooseId(grant: RetryGrant | undefined): boolean {
    if (this.#isOver) return false;
    if (this.#inDoubt > 0) return this.#id === undefined ? this.#rules.repeatable : grant !== undefined;
    const kept = this.#isIdOutdated ? undefined : this.#id;
    this.#id = grant && (kept ?? this.#positions.nextId(grant));
    this.#isIdOutdated = false;
    return true;
  }

  /** Returns the error with `unprocessed` as this write has to see it. */
  #failed(connection: Connection, error: GrpcError): GrpcError {
    if (isUnresolved(error)) this.#unresolvedLeft--;
    if (isForgotten(error)) {
      this.#positions.expire(connection);
      this.#isIdOutdated = true;
    }
    const unprocessed = this.#id === undefined ? error.unprocessed : !error.wasSent || isForgotten(error);
    const status = { code: error.code, message: error.message, unprocessed };
    const failure = new EtcdError(status);
    const { outcome, reason } = failure;
    if (isOverload(failure))
      this.#pauseEndsAtMs = this.#clock.now() + backoffMs(this.#overloads++, this.#clock.random());
    // Learners of etcd 3.4 refuse with UNAVAILABLE.
    if (outcome === "notDone" || reason === "notSupportedForLearner") this.#inDoubt--;
    return unprocessed === error.unprocessed ? error : new GrpcError(status);
  }
}

/**
 * What the error of one attempt means while others are open. One of them may be receiving the only copy of a large response, so
 * they are given up only for a refusal of the write itself.
 */
export function judgeAttempt(thrown: GrpcError): Verdict {
  const error = new EtcdError(thrown);
  if (isUnresolved(error) || error.quota !== undefined || error.reason === "noSpace") return "wait";
  return isFailureOfAttempt(error) ? "resend" : "fail";
}

function isFailureOfAttempt(error: EtcdError): boolean {
  return error.code === Code.internal || error.message === "raft proposal dropped" || isTransient(error);
}

/** The wait for a grant has ended, so nothing was sent. An aborted call gets the signal's reason from its caller. */
function notSent(error: unknown): never {
  if (error instanceof GrpcError) throw error;
  throw new GrpcError({ code: Code.deadlineExceeded, message: "context deadline exceeded", unprocessed: true });
}
