/** How refusals become gRPC statuses. */

import { isDecodeError } from "@etcd-ts/api";
import { type Status, StatusCode } from "@etcd-ts/grpc";
import { plainStatusOf, type Refusal } from "../refusal.js";

/** A client gets this status for a bug. The log has the details. */
export const internalError: Status = { code: StatusCode.internal, message: "etcdserver: internal error" };

export function statusOf(refusal: Refusal): Status {
  const { code, message } = plainStatusOf(refusal);
  return { code: code as StatusCode, message };
}

/** Go's gRPC answers bytes that are not the method's message with Internal. */
export function malformed(error: unknown): Status {
  const why = isDecodeError(error) ? error.message : String(error);
  return { code: StatusCode.internal, message: `grpc: error unmarshalling request: ${why}` };
}
