/**
 * The settings that one flag decides: its value as it is, or, where a member could not work with that, the nearest or
 * usual one that it can. None is refused here.
 */

import { limits } from "@etcd-ts/api";
import type { Note } from "./environment.js";
import type { FlagValues } from "./flag-values.js";
import type { MemberConfig } from "./member-config.js";

const requestBytesWarning = 10 * 1024 * 1024;
const progressNotifyMsMin = 100;
const raftTimeoutMsMin = 5_000;
/** Five segments: those that a restart needs, and the preallocated one. */
const walBytesMin = 320_000_000;
const bcryptCostMin = 4;
const bcryptCostMax = 31;
/** Each prefix adds three series to the metrics. */
const largestPrefixesMax = 100;

type PlainSettings = Omit<
  MemberConfig,
  | "advertiseClientUrls"
  | "autoCompaction"
  | "clientTls"
  | "discovery"
  | "initialAdvertisePeerUrls"
  | "initialCluster"
  | "join"
  | "listenClientHttpUrls"
  | "listenClientUrls"
  | "listenMetricsUrls"
  | "listenPeerUrls"
  | "log"
  | "name"
  | "peerTls"
  | "tlsMaxVersion"
  | "tracing"
  | "tlsMinVersion"
>;

/** Warnings are added to `notes`. */
export function buildPlainSettings(values: FlagValues, notes: Note[]): PlainSettings {
  return {
    auditLog: values.get("audit-log"),
    auditLogWritesOnly: values.get("audit-log-writes-only"),
    ...buildBackupSettings(values),
    dataDir: values.get("data-dir") || `${values.get("name")}.etcd`,
    walDir: values.get("wal-dir") || undefined,
    memory: values.get("memory"),
    snapshotCount: values.get("snapshot-count") || limits.snapshotCount,
    snapshotCatchupEntries: values.get("snapshot-catchup-entries") || limits.snapshotCatchUpEntries,
    maxWals: values.get("max-wals"),
    maxWalBytes: buildMaxWalBytes(values, notes),
    heartbeatMs: values.get("heartbeat-interval"),
    electionMs: values.get("election-timeout"),
    initialElectionTickAdvance: values.get("initial-election-tick-advance"),
    preVote: values.get("pre-vote"),
    memoryLimitBytes: values.get("memory-limit-bytes"),
    followerPacing: values.get("follower-pacing"),
    leaderPriority: values.get("leader-priority"),
    leaderTakeover: values.get("leader-takeover"),
    strictReconfigCheck: values.get("strict-reconfig-check"),
    maxLearners: values.get("max-learners"),
    replica: values.get("replica"),
    initialClusterState: values.get("initial-cluster-state") === "existing" ? "existing" : "new",
    initialClusterToken: values.get("initial-cluster-token"),
    discoverySrv: values.get("discovery-srv"),
    discoverySrvName: values.get("discovery-srv-name"),
    forceNewCluster: values.get("force-new-cluster"),
    unsafeRejoin: values.get("unsafe-rejoin"),
    socketReusePort: values.get("socket-reuse-port"),
    quotaBackendBytes: buildQuota(values, notes),
    backendBatchIntervalMs: values.get("backend-batch-interval") || limits.backendBatchIntervalMs,
    backendBatchLimit: values.get("backend-batch-limit") || limits.backendBatchLimit,
    unsafeNoFsync: values.get("unsafe-no-fsync"),
    bootstrapDefragThresholdBytes: values.get("bootstrap-defrag-threshold-megabytes") * 1024 * 1024,
    maxTxnOps: values.get("max-txn-ops"),
    maxRequestBytes: buildMaxRequestBytes(values, notes),
    maxConcurrentStreams: values.get("max-concurrent-streams"),
    maxClientConnections: values.get("max-client-connections"),
    maxConnectionsPerAddress: values.get("max-connections-per-address"),
    grpcKeepaliveMinTimeMs: values.get("grpc-keepalive-min-time"),
    grpcKeepaliveIntervalMs: values.get("grpc-keepalive-interval"),
    grpcKeepaliveTimeoutMs: values.get("grpc-keepalive-timeout"),
    raftReadTimeoutMs: Math.max(values.get("raft-read-timeout"), raftTimeoutMsMin),
    raftWriteTimeoutMs: Math.max(values.get("raft-write-timeout"), raftTimeoutMsMin),
    featureGates: values.get("feature-gates"),
    autoMaintenance: values.get("auto-maintenance"),
    initialRootPasswordFile: values.get("initial-root-password-file"),
    scrubIntervalMs: values.get("scrub-interval"),
    corruptCheckMs: values.get("corrupt-check-time"),
    compactHashCheckMs: values.get("compact-hash-check-time"),
    compactionBatchLimit: values.get("compaction-batch-limit") || limits.compactionBatchLimit,
    compactionSleepIntervalMs: values.get("compaction-sleep-interval") || limits.compactionSleepMs,
    watchProgressNotifyIntervalMs: buildProgressInterval(values),
    downgradeCheckMs: values.get("downgrade-check-time"),
    warningApplyMs: values.get("warning-apply-duration"),
    warningUnaryRequestMs: values.get("warning-unary-request-duration") || 300,
    enableGrpcGateway: values.get("enable-grpc-gateway"),
    enableConsole: values.get("enable-console"),
    cors: values.get("cors"),
    hostWhitelist: values.get("host-whitelist"),
    extensiveMetrics: values.get("metrics") === "extensive",
    metricsLargestPrefixes: Math.min(values.get("metrics-largest-prefixes"), largestPrefixesMax),
    authToken: values.get("auth-token"),
    bcryptCost: buildBcryptCost(values, notes),
    authTokenTtlSeconds: values.get("auth-token-ttl"),
    selfSignedCertValidityYears: values.get("self-signed-cert-validity") || 1,
    cipherSuites: values.get("cipher-suites"),
  };
}

