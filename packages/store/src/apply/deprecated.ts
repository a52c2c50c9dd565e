/** The first release's form of `AuthPort`, which programs may still give to a `StateMachine`. */

import { bytesFromLatin1, emptyBytes, type Reason } from "@etcd-ts/api";
import {
  type DeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  type PutRequest,
  type RangeRequest,
  type TxnRequest,
} from "@etcd-ts/api/etcdserverpb";
import type { Task } from "../budget.js";
import type { AuthPort, LeaseKeys, Operation, Sender } from "./ports.js";

/** @deprecated Implement `AuthPort`. */
export interface RequestAuthPort extends Pick<AuthPort, "restore" | "apply"> {
  refusePut(sender: Sender, request: PutRequest, leases: LeaseKeys): Reason | undefined;
  refuseRange(sender: Sender, request: RangeRequest): Reason | undefined;
  refuseDeleteRange(sender: Sender, request: DeleteRangeRequest): Reason | undefined;
  refuseTxn(sender: Sender, request: TxnRequest, leases: LeaseKeys): Reason | undefined;
  refuseLeaseRevoke(sender: Sender, keys: readonly string[]): Reason | undefined;
}

/**
 * No authentication: everyone may do everything, and nothing can be set up.
 *
 * @deprecated Use an `AuthTable`, which refuses nothing until authentication is enabled.
 */
export const noAuth: RequestAuthPort = {
  restore: () => undefined,
  refusePut: () => undefined,
  refuseRange: () => undefined,
  refuseDeleteRange: () => undefined,
  refuseTxn: () => undefined,
  refuseLeaseRevoke: () => undefined,
  apply: () => ({ kind: "refused", reason: "notCapable" }),
};

/** Returns an `AuthPort` unchanged, and wraps a `RequestAuthPort` in an adapter. */
export function toAuthPort(port: AuthPort | RequestAuthPort): AuthPort {
  if ("refuse" in port) return port;
  return {
    isEnabled: true,
    revision: 0,
    restore: (backend) => port.restore(backend),
    apply: (entry) => port.apply(entry),
    refuseAdmin: () => undefined,
    refuseStranger: () => undefined,
    refuse: (sender, operation, leases) => refuseOperation(port, sender, operation, leases),
    refusePut: (sender, key, { prevKv, lease }, leases) =>
      port.refusePut(sender, { ...decodePutRequest(emptyBytes), key: bytesFromLatin1(key), prevKv, lease }, leases),
    refuseRange: (sender, key, rangeEnd) => {
      const range = { key: bytesFromLatin1(key), rangeEnd: bytesFromLatin1(rangeEnd) };
      return port.refuseRange(sender, { ...decodeRangeRequest(emptyBytes), ...range });
    },
    // biome-ignore lint/correctness/useYield: the port is synchronous.
    *refuseKeysTask(sender, _access, keys): Task<Reason | undefined> {
      return port.refuseLeaseRevoke(sender, keys);
    },
  };
}

function refuseOperation(
  port: RequestAuthPort,
  sender: Sender,
  operation: Operation,
  leases: LeaseKeys,
): Reason | undefined {
  switch (operation.kind) {
    case "requestPut":
      return port.refusePut(sender, operation.value, leases);
    case "requestRange":
      return port.refuseRange(sender, operation.value);
    case "requestDeleteRange":
      return port.refuseDeleteRange(sender, operation.value);
    case "requestTxn":
      return port.refuseTxn(sender, operation.value, leases);
  }
}
