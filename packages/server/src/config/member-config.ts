/** What a member is told at start: every setting, checked, with its unit in its name or comment. */

import type { MemberUrl } from "@etcd-ts/store";
import type { AutoCompaction } from "./auto-compaction.js";
import type { FeatureGates } from "./feature-gates.js";
import type { LogOutput, LogRotation } from "./log-settings.js";

export type LogLevelName = "debug" | "info" | "warn" | "error" | "panic" | "fatal";
export type TlsVersion = "TLS1.2" | "TLS1.3";

/**
 * All that a member is configured with: flags, variables and file, checked and parsed. No field is optional, so that a
 * flag which is not passed on does not compile.
 */
export interface MemberConfig {
  readonly name: string;
  /** Directory of the data. Not used when `memory` is set. */
  readonly dataDir: string;
  /** The WAL is kept in this directory, or within `dataDir` if it is undefined. */
  readonly walDir: string | undefined;
  /** Keep everything in memory. */
  readonly memory: boolean;
  /** If it is not positive, the container's limit or the machine's memory applies. */
  readonly memoryLimitBytes: number;

  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  /** With 0, all segments are kept. */
  readonly maxWals: number;
  /** With 0, the limit is 1 GB, or more if `maxWals` keeps more. */
  readonly maxWalBytes: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly initialElectionTickAdvance: boolean;
  readonly preVote: boolean;
  readonly strictReconfigCheck: boolean;
  readonly maxLearners: number;
  readonly followerPacing: boolean;
  readonly leaderPriority: number;
  readonly leaderTakeover: boolean;
  /** Whether the member serves clients while it is a learner. */
  readonly replica: boolean;

  readonly listenPeerUrls: readonly MemberUrl[];
  readonly listenClientUrls: readonly MemberUrl[];
  /** When not empty, `listenClientUrls` serve gRPC only. */
  readonly listenClientHttpUrls: readonly MemberUrl[];
  readonly listenMetricsUrls: readonly MemberUrl[];
  readonly initialAdvertisePeerUrls: readonly MemberUrl[];
  readonly advertiseClientUrls: readonly MemberUrl[];
  /** Whether other processes that ask for it may listen at the same TCP ports. */
  readonly socketReusePort: boolean;

  /** `name=url,…` unparsed, since a member that has data ignores it. */
  readonly initialCluster: string;
  readonly initialClusterState: "new" | "existing";
  readonly initialClusterToken: string;
  /** Domain whose SRV records name the first members; "" = none. */
  readonly discoverySrv: string;
  readonly discoverySrvName: string;
  /** It is undefined if discovery is not used. */
  readonly discovery: DiscoveryConfig | undefined;
  readonly forceNewCluster: boolean;
  /** Without it, members are managed by hand. */
  readonly join: JoinConfig | undefined;
  /** Whether a voter without data may join the cluster that knows it. */
  readonly unsafeRejoin: boolean;

  /** A negative value turns the quota off. */
  readonly quotaBackendBytes: number;
  readonly backendBatchIntervalMs: number;
  readonly backendBatchLimit: number;
  readonly unsafeNoFsync: boolean;
  /** The database is defragmented at start if that frees this many bytes; 0 turns that off. */
  readonly bootstrapDefragThresholdBytes: number;

  readonly maxTxnOps: number;
  readonly maxRequestBytes: number;
  readonly maxConcurrentStreams: number;
  /** With 0, the memory decides the limit. */
  readonly maxClientConnections: number;
  /** 0 means no limit. */
  readonly maxConnectionsPerAddress: number;
  readonly grpcKeepaliveMinTimeMs: number;
  /** With 0, the server never pings. */
  readonly grpcKeepaliveIntervalMs: number;
  readonly grpcKeepaliveTimeoutMs: number;
  readonly raftReadTimeoutMs: number;
  readonly raftWriteTimeoutMs: number;

  readonly featureGates: FeatureGates;
  readonly autoCompaction: AutoCompaction;
  /** Compacts near a quota, defragments, and disarms NOSPACE. */
  readonly autoMaintenance: boolean;
  /** The number of milliseconds between two background checks of all rows; 0 means never. */
  readonly scrubIntervalMs: number;
  /** With 0, the check never runs. */
  readonly corruptCheckMs: number;
  readonly compactHashCheckMs: number;
  readonly compactionBatchLimit: number;
  readonly compactionSleepIntervalMs: number;
  readonly watchProgressNotifyIntervalMs: number;
  /** With 0, the check never runs. */
  readonly downgradeCheckMs: number;
  readonly warningApplyMs: number;
  readonly warningUnaryRequestMs: number;

  readonly enableGrpcGateway: boolean;
  /** Holding `*` = all. */
  readonly cors: readonly string[];
  /**
   * `*` allows all hosts. An empty list allows local names if clients are served only on loopback addresses, and
   * otherwise all hosts.
   */
  readonly hostWhitelist: readonly string[];
  /** True adds histograms of gRPC handling times. */
  readonly extensiveMetrics: boolean;
  readonly enableConsole: boolean;
  /** The metrics show this many of the largest prefixes. With 0, they are not measured. */
  readonly metricsLargestPrefixes: number;

