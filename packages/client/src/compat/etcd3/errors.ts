/**
 * There is an error class for each kind of failure. `cause` is the client's own error where there is one, whose
 * `outcome` says whether a write may have happened.
 */

import { brand, EtcdError as ClientError, grpcCodeNames } from "@etcd-ts/api";

/** Marks errors that are expected to be transient. */
export const RecoverableError: unique symbol = Symbol.for("etcd-ts.etcd3.RecoverableError");

/** Returns true for failures of the network or of a server that are expected to be transient. */
export function isRecoverableError(error: Error): boolean {
  return RecoverableError in error;
}

/** A fault in this package. */
export class ClientRuntimeError extends Error {}

/** A method was called after `close`, or was still under way then: `cause` tells more. */
export class ClientClosedError extends Error {
  constructor(service: string, cause?: unknown) {
    super(`Tried to call a ${service} method on etcd3, but the client was already closed`, { cause });
  }
}

/** gRPC's errors that have no class of their own, and the base of those that have one. */
export class GRPCGenericError extends Error {}
export class GRPCProtocolError extends GRPCGenericError {}
export class GRPCInternalError extends GRPCGenericError {}
export class GRPCCancelledError extends GRPCGenericError {}
export class GRPCUnknownError extends GRPCGenericError {}
export class GRPCInvalidArgumentError extends GRPCGenericError {}
export class GRPCDeadlineExceededError extends GRPCGenericError {}
export class GRPCNotFoundError extends GRPCGenericError {}
export class GRPCAlreadyExistsError extends GRPCGenericError {}
/** A limit was exceeded, or the space quota is used up. The name is spelled as in `etcd3`. */
export class GRPCResourceExhastedError extends GRPCGenericError {}
export class GRPCFailedPreconditionError extends GRPCGenericError {}
export class GRPCAbortedError extends GRPCGenericError {}
export class GRPCNotImplementedError extends GRPCGenericError {}
export class GRPCOutOfRangeError extends GRPCGenericError {}
export class GRPCDataLossError extends GRPCGenericError {}
/** No server could be reached, or it could not serve. */
export class GRPCUnavailableError extends GRPCGenericError {}
export class GRPCUnauthenticatedError extends GRPCGenericError {}

for (const { prototype } of [
  GRPCInternalError,
  GRPCCancelledError,
  GRPCUnknownError,
  GRPCDeadlineExceededError,
  GRPCResourceExhastedError,
  GRPCAbortedError,
  GRPCUnavailableError,
]) {
  Object.defineProperty(prototype, RecoverableError, { value: true });
}

/** A refusal by etcd that has no class of its own. */
export class EtcdError extends Error {}
/** The lease has expired or was revoked. */
export class EtcdLeaseInvalidError extends Error {
  constructor(leaseId: string) {
    super(`Lease ${leaseId} is expired or revoked`);
  }
}
/** There is a role of this name already. */
export class EtcdRoleExistsError extends Error {}
/** There is a user of this name already. */
export class EtcdUserExistsError extends Error {}
/** The user does not have the role that was to be revoked. */
export class EtcdRoleNotGrantedError extends Error {}
/** There is no role of this name. */
export class EtcdRoleNotFoundError extends Error {}
/** There is no user of this name. */
export class EtcdUserNotFoundError extends Error {}
/** Another client holds the lock. */
export class EtcdLockFailedError extends Error {}
/** The user's name or password is wrong. */
export class EtcdAuthenticationFailedError extends Error {}
/** The server no longer accepts the client's token; the client fetches another by itself. */
export class EtcdInvalidAuthTokenError extends Error {}
/** The user may not do this. */
export class EtcdPermissionDeniedError extends Error {}
/** A watch's connection ended without an error; the watch continues over another one. */
export class EtcdWatchStreamEnded extends Error {
  constructor() {
    super("The etcd watch stream was unexpectedly ended");
  }
}
/** The candidate has resigned, or has lost its lease. */
export class NotCampaigningError extends Error {}
/** A software transaction met a conflict in each of its attempts. */
export class STMConflictError extends Error {
  constructor() {
    super("A conflict occurred executing the software transaction");
  }
}