function buildBackupSettings(
  values: FlagValues,
): Pick<PlainSettings, keyof PlainSettings & `${"backup" | "restore"}${string}`> {
  return {
    backupAbandonedHistories: values.get("abandon-history"),
    backupDir: values.get("backup-dir"),
    backupCopyCommand: values.get("backup-copy-command"),
    backupCopyTimeoutMs: values.get("backup-copy-timeout"),
    backupIntervalMs: values.get("backup-interval"),
    backupRetentionMs: values.get("backup-retention"),
    backupUrl: values.get("backup-url"),
    backupRecipients: values.get("backup-recipient"),
    restoreFrom: values.get("restore-from"),
    restoreHistory: values.get("restore-history"),
    restoreIdentityFile: values.get("restore-identity-file"),
    restoreRevision: values.get("restore-revision"),
    restoreTime: values.get("restore-time"),
  };
}

function buildQuota(values: FlagValues, notes: Note[]): number {
  const bytes = values.get("quota-backend-bytes");
  if (bytes > limits.maxQuotaBytes) {
    const fields = { "quota-size-bytes": bytes, "quota-maximum-size-bytes": limits.maxQuotaBytes };
    notes.push({ level: "warn", message: "quota exceeds the maximum value", fields });
  }
  return bytes === 0 ? limits.defaultQuotaBytes : bytes;
}

function buildMaxWalBytes(values: FlagValues, notes: Note[]): number {
  const bytes = values.get("max-wal-bytes");
  if (bytes === 0 || bytes >= walBytesMin) return bytes;
  const fields = { "max-wal-bytes": bytes, "minimum-wal-bytes": walBytesMin };
  notes.push({ level: "warn", message: "--max-wal-bytes is below the minimum, which is used instead", fields });
  return walBytesMin;
}

function buildMaxRequestBytes(values: FlagValues, notes: Note[]): number {
  const bytes = values.get("max-request-bytes");
  if (bytes > requestBytesWarning) {
    const fields = { "max-request-bytes": bytes, "recommended-request-bytes": requestBytesWarning };
    notes.push({ level: "warn", message: "exceeded recommended request limit", fields });
  }
  return bytes;
}

function buildProgressInterval(values: FlagValues): number {
  const ms = values.get("watch-progress-notify-interval");
  return ms === 0 ? limits.watchProgressNotifyMs : Math.max(ms, progressNotifyMsMin);
}

function buildBcryptCost(values: FlagValues, notes: Note[]): number {
  const cost = values.get("bcrypt-cost");
  if (cost >= bcryptCostMin && cost <= bcryptCostMax) return cost;
  notes.push({ level: "warn", message: "use default bcrypt cost instead of the invalid given cost", fields: { cost } });
  return limits.bcryptCost;
}
