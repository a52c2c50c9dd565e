/** A write that did not succeed, and whether it is certain that it had no effect. */

import { Code, GatewayError, messageOf } from "./gateway.js";

export type FailedOutcome = "notDone" | "unknown";

export class WriteError extends GatewayError {
  readonly outcome: FailedOutcome;

  constructor(cause: unknown, outcome: FailedOutcome = outcomeOf(cause)) {
    super(cause instanceof GatewayError ? cause.code : Code.unavailable, messageOf(cause));
    this.outcome = outcome;
  }
}

/** Codes with which a member refuses a request. After any other failure the write may still be committed. */
const refusals: readonly number[] = [
  Code.invalidArgument,
  Code.notFound,
  Code.alreadyExists,
  Code.permissionDenied,
  Code.resourceExhausted,
  Code.failedPrecondition,
  Code.outOfRange,
  Code.unimplemented,
  Code.unauthenticated,
];

/** Refusals that etcd reports as UNAVAILABLE or UNKNOWN. The request has not been proposed. */
const refusalMessages: readonly string[] = [
  "etcdserver: no leader",
  "etcdserver: unhealthy cluster",
  "etcdserver: rpc not supported for learner",
  "bcrypt: password length exceeds 72 bytes",
];

function outcomeOf(cause: unknown): FailedOutcome {
  if (!(cause instanceof GatewayError)) return "unknown";
  // Go etcd applies the write that crosses the quota, and then reports this error for it. Source: apply/quota.go.
  if (cause.message.endsWith("database space exceeded")) return "unknown";
  return refusals.includes(cause.code) || refusalMessages.includes(cause.message) ? "notDone" : "unknown";
}

/** The page's own refusal of a write, before anything was sent. */
export function notDone(reason: string): WriteError {
  return new WriteError(new GatewayError(Code.invalidArgument, reason));
}

export function isOutcomeUnknown(error: unknown): boolean {
  return error instanceof WriteError && error.outcome === "unknown";
}