const errorClasses = {
  ClientRuntimeError,
  ClientClosedError,
  GRPCGenericError,
  GRPCProtocolError,
  GRPCInternalError,
  GRPCCancelledError,
  GRPCUnknownError,
  GRPCInvalidArgumentError,
  GRPCDeadlineExceededError,
  GRPCNotFoundError,
  GRPCAlreadyExistsError,
  GRPCResourceExhastedError,
  GRPCFailedPreconditionError,
  GRPCAbortedError,
  GRPCNotImplementedError,
  GRPCOutOfRangeError,
  GRPCDataLossError,
  GRPCUnavailableError,
  GRPCUnauthenticatedError,
  EtcdError,
  EtcdLeaseInvalidError,
  EtcdRoleExistsError,
  EtcdUserExistsError,
  EtcdRoleNotGrantedError,
  EtcdRoleNotFoundError,
  EtcdUserNotFoundError,
  EtcdLockFailedError,
  EtcdAuthenticationFailedError,
  EtcdInvalidAuthTokenError,
  EtcdPermissionDeniedError,
  EtcdWatchStreamEnded,
  NotCampaigningError,
  STMConflictError,
};
for (const [name, type] of Object.entries(errorClasses)) brand(type, `etcd3.${name}`);

type ErrorClass = new (message: string) => Error;

const byText: readonly (readonly [string, ErrorClass])[] = [
  ["etcdserver: role name already exists", EtcdRoleExistsError],
  ["etcdserver: user name already exists", EtcdUserExistsError],
  ["etcdserver: role is not granted to the user", EtcdRoleNotGrantedError],
  ["etcdserver: role name not found", EtcdRoleNotFoundError],
  ["etcdserver: user name not found", EtcdUserNotFoundError],
  ["etcdserver: authentication failed, invalid user ID or password", EtcdAuthenticationFailedError],
  ["etcdserver: permission denied", EtcdPermissionDeniedError],
  ["etcdserver: invalid auth token", EtcdInvalidAuthTokenError],
  ["etcdserver: requested lease not found", EtcdLeaseInvalidError],
];

/** Lists the error classes in the order of gRPC's status codes, starting at 1. */
const byCode: readonly ErrorClass[] = [
  GRPCCancelledError,
  GRPCUnknownError,
  GRPCInvalidArgumentError,
  GRPCDeadlineExceededError,
  GRPCNotFoundError,
  GRPCAlreadyExistsError,
  EtcdPermissionDeniedError,
  GRPCResourceExhastedError,
  GRPCFailedPreconditionError,
  GRPCAbortedError,
  GRPCOutOfRangeError,
  GRPCNotImplementedError,
  GRPCInternalError,
  GRPCUnavailableError,
  GRPCDataLossError,
  GRPCUnauthenticatedError,
];

function classOfText(message: string): ErrorClass | undefined {
  return byText.find(([text]) => message.includes(text))?.[1];
}

/** The error that a text of etcd stands for. */
export function castGrpcErrorMessage(message: string): Error {
  return new (classOfText(message) ?? EtcdError)(message);
}

/** The error of a class of this module for a failed call of any gRPC client; others are returned as they are. */
export function castGrpcError(error: Error): Error {
  if (error.constructor !== Error && !(error instanceof ClientError)) return error;
  const code = "code" in error && typeof error.code === "number" ? error.code : 0;
  const message = error instanceof ClientError ? `${code} ${codeName(code)}: ${error.message}` : error.message;
  const fallback = message.includes("etcdserver:") ? EtcdError : GRPCGenericError;
  const cast = new (classOfText(message) ?? byCode[code - 1] ?? fallback)(message);
  cast.cause = error;
  return cast;
}

/** Returns grpc-js's name for a code, such as `INVALID_ARGUMENT`. */
function codeName(code: number): string {
  if (code === 1) return "CANCELLED";
  return (grpcCodeNames[code] ?? "UNKNOWN").replace(/(?<=[a-z])[A-Z]/g, "_$&").toUpperCase();
}
