/** Why the member did not do what a client asked for. */

import { errorSpecs, type Reason } from "@etcd-ts/api";
import type { LimitName } from "@etcd-ts/grpc";

/**
 * A gRPC code and text that are not in etcd's error table, because in a Go member they come from its libraries and not
 * from etcd.
 */
export interface PlainStatus {
  readonly code: number;
  readonly message: string;
}

export type Refusal = Reason | PlainStatus;

/** The code and text that a client gets. Every refusal passes here, so that each reason has one code and one text. */
export function plainStatusOf(refusal: Refusal): PlainStatus {
  return typeof refusal === "string" ? errorSpecs[refusal] : refusal;
}

export type ClientLimit =
  | LimitName
  | "connections"
  | "connections-per-address"
  | "http-queue"
  | "idle-connections"
  | "learners"
  | "lease-ttl"
  | "overload"
  | "peer-connections"
  | "peer-request-size"
  | "peer-snapshot-space"
  | "pipelined-requests"
  | "repair-copies"
  | "request-queue"
  | "response-budget"
  | "response-memory"
  | "slow-snapshots"
  | "snapshot-queue"
  | "snapshot-space"
  | "space"
  | "txn-ops"
  | "watchers";

/** A status that is counted and logged under the label of the limit that caused it. */
export interface LimitStatus extends PlainStatus {
  readonly limit: ClientLimit;
}

const limitsByReason: Readonly<Partial<Record<Reason, ClientLimit>>> = {
  leaseTTLTooLarge: "lease-ttl",
  noSpace: "space",
  requestTooLarge: "request-size",
  requestTooManyRequests: "request-queue",
  tooManyLearners: "learners",
  tooManyOps: "txn-ops",
};

/** The limit that caused a refusal, if one did. Quota rules count and log their own. */
export function limitOf(refusal: Refusal | LimitStatus): ClientLimit | undefined {
  if (typeof refusal === "string") return limitsByReason[refusal];
  return "limit" in refusal ? refusal.limit : undefined;
}

/** The time for the request was over before raft had taken its proposal. Source: grpc-go. */
export const deadlineExceeded: PlainStatus = { code: 4, message: "context deadline exceeded" };
/** Source: etcd-io/raft ErrProposalDropped, which etcd does not map. */
export const proposalDropped: PlainStatus = { code: 2, message: "raft proposal dropped" };
