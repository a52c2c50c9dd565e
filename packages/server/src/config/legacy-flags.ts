/**
 * Flags of etcd 3.4 to 3.6 that etcd 3.7 refuses. They are accepted, so that an installer which still passes them can
 * start a member. Source: etcd 3.6 server/embed/config.go, server/features.
 */

import type { FeatureGate } from "./feature-gates.js";
import { type FlagKind, type FlagName, flagTable } from "./flags.js";

/** What a legacy flag stands for today. */
export type LegacyFlag =
  | { readonly flag: FlagName }
  | { readonly gate: FeatureGate }
  /** Nothing. With `only`, any other value is refused. */
  | { readonly kind: FlagKind; readonly only?: string };

/** These were the same with `experimental-` in front. */
const graduated: readonly FlagName[] = [
  "backend-bbolt-freelist-type",
  "bootstrap-defrag-threshold-megabytes",
  "compact-hash-check-time",
  "compaction-batch-limit",
  "compaction-sleep-interval",
  "corrupt-check-time",
  "distributed-tracing-address",
  "distributed-tracing-instance-id",
  "distributed-tracing-sampling-rate",
  "distributed-tracing-service-name",
  "downgrade-check-time",
  "enable-distributed-tracing",
  "max-learners",
  "memory-mlock",
  "peer-skip-client-san-verification",
  "snapshot-catchup-entries",
  "warning-apply-duration",
  "warning-unary-request-duration",
  "watch-progress-notify-interval",
];

/** These are accepted as flags, variables and file keys. */
export const legacySettings: ReadonlyMap<string, LegacyFlag> = new Map<string, LegacyFlag>([
  ...graduated.map((flag) => [`experimental-${flag}`, { flag }] as const),
  // The spelling of etcd 3.6's configuration file.
  ["experimental-snapshot-catch-up-entries", { flag: "snapshot-catchup-entries" }],
  ["experimental-compact-hash-check-enabled", { gate: "CompactHashCheck" }],
  ["experimental-enable-lease-checkpoint", { gate: "LeaseCheckpoint" }],
  ["experimental-enable-lease-checkpoint-persist", { gate: "LeaseCheckpointPersist" }],
  ["experimental-initial-corrupt-check", { gate: "InitialCorruptCheck" }],
  ["experimental-stop-grpc-service-on-defrag", { gate: "StopGRPCServiceOnDefrag" }],
  ["experimental-txn-mode-write-with-shared-buffer", { gate: "TxnModeWriteWithSharedBuffer" }],
  ["experimental-enable-v2v3", { kind: "string" }],
  ["enable-v2", { kind: "bool" }],
  ["discovery-proxy", { kind: "string" }],
  ["debug", { kind: "bool" }],
  ["log-package-levels", { kind: "string" }],
  // Started as a member, what was a v2 proxy would form a cluster of its own.
  ["proxy", { kind: "string", only: "off" }],
  ...["dial-timeout", "failure-wait", "read-timeout", "refresh-interval", "write-timeout"].map(
    (name) => [`proxy-${name}`, { kind: "uint" }] as const,
  ),
]);

/**
 * The command line accepts three more. etcd 3.7 and earlier releases of etcd-ts start with any value in their variables
 * and file keys, so those are never read.
 */
export const legacyFlags: ReadonlyMap<string, LegacyFlag> = new Map<string, LegacyFlag>([
  ...legacySettings,
  // A member with data never used it. `buildInitialCluster` keeps one without data from founding a cluster of its own.
  ["discovery", { kind: "string" }],
  ["log-output", { flag: "log-outputs" }],
  ["next-cluster-version-compatible", { kind: "bool" }],
]);

/** A URL of the v2 discovery ends in a token. Another program may use the name `ETCD_DISCOVERY` for a plain endpoint. */
export function isDiscoveryUrl(value: unknown): value is string {
  return typeof value === "string" && /^https?:\/\/[^/]+\/./i.test(value);
}

/** Values that etcd 3.7 refuses for a flag that it still has. The flag's default takes their place. */
export const legacyValues: ReadonlyMap<FlagName, string> = new Map([
  ["logger", "capnslog"],
  ["discovery-fallback", "proxy"],
]);

export function legacyKind(legacy: LegacyFlag): FlagKind {
  if ("flag" in legacy) return flagTable[legacy.flag].kind;
  return "gate" in legacy ? "bool" : legacy.kind;
}
