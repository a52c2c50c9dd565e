/** The JSON that `etcdctl recover` exchanges with a member at `POST /recovery`. All ids are decimal digits. */

import type { RecoveryFacts, RecoveryRefusal } from "./recovery-plan.js";

export const recoveryPath = "/recovery";

/** Each request needs this header. A browser lets no page set one that begins with `Sec-`. Source: fetch.spec.whatwg.org. */
export const recoveryHeader = "sec-etcd-recovery";

export type RecoveryRequest =
  /** It changes nothing. */
  | { readonly action: "survey" }
  /** Only the member `source` accepts it. `timeMs` is the sender's Unix time. */
  | { readonly action: "apply"; readonly source: string; readonly lost: readonly string[]; readonly timeMs: number }
  /** It promotes one of the voters that the last recovery has demoted, if one has caught up. */
  | { readonly action: "promote" };

export interface RecoverySurvey extends RecoveryFacts {
  readonly kind: "survey";
  readonly leaseCount: number;
  /** Why a backup store that is configured could not be read. */
  readonly backupError?: string | undefined;
  readonly last?: RecoveryRecord | undefined;
}

/** What the last recovery of a cluster has done. It is part of the replicated data. */
export interface RecoveryRecord {
  readonly source: string;
  /** The last revision that it kept. */
  readonly keptRevision: number;
  /** The revision at which the cluster went on. */
  readonly revision: number;
  /** The voters that it made learners. */
  readonly demoted: readonly string[];
  readonly removed: readonly RemovedMember[];
}

export interface RemovedMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export type RecoveryResponse =
  | RecoverySurvey
  /** The plan is on the source's disk. `revision` is the one that its `RecoveryRecord` will have. */
  | { readonly kind: "accepted"; readonly revision: number }
  /** `waiting` has the demoted voters that are still learners. */
  | { readonly kind: "promoted"; readonly waiting: readonly string[] }
  | RecoveryRefusal
  /** `unavailable` may end by itself, and another member may serve the request. */
  | { readonly kind: "failed"; readonly code: "denied" | "invalid" | "unavailable"; readonly reason: string };
