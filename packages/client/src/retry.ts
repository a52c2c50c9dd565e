/**
 * Decides when a failed call is retried.
 *  Reads and calls that may be done twice are repeated when the server says that it is unavailable. So are writes that
 *  the cluster deduplicates (`write-attempts.ts`). Everything else is repeated only when it has surely not been done:
 *  it never reached a server, or was refused before it was processed. etcd's own client also repeats a write for which
 *  the server reported its own timeout; whether that write happens is not known, so this one does not.
 *  DATA_LOSS comes from a member whose data is corrupt. etcd's client gives up on it. Here it counts as an outage of
 *  that member: a read is tried once for each endpoint, and streams and waits continue until a member serves them.
 *  Source: etcd client/v3/retry.go, retry_interceptor.go.
 */

import { EtcdError, errorSpecs, type Reason } from "@etcd-ts/api";
import { GrpcError } from "@etcd-ts/grpc";
import { Code, memberCode, UnreachableError } from "./errors.js";
import { isUnserved } from "./member-health.js";

/** Attempts for one call. Source: etcd client/v3/options.go defaultUnaryMaxRetries. */
export const attemptsMax = 100;
/** A call with more time than this, which is the default, is meant to outlast an outage. Only its deadline limits its attempts. */
export const usualTimeoutMs = 10_000;
/** The pause between the attempts after `attemptsMax`, and before a login that is tried again. */
export const outageWaitMs = 250;

/** The pause, ± 10 %, after each round of attempts on a quorum of endpoints. Source: defaultBackoffWaitBetween. */
const waitMs = 25;
const waitJitter = 0.1;

const firstBackoffMs = 50;
const backoffMsMax = 1_000;

/** Texts that a request is refused with before it is proposed or served, where another server may do better. */
const refusedHere: ReadonlySet<Reason> = new Set(["notSupportedForLearner"]);

/** Whether a member has refused an attempt because it cannot tell what became of earlier ones. */
export function isForgotten({ message }: Error): boolean {
  return message.startsWith("etcdserver: this attempt was not applied");
}

/** Whether a member cannot give the result of a repeated write, although another one might. */
export function isUnresolved(error: Error & { readonly code: number }): boolean {
  const isNotKept = error.message.startsWith("etcdserver: a request with this idempotency key was processed before");
  return error.code === Code.dataLoss || isForgotten(error) || isNotKept;
}

export interface Failure {
  readonly error: EtcdError;
  /** The server has certainly not processed the call. */
  readonly unprocessed: boolean;
}

export interface RetryRules {
  /** Doing the call twice does no harm. */
  readonly repeatable: boolean;
  readonly endpointCount: number;
  /** The attempt that has failed, the first being 0. */
  readonly attempt?: number;
}

/** Returns true when the call may be made again. The caller looks after its own deadline and signal. */
export function mayRetry(
  { error, unprocessed }: Failure,
  { repeatable, endpointCount, attempt = 0 }: RetryRules,
): boolean {
  if (unprocessed && error.code === Code.unavailable) return true;
  if (error.reason !== undefined && refusedHere.has(error.reason)) return endpointCount > 1;
  if (!repeatable) return false;
  const code = memberCode(error);
  if (code === Code.dataLoss) return attempt + 1 < endpointCount;
  if (code === Code.deadlineExceeded || code === Code.canceled) return true;
  if (code !== Code.unavailable) return false;
  return error.reason === undefined || errorSpecs[error.reason].retryable;
}

/** Returns the milliseconds to wait before attempt `attempt`, the first being 0; `random` is in [0, 1). */
export function retryDelayMs(attempt: number, endpointCount: number, random: number): number {
  const quorum = Math.floor(endpointCount / 2) + 1;
  if (attempt % quorum !== 0) return 0;
  return (attempt < attemptsMax ? waitMs : outageWaitMs) * (1 + waitJitter * (2 * random - 1));
}

/** The pause after failure number `failures`, the first being 0. It doubles up to a maximum, and `random` takes up to half off. */
export function backoffMs(failures: number, random: number): number {
  return Math.min(backoffMsMax, firstBackoffMs * 2 ** failures) * (0.5 + random / 2);
}

/** Returns true for the refusal of an overloaded member. The refused request has had no effect. */
export function isOverload(error: unknown): boolean {
  return error instanceof EtcdError && error.reason === "requestTooManyRequests";
}

/**
 * Returns true when a stream that carries watches or keepalives should not be opened again. Unlike etcd's client, this
 * one moves on from a learner, because every replacement member is one for a while. Source: etcd isHaltErr.
 */
export function isHalt(error: EtcdError, endpointCount: number): boolean {
  const [code, reason] = [memberCode(error), error.reason];
  if (reason !== undefined && refusedHere.has(reason)) return endpointCount < 2;
  return code !== Code.unavailable && code !== Code.internal && code !== Code.dataLoss;
}

/**
 * Returns true for errors that an outage, an election or an overloaded or quarantined member or a learner causes, and
 * that end with that condition. Some Go servers report their own deadline with the code UNKNOWN.
 */
export function isTransient(error: unknown): error is EtcdError {
  if (!(error instanceof EtcdError) || error instanceof UnreachableError) return false;
  const { reason, message } = error;
  if (reason !== undefined && refusedHere.has(reason)) return true;
  if (isOverload(error) || message === "context deadline exceeded") return true;
  return isUnserved(memberCode(error)) || isUnresolved(error);
}

/** Whether the error shows that the member works. */
export function isServed(error: unknown): boolean {
  return error instanceof GrpcError && !isUnserved(memberCode(new EtcdError(error)));
}

export function failureOf(thrown: unknown): Failure {
  if (thrown instanceof GrpcError) return { error: new EtcdError(thrown, thrown), unprocessed: thrown.unprocessed };
  const message = thrown instanceof Error ? thrown.message : String(thrown);
  return { error: new EtcdError({ code: Code.internal, message }, thrown), unprocessed: false };
}
