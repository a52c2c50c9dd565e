/**
 * Flags of etcd 3.4 to 3.6 that etcd 3.7 refuses. They are accepted as flags, variables and file keys, so that an
 * installer which still passes them can start a member. Source: etcd 3.6 server/embed/config.go, server/features.
 */

import type { Note } from "./environment.js";
import type { FeatureGate } from "./feature-gates.js";
import type { FlagValues } from "./flag-values.js";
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

export const legacyFlags: ReadonlyMap<string, LegacyFlag> = new Map<string, LegacyFlag>([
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

export function legacyKind(legacy: LegacyFlag): FlagKind {
  if ("flag" in legacy) return flagTable[legacy.flag].kind;
  return "gate" in legacy ? "bool" : legacy.kind;
}

/**
 * Gives the legacy flags that were set their effect, with a warning for each. Where today's flag or gate is set too, it
 * wins. Returns the error, if any.
 */
export function applyLegacyFlags(values: FlagValues, notes: Note[]): string | undefined {
  const gates: string[] = [];
  for (const [name, legacy] of legacyFlags) {
    const text = values.textOf(name);
    if (text === undefined) continue;
    let advice = "it has no effect";
    if ("gate" in legacy) {
      gates.push(`${legacy.gate}=${text}`);
      advice = `use --feature-gates=${legacy.gate}=${text}`;
    } else if ("flag" in legacy && values.isSet(legacy.flag)) {
      advice = `it has no effect, since --${legacy.flag} is set`;
    } else if ("flag" in legacy) {
      advice = `use --${legacy.flag}`;
      const error = values.setText(legacy.flag, text);
      if (error !== undefined) return `--${name}: ${error}`;
    } else if (legacy.only !== undefined && text !== legacy.only && text !== "") {
      return `--${name}=${text} is not supported: it was removed from etcd`;
    }
    notes.push({ level: "warn", message: `--${name} was removed from etcd; ${advice}`, fields: { flag: name } });
  }
  if (gates.length === 0) return undefined;
  return values.setText("feature-gates", [...gates, values.textOf("feature-gates") ?? ""].join(","));
}