  readonly authToken: string;
  readonly bcryptCost: number;
  readonly authTokenTtlSeconds: number;
  /** If it is empty, authentication is left as it is. */
  readonly initialRootPasswordFile: string;

  readonly clientTls: TlsFiles;
  readonly peerTls: TlsFiles;
  readonly selfSignedCertValidityYears: number;
  /** The suites have Go's names. If the list is empty, the TLS library chooses. */
  readonly cipherSuites: readonly string[];
  readonly tlsMinVersion: TlsVersion;
  readonly tlsMaxVersion: TlsVersion | undefined;

  readonly log: LogConfig;
  /** `stderr` or a path; "" = none. */
  readonly auditLog: string;
  readonly auditLogWritesOnly: boolean;

  /** If it is empty, the member takes no backups. */
  readonly backupDir: string;
  /** If it is empty, no command copies the backups. */
  readonly backupCopyCommand: string;
  /** With 0, the limit depends on the size of the file. */
  readonly backupCopyTimeoutMs: number;
  readonly backupIntervalMs: number;
  /** With 0, all backups are kept. */
  readonly backupRetentionMs: number;
  /** Where the leader ships changes continuously; "" = nowhere. */
  readonly backupUrl: string;
  /** The files in `backupUrl` are encrypted for these age public keys. Without any, they are not encrypted. */
  readonly backupRecipients: readonly string[];
  /** The ids of the histories beside which a founder may begin an empty cluster. */
  readonly backupAbandonedHistories: readonly string[];
  /** The backups that a founder without data starts from; "" = it starts empty. */
  readonly restoreFrom: string;
  /** If it is empty, the only current history is restored. */
  readonly restoreHistory: string;
  readonly restoreIdentityFile: string;
  /** With 0, the latest revision is restored. */
  readonly restoreRevision: number;
  /** Chooses the state to restore by a time with its zone, instead of by revision. It is empty if no time was given. */
  readonly restoreTime: string;
  /** It is undefined if tracing is off. */
  readonly tracing: TracingConfig | undefined;
}

/** The settings of automatic membership. */
export interface JoinConfig {
  readonly target: JoinTarget;
  /** The number of voters to keep. */
  readonly size: { readonly kind: "fixed"; readonly count: number } | { readonly kind: "file"; readonly path: string };
  /** If it is empty, peer certificates authenticate the members. */
  readonly tokenFile: string;
  readonly stableMs: number;
  readonly deadMs: number;
}

/** The sorted peer URLs of the founders, or members at `SCHEME://PREFIX-ORDINAL.DOMAIN:PORT`. */
export type JoinTarget =
  | { readonly kind: "urls"; readonly urls: readonly string[] }
  | {
      readonly kind: "domain";
      readonly scheme: string;
      readonly prefix: string;
      readonly domain: string;
      readonly port: string;
    };

export interface TracingConfig {
  /** `host:port` of the collector. */
  readonly address: string;
  readonly serviceName: string;
  /** It is empty if no id was given. */
  readonly instanceId: string;
  /** How many of the calls that come without a trace context are traced. */
  readonly samplesPerMillion: number;
}

/** How the first members find each other through another etcd cluster. Paths are "" when not given. */
export interface DiscoveryConfig {
  readonly token: string;
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
  /** The endpoints say whether they are reached over TLS. */
  readonly insecureTransport: boolean;
  readonly insecureSkipVerify: boolean;
  readonly cert: string;
  readonly key: string;
  readonly caCert: string;
  /** It is empty if no user signs in. */
  readonly user: string;
  readonly password: string;
}

/** Paths are "" when not given. */
export interface TlsFiles {
  readonly certFile: string;
  readonly keyFile: string;
  /** Shown on outgoing connections instead of `certFile`. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  readonly clientCertAuth: boolean;
  readonly crlFile: string;
  readonly trustedCaFile: string;
  readonly autoTls: boolean;
  readonly allowedCommonNames: readonly string[];
  readonly allowedHostnames: readonly string[];
  readonly skipClientSanVerification: boolean;
  /** The members have generated their own certificates, so none can be verified. */
  readonly isSelfSigned: boolean;
  /** Name that the other side's certificates must be good for, instead of the host connected to; "" = that host. */
  readonly serverName: string;
}

export interface LogConfig {
  readonly level: LogLevelName;
  readonly format: "json" | "console";
  readonly outputs: readonly LogOutput[];
  /** Applies to the one file among the outputs. Without it the file grows without limit. */
  readonly rotation: LogRotation | undefined;
  /** The credentials in the configured URLs, which the log hides. */
  readonly secrets?: readonly string[];
}

/** Facts of the machine that the defaults depend on. */
export interface HostFacts {
  /** Address of the default route's interface; undefined when there is none. */
  readonly defaultHost: string | undefined;
  readonly hostName?: string | undefined;
  /** Whether a file or a directory exists. */
  readonly exists?: (path: string) => boolean;
}
