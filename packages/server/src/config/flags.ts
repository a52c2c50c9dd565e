/**
 * Every flag of the `etcd` command, in one table: command line, `ETCD_*` variables, configuration file, `--help`, the
 * reference page and the sample file are all read from it.
 *
 * The environment name of a flag is `ETCD_` and its name in upper case with `_` for `-`; so it has no column.
 * Source: etcd 3.7 `etcd --help`, server/embed/config.go.
 */

/**
 * How a flag's text is understood:
 * - `uint`, `int`: Go integers (0x, 0o, 0b and `_` allowed), held as numbers saturated at ±(2^53 − 1);
 * - `duration`: Go durations such as `1h30m` on the command line, nanoseconds in the file; held as milliseconds;
 * - `choice`: one of `choices`;
 * - `list`: comma-separated; `set`: the same, sorted and without repeats;
 * - `urls`: comma-separated URLs, sorted; `origins`: URLs or `*`, kept as text;
 * - `gates`: `Name=true,Other=false`;
 * - `ignored`: any value, or none.
 */
export type FlagKind =
  | "bool"
  | "choice"
  | "duration"
  | "gates"
  | "ignored"
  | "int"
  | "list"
  | "origins"
  | "set"
  | "string"
  | "uint"
  | "uint32"
  | "urls";

/**
 * What becomes of a flag here:
 * - `full`: it does what etcd's does;
 * - `inert`: accepted, since leaving it out endangers nothing, and a warning says that it has no effect.
 */
export type FlagSupport = "full" | "inert";

export type FlagGroup =
  | "General"
  | "Member"
  | "Clustering"
  | "Security"
  | "Auth"
  | "Profiling and Monitoring"
  | "Logging"
  | "Distributed tracing"
  | "Features"
  | "Unsafe feature"
  | "etcd-ts"
  | "Ignored";

/** Groups in the order `--help` prints them. `General` and `Ignored` are not printed flag by flag, as in etcd. */
export const helpGroups: readonly FlagGroup[] = [
  "Member",
  "Clustering",
  "Security",
  "Auth",
  "Profiling and Monitoring",
  "Logging",
  "Distributed tracing",
  "Features",
  "Unsafe feature",
  "etcd-ts",
];

export interface FlagSpec {
  readonly kind: FlagKind;
  /** As it would be written on the command line. */
  readonly default: string;
  /** Path of the key in the configuration file, or "" when the file cannot set it. */
  readonly file: string;
  /** The file holds a sequence of strings, not comma-separated text. */
  readonly fileSequence?: boolean;
  readonly choices?: readonly string[];
  /** The error about a wrong choice names it once more, as Go does for flags that take several. */
  readonly namesWrongChoice?: boolean;
  readonly group: FlagGroup;
  readonly support: FlagSupport;
  readonly help: string;
}

/** All flags, in the order of `--help`. */
// biome-ignore format: a table reads better with one flag to two lines
export const flags = {
  "config-file": { kind: "string", default: "", file: "", support: "full", group: "General",
    help: "Configuration file (YAML or JSON). With it, all other flags and ETCD_* variables are ignored." },
  version: { kind: "bool", default: "false", file: "", support: "full", group: "General",
    help: "Print the version and exit." },
  name: { kind: "string", default: "default", file: "name", support: "full", group: "Member",
    help: "Human-readable name of this member, also used in --initial-cluster." },
  "data-dir": { kind: "string", default: "", file: "data-dir", support: "full", group: "Member",
    help: "Directory of the member's data. Empty means NAME.etcd in the working directory." },
  "wal-dir": { kind: "string", default: "", file: "wal-dir", support: "full", group: "Member",
    help: "Separate directory for the write-ahead log. Empty keeps it in the data directory." },
  "snapshot-count": { kind: "uint", default: "10000", file: "snapshot-count", support: "full", group: "Member",
    help: "Applied entries between two snapshots of the raft log. 0 means the default." },
  "heartbeat-interval": { kind: "uint", default: "100", file: "heartbeat-interval", support: "full", group: "Member",
    help: "Time between two heartbeats of the leader, in milliseconds (also in the file)." },
  "election-timeout": { kind: "uint", default: "1000", file: "election-timeout", support: "full", group: "Member",
    help: "Time without a leader before a member starts an election, in milliseconds (also in the file). At least 5 heartbeats, at most 50000." },
  "initial-election-tick-advance": { kind: "bool", default: "true", file: "initial-election-tick-advance", support: "full", group: "Member",
    help: "Skip most of the first election timeout at boot, so that the first leader is elected sooner." },
  "listen-peer-urls": { kind: "urls", default: "http://localhost:2380", file: "listen-peer-urls", support: "full", group: "Member",
    help: "URLs to listen on for other members. Hosts are IP addresses or localhost." },
  "listen-client-urls": { kind: "urls", default: "http://localhost:2379", file: "listen-client-urls", support: "full", group: "Member",
    help: "URLs to listen on for clients: gRPC, and HTTP unless --listen-client-http-urls is given. Setting it requires --advertise-client-urls." },
  "listen-client-http-urls": { kind: "urls", default: "", file: "listen-client-http-urls", support: "full", group: "Member",
    help: "URLs to listen on for HTTP clients only. With it, --listen-client-urls serve gRPC only." },
  "max-snapshots": { kind: "uint", default: "5", file: "max-snapshots", support: "inert", group: "Member",
    help: "Snapshot files kept; deprecated in etcd. No snapshot files are written here." },
  "max-wals": { kind: "uint", default: "5", file: "max-wals", support: "full", group: "Member",
    help: "Write-ahead log files kept. 0 keeps all." },
  "memory-mlock": { kind: "bool", default: "false", file: "memory-mlock", support: "inert", group: "Member",
    help: "Keep the database's pages in memory (mlock). Node.js does not support this." },
  "quota-backend-bytes": { kind: "int", default: "0", file: "quota-backend-bytes", support: "full", group: "Member",
    help: "Database size in bytes at which writes are refused and the NOSPACE alarm is raised. 0 means 2 GiB; negative turns the quota off." },
  "backend-bbolt-freelist-type": { kind: "string", default: "map", file: "backend-bbolt-freelist-type", support: "inert", group: "Member",
    help: "Layout of bbolt's free list. The database here is LMDB." },
  "backend-batch-interval": { kind: "duration", default: "0s", file: "backend-batch-interval", support: "full", group: "Member",
    help: "Longest time before the database commits what is buffered. 0 means 1s." },
  "backend-batch-limit": { kind: "int", default: "0", file: "backend-batch-limit", support: "full", group: "Member",
    help: "Maximum number of operations buffered before the database commits. 0 means 10000." },
  "max-txn-ops": { kind: "uint", default: "128", file: "max-txn-ops", support: "full", group: "Member",
    help: "Operations allowed in a transaction." },
  "max-request-bytes": { kind: "uint", default: "1572864", file: "max-request-bytes", support: "full", group: "Member",
    help: "Largest request accepted, in bytes." },
  "max-concurrent-streams": { kind: "uint32", default: "4294967295", file: "max-concurrent-streams", support: "full", group: "Member",
    help: "Streams that a client may have open at a time on a connection." },
  "grpc-keepalive-min-time": { kind: "duration", default: "5s", file: "grpc-keepalive-min-time", support: "full", group: "Member",
    help: "Shortest time between two pings of a client; one that pings faster is disconnected." },
  "grpc-keepalive-interval": { kind: "duration", default: "2h", file: "grpc-keepalive-interval", support: "full", group: "Member",
    help: "Time without traffic after which the server pings a client. 0 never pings." },
  "grpc-keepalive-timeout": { kind: "duration", default: "20s", file: "grpc-keepalive-timeout", support: "full", group: "Member",
    help: "Time after which an unanswered ping closes the connection. 0 means at once." },
  "socket-reuse-port": { kind: "bool", default: "false", file: "socket-options.reuse-port", support: "full", group: "Member",
    help: "Set SO_REUSEPORT on listeners: other processes that set it too may listen at the same ports." },
  "socket-reuse-address": { kind: "bool", default: "false", file: "socket-options.reuse-address", support: "full", group: "Member",
    help: "Set SO_REUSEADDR on listeners, which is always done." },
  "enable-grpc-gateway": { kind: "bool", default: "true", file: "enable-grpc-gateway", support: "full", group: "Member",
    help: "Serve the JSON gateway under /v3/." },
  "raft-read-timeout": { kind: "duration", default: "5s", file: "", support: "full", group: "Member",
    help: "How long a read from another member may make no progress; smaller values are raised to 5s." },
  "raft-write-timeout": { kind: "duration", default: "5s", file: "", support: "full", group: "Member",
    help: "How long a write to another member may make no progress; smaller values are raised to 5s." },
  "feature-gates": { kind: "gates", default: "", file: "feature-gates", support: "full", group: "Member",
    help: "Features switched on or off by name, as Name=true,Other=false." },
  "initial-advertise-peer-urls": { kind: "urls", default: "http://localhost:2380", file: "initial-advertise-peer-urls", support: "full", group: "Clustering",
    help: "This member's peer URLs, advertised to the other members." },
  "initial-cluster": { kind: "string", default: "default=http://localhost:2380", file: "initial-cluster", support: "full", group: "Clustering",
    help: "Initial members, as name=peerURL,name=peerURL. The default is this member alone." },
  "initial-cluster-state": { kind: "choice", default: "new", file: "initial-cluster-state", choices: ["new", "existing"], support: "full", group: "Clustering",
    help: "new starts a cluster, existing joins one. Ignored once the member has data." },
  "initial-cluster-token": { kind: "string", default: "etcd-cluster", file: "initial-cluster-token", support: "full", group: "Clustering",
    help: "Used to derive the IDs of the cluster and its members, so that clusters with the same URLs do not mix. With --join it is the name of the cluster." },
  "advertise-client-urls": { kind: "urls", default: "http://localhost:2379", file: "advertise-client-urls", support: "full", group: "Clustering",
    help: "This member's client URLs, advertised to clients." },
  "discovery-token": { kind: "string", default: "", file: "discovery-config.token", support: "full", group: "Clustering",
    help: "Discovery: token of the cluster to be formed." },
  "discovery-endpoints": { kind: "set", default: "", file: "discovery-config.client.endpoints", fileSequence: true, support: "full", group: "Clustering",
    help: "Discovery: endpoints of the discovery service." },
  "discovery-dial-timeout": { kind: "duration", default: "2s", file: "discovery-config.client.dial-timeout", support: "full", group: "Clustering",
    help: "Discovery: timeout of connecting." },
  "discovery-request-timeout": { kind: "duration", default: "5s", file: "discovery-config.client.request-timeout", support: "full", group: "Clustering",
    help: "Discovery: timeout of a request." },
  "discovery-keepalive-time": { kind: "duration", default: "2s", file: "discovery-config.client.keepalive-time", support: "full", group: "Clustering",
    help: "Discovery: time between pings." },
  "discovery-keepalive-timeout": { kind: "duration", default: "6s", file: "discovery-config.client.keepalive-timeout", support: "full", group: "Clustering",
    help: "Discovery: time after which an unanswered ping closes the connection." },
  "discovery-insecure-transport": { kind: "bool", default: "true", file: "discovery-config.client.secure.insecure-transport", support: "full", group: "Clustering",
    help: "Discovery: connect without TLS." },
  "discovery-insecure-skip-tls-verify": { kind: "bool", default: "false", file: "discovery-config.client.secure.insecure-skip-tls-verify", support: "full", group: "Clustering",
    help: "Discovery: do not verify the service's certificate. For tests only." },
  "discovery-cert": { kind: "string", default: "", file: "discovery-config.client.secure.cert", support: "full", group: "Clustering",
    help: "Discovery: client certificate file." },
  "discovery-key": { kind: "string", default: "", file: "discovery-config.client.secure.key", support: "full", group: "Clustering",
    help: "Discovery: key file of the client certificate." },
  "discovery-cacert": { kind: "string", default: "", file: "discovery-config.client.secure.cacert", support: "full", group: "Clustering",
    help: "Discovery: certificate authorities that the service is verified with." },
  "discovery-user": { kind: "string", default: "", file: "discovery-config.client.auth.username", support: "full", group: "Clustering",
    help: "Discovery: user name." },
  "discovery-password": { kind: "string", default: "", file: "discovery-config.client.auth.password", support: "full", group: "Clustering",
    help: "Discovery: password." },
  "discovery-fallback": { kind: "choice", default: "exit", file: "", choices: ["exit", "proxy"], support: "full", group: "Clustering",
    help: "What to do when discovery fails. The member always exits; proxy only causes a warning." },
  "discovery-srv": { kind: "string", default: "", file: "discovery-srv", support: "full", group: "Clustering",
    help: "DNS domain whose SRV records name the first members." },
  "discovery-srv-name": { kind: "string", default: "", file: "discovery-srv-name", support: "full", group: "Clustering",
    help: "Suffix of the SRV service name." },
  "strict-reconfig-check": { kind: "bool", default: "true", file: "strict-reconfig-check", support: "full", group: "Clustering",
    help: "Refuse membership changes that would lose the quorum." },
  "pre-vote": { kind: "bool", default: "true", file: "pre-vote", support: "full", group: "Clustering",
    help: "Hold a pre-vote before an election, so that a member that was partitioned does not disrupt the cluster when it returns." },
  "auto-compaction-retention": { kind: "string", default: "0", file: "auto-compaction-retention", support: "full", group: "Clustering",
    help: "History kept by automatic compaction: hours or a duration (periodic), a number of revisions (revision). 0 turns it off. Quoted in the file." },
  "auto-compaction-mode": { kind: "string", default: "periodic", file: "auto-compaction-mode", support: "full", group: "Clustering",
    help: "Unit of the retention: periodic or revision." },
  "v2-deprecation": { kind: "choice", default: "write-only", file: "v2-deprecation", choices: ["not-yet", "write-only", "write-only-skip-check", "write-only-drop-data", "gone"], namesWrongChoice: true, support: "inert", group: "Clustering",
    help: "State of the v2 store. etcd ignores it too." },
  "cert-file": { kind: "string", default: "", file: "client-transport-security.cert-file", support: "full", group: "Security",
    help: "Certificate file of the client listeners." },
  "key-file": { kind: "string", default: "", file: "client-transport-security.key-file", support: "full", group: "Security",
    help: "Key file of the client listeners' certificate." },
  "client-cert-auth": { kind: "bool", default: "false", file: "client-transport-security.client-cert-auth", support: "full", group: "Security",
    help: "Require client certificates." },
  "client-cert-file": { kind: "string", default: "", file: "client-transport-security.client-cert-file", support: "inert", group: "Security",
    help: "Certificate of the gateway's own connection to the member. The gateway here needs no connection." },
  "client-key-file": { kind: "string", default: "", file: "client-transport-security.client-key-file", support: "inert", group: "Security",
    help: "Key file of --client-cert-file." },
  "client-crl-file": { kind: "string", default: "", file: "client-transport-security.crl-file", support: "full", group: "Security",
    help: "Revocation list for client certificates, in DER." },
  "client-cert-allowed-hostname": { kind: "list", default: "", file: "client-transport-security.allowed-hostname", fileSequence: true, support: "full", group: "Security",
    help: "Allowed host names; a client certificate must have one of them." },
  "trusted-ca-file": { kind: "string", default: "", file: "client-transport-security.trusted-ca-file", support: "full", group: "Security",
    help: "Certificate authorities that client certificates are verified with." },
  "auto-tls": { kind: "bool", default: "false", file: "client-transport-security.auto-tls", support: "full", group: "Security",
    help: "Serve clients over TLS with a generated self-signed certificate." },
  "peer-cert-file": { kind: "string", default: "", file: "peer-transport-security.cert-file", support: "full", group: "Security",
    help: "Certificate file of the peer listeners." },
  "peer-key-file": { kind: "string", default: "", file: "peer-transport-security.key-file", support: "full", group: "Security",
    help: "Key file of the peer listeners' certificate." },
  "peer-client-cert-auth": { kind: "bool", default: "false", file: "peer-transport-security.client-cert-auth", support: "full", group: "Security",
    help: "Require certificates of other members." },
  "peer-client-cert-file": { kind: "string", default: "", file: "peer-transport-security.client-cert-file", support: "full", group: "Security",
    help: "Certificate for connections to other members, instead of --peer-cert-file." },
  "peer-client-key-file": { kind: "string", default: "", file: "peer-transport-security.client-key-file", support: "full", group: "Security",
    help: "Key file of --peer-client-cert-file." },
  "peer-trusted-ca-file": { kind: "string", default: "", file: "peer-transport-security.trusted-ca-file", support: "full", group: "Security",
    help: "Certificate authorities that other members are verified with." },
  "peer-cert-allowed-cn": { kind: "list", default: "", file: "peer-transport-security.allowed-cn", fileSequence: true, support: "full", group: "Security",
    help: "Allowed common names; a peer certificate must have one of them. Excludes --peer-cert-allowed-hostname." },
  "peer-cert-allowed-hostname": { kind: "list", default: "", file: "peer-transport-security.allowed-hostname", fileSequence: true, support: "full", group: "Security",
    help: "Allowed host names; a peer certificate must have one of them." },
  "peer-auto-tls": { kind: "bool", default: "false", file: "peer-transport-security.auto-tls", support: "full", group: "Security",
    help: "Talk to other members over TLS with a generated self-signed certificate." },
  "self-signed-cert-validity": { kind: "uint", default: "1", file: "self-signed-cert-validity", support: "full", group: "Security",
    help: "Validity of generated self-signed certificates, in years. 0 means 1." },
  "peer-crl-file": { kind: "string", default: "", file: "peer-transport-security.crl-file", support: "full", group: "Security",
    help: "Revocation list for other members' certificates, in DER." },
  "cipher-suites": { kind: "list", default: "", file: "cipher-suites", fileSequence: true, support: "full", group: "Security",
    help: "TLS 1.2 cipher suites, by their Go names. Empty leaves the choice to the TLS library." },
  cors: { kind: "origins", default: "", file: "cors", support: "full", group: "Security",
    help: "Origins whose pages may call from a browser, besides pages of this member. * allows all." },
  "host-whitelist": { kind: "set", default: "", file: "host-whitelist", support: "full", group: "Security",
    help: "Host names accepted in HTTP requests without TLS. * accepts all. Empty accepts all, too, unless the member listens on loopback addresses only: then localhost, addresses and the advertised names." },
  "tls-min-version": { kind: "string", default: "TLS1.2", file: "tls-min-version", support: "full", group: "Security",
    help: "Lowest TLS version: TLS1.2 or TLS1.3." },
  "tls-max-version": { kind: "string", default: "", file: "tls-max-version", support: "full", group: "Security",
    help: "Highest TLS version: TLS1.2 or TLS1.3. Empty leaves it to the TLS library." },
  "auth-token": { kind: "string", default: "simple", file: "auth-token", support: "full", group: "Auth",
    help: "Kind of tokens: simple, or jwt with its options (jwt,sign-method=…,pub-key=…,priv-key=…,ttl=…). Empty: no tokens." },
  "bcrypt-cost": { kind: "uint", default: "10", file: "bcrypt-cost", support: "full", group: "Auth",
    help: "Cost of hashing passwords, 4 to 31." },
  "auth-token-ttl": { kind: "uint", default: "300", file: "auth-token-ttl", support: "full", group: "Auth",
    help: "Time that an unused simple token stays valid, in seconds." },
  "enable-pprof": { kind: "bool", default: "false", file: "enable-pprof", support: "inert", group: "Profiling and Monitoring",
    help: "Serve Go profiles under /debug/pprof/. There are none in Node.js." },
  metrics: { kind: "string", default: "basic", file: "metrics", support: "full", group: "Profiling and Monitoring",
    help: "Detail of the metrics: extensive adds histograms of gRPC handling times." },
  "listen-metrics-urls": { kind: "urls", default: "", file: "listen-metrics-urls", support: "full", group: "Profiling and Monitoring",
    help: "Further URLs that serve /metrics and the health endpoints only." },
  logger: { kind: "string", default: "zap", file: "logger", support: "full", group: "Logging",
    help: "Log library. Only the name zap is known; it stands for etcd's structured log." },
  "log-outputs": { kind: "set", default: "default", file: "log-outputs", fileSequence: true, support: "full", group: "Logging",
    help: "Where the log goes: default (stderr), stderr, stdout, systemd/journal, or files." },
  "log-level": { kind: "string", default: "info", file: "log-level", support: "full", group: "Logging",
    help: "Lowest level logged: debug, info, warn (or warning), error, panic or fatal." },
  "log-format": { kind: "string", default: "json", file: "log-format", support: "full", group: "Logging",
    help: "Log format: json or console." },
  "enable-log-rotation": { kind: "bool", default: "false", file: "enable-log-rotation", support: "full", group: "Logging",
    help: "Rotate the one log file of --log-outputs." },
  "log-rotation-config-json": { kind: "string", default: '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}', file: "log-rotation-config-json", support: "full", group: "Logging",
    help: "Rotation as JSON: megabytes, days, number of old files, names in local time, gzip." },
  "warning-unary-request-duration": { kind: "duration", default: "300ms", file: "warning-unary-request-duration", support: "full", group: "Logging",
    help: "A unary request slower than this is logged. 0 means the default." },
  "enable-distributed-tracing": { kind: "bool", default: "false", file: "enable-distributed-tracing", support: "full", group: "Distributed tracing",
    help: "Export OpenTelemetry traces." },
  "distributed-tracing-address": { kind: "string", default: "localhost:4317", file: "distributed-tracing-address", support: "full", group: "Distributed tracing",
    help: "Address of the trace collector." },
  "distributed-tracing-service-name": { kind: "string", default: "etcd", file: "distributed-tracing-service-name", support: "full", group: "Distributed tracing",
    help: "Service name in traces, the same on all members." },
  "distributed-tracing-instance-id": { kind: "string", default: "", file: "distributed-tracing-instance-id", support: "full", group: "Distributed tracing",
    help: "Instance id in traces, different on every member." },
  "distributed-tracing-sampling-rate": { kind: "int", default: "0", file: "distributed-tracing-sampling-rate", support: "full", group: "Distributed tracing",
    help: "Calls to sample per million calls without a trace context, 0 to 1000000." },
  "corrupt-check-time": { kind: "duration", default: "0s", file: "corrupt-check-time", support: "full", group: "Features",
    help: "Time between two comparisons of all members' data. 0 never compares." },
  "compact-hash-check-time": { kind: "duration", default: "1m", file: "compact-hash-check-time", support: "full", group: "Features",
    help: "Time between two comparisons of the hashes taken at compactions." },
  "compaction-batch-limit": { kind: "int", default: "0", file: "compaction-batch-limit", support: "full", group: "Features",
    help: "Revisions removed by one step of a compaction. 0 means 1000." },
  "compaction-sleep-interval": { kind: "duration", default: "0s", file: "compaction-sleep-interval", support: "full", group: "Features",
    help: "Pause before a compaction and between its batches. 0 means 10ms." },
  "peer-skip-client-san-verification": { kind: "bool", default: "false", file: "peer-transport-security.skip-client-san-verification", support: "full", group: "Features",
    help: "Do not check the host names of other members' client certificates." },
  "watch-progress-notify-interval": { kind: "duration", default: "0s", file: "watch-progress-notify-interval", support: "full", group: "Features",
    help: "Time without events after which a watcher that requested it gets a progress notification. 0 means 10m." },
  "warning-apply-duration": { kind: "duration", default: "100ms", file: "warning-apply-duration", support: "full", group: "Features",
    help: "An apply or a read that takes longer than this is logged with the duration of each step." },
  "bootstrap-defrag-threshold-megabytes": { kind: "uint", default: "0", file: "bootstrap-defrag-threshold-megabytes", support: "full", group: "Features",
    help: "Defragment at start if that frees at least this many megabytes. 0 never does." },
  "max-learners": { kind: "int", default: "1", file: "max-learners", support: "full", group: "Features",
    help: "Learners allowed in the cluster." },
  "downgrade-check-time": { kind: "duration", default: "5s", file: "downgrade-check-time", support: "inert", group: "Features",
    help: "Interval between checks of a running downgrade. 0 turns them off." },
  "snapshot-catchup-entries": { kind: "uint", default: "5000", file: "snapshot-catchup-entries", support: "full", group: "Features",
    help: "Entries kept in the raft log after a snapshot, for slow followers. 0 means the default." },
  "force-new-cluster": { kind: "bool", default: "false", file: "force-new-cluster", support: "full", group: "Unsafe feature",
    help: "Start as the only member of a new cluster with the existing data. It is ignored while a quorum runs, and when it is left over from an earlier start." },
  "unsafe-no-fsync": { kind: "bool", default: "false", file: "unsafe-no-fsync", support: "inert", group: "Unsafe feature",
    help: "Never wait for the disk. Data is lost when the machine fails." },
  "unsafe-rejoin": { kind: "bool", default: "false", file: "unsafe-rejoin", support: "full", group: "Unsafe feature",
    help: "Let a voter that has lost its data join as --initial-cluster-state=existing. It has forgotten its votes, so committed data can be lost: remove the member and add it again instead. With --join it also lets a member start at a peer URL that no peer has confirmed." },
  memory: { kind: "bool", default: "false", file: "memory", support: "full", group: "etcd-ts",
    help: "Keep all data in memory; nothing is written to disk and the data is lost on exit. For a cluster of one member." },
  "max-client-connections": { kind: "uint", default: "0", file: "max-client-connections", support: "full", group: "etcd-ts",
    help: "Maximum number of client connections; at the limit idle ones are closed for new ones. 0 allows one per 64 KiB of memory. Never more than the open file limit less 150." },
  "max-connections-per-address": { kind: "uint", default: "0", file: "max-connections-per-address", support: "full", group: "etcd-ts",
    help: "Client connections from one IP address; more are closed at once. 0 sets no limit: thousands of clients may share an address." },
  "max-wal-bytes": { kind: "uint", default: "0", file: "max-wal-bytes", support: "full", group: "etcd-ts",
    help: "Largest size of the write-ahead log, including what a leader keeps for lagging followers; at least 320 MB. 0 means 1 GB, or more if --max-wals keeps more, or up to the size of the database while a follower catches up." },
  "audit-log": { kind: "string", default: "", file: "audit-log", support: "full", group: "etcd-ts",
    help: "Audit log file, with one JSON line per call: user, operation, keys, client address and result. stderr writes to standard error. Empty disables it." },
  "audit-log-writes-only": { kind: "bool", default: "false", file: "audit-log-writes-only", support: "full", group: "etcd-ts",
    help: "Leave reads, watches, keep-alives and sign-ins out of the audit log." },
  "backup-dir": { kind: "string", default: "", file: "backup-dir", support: "full", group: "etcd-ts",
    help: "Directory that the member backs up the cluster's data into, as etcdctl backup does. Empty: none." },
  "backup-copy-command": { kind: "string", default: "", file: "backup-copy-command", support: "full", group: "etcd-ts",
    help: "Shell command that gets each new backup on its standard input, its name in ETCD_BACKUP_NAME. If it fails, the local backup is kept and the copy is repeated with the next one." },
  "backup-copy-timeout": { kind: "duration", default: "0s", file: "backup-copy-timeout", support: "full", group: "etcd-ts",
    help: "Time after which --backup-copy-command is killed. 0 means a minute plus a second for each MiB of the file." },
  "backup-interval": { kind: "duration", default: "1h", file: "backup-interval", support: "full", group: "etcd-ts",
    help: "Time between two backups into --backup-dir." },
  "backup-retention": { kind: "duration", default: "168h", file: "backup-retention", support: "full", group: "etcd-ts",
    help: "How far back any revision that was backed up can be restored; older backups are removed. 0 keeps all." },
  "backup-url": { kind: "string", default: "", file: "backup-url", support: "full", group: "etcd-ts",
    help: "s3://bucket/prefix, or a directory that all members share, to which the leader ships the changes every second. Empty: none." },
  "backup-recipient": { kind: "list", default: "", file: "backup-recipient", fileSequence: true, support: "full", group: "etcd-ts",
    help: "Public age keys (age1...) that the files in --backup-url are encrypted to." },
  "abandon-history": { kind: "list", default: "", file: "abandon-history", fileSequence: true, support: "full", group: "etcd-ts",
    help: "Ids of all histories in --backup-url or --backup-dir. Founders without data then begin an empty cluster instead of waiting. It has no effect once the store has another history." },
  join: { kind: "string", default: "", file: "join", support: "full", group: "etcd-ts",
    help: "Found or join a cluster, and replace members, automatically. Either the domain under which members are named PREFIX-0, PREFIX-1 and so on, or the peer URLs of the founders, best as many as --cluster-size." },
  "cluster-size": { kind: "uint", default: "0", file: "cluster-size", support: "full", group: "etcd-ts",
    help: "Number of voting members that --join keeps, from 1 to 9." },
  "cluster-size-file": { kind: "string", default: "", file: "cluster-size-file", support: "full", group: "etcd-ts",
    help: "File that holds the number of --cluster-size. A change takes effect without a restart." },
  "join-token-file": { kind: "string", default: "", file: "join-token-file", support: "full", group: "etcd-ts",
    help: "File with a secret of at least 16 characters that all members share. --join needs it unless peers are authenticated by certificates." },
  "join-stable-time": { kind: "duration", default: "10s", file: "join-stable-time", support: "full", group: "etcd-ts",
    help: "How long a learner must keep up before --join promotes it, and how long a smaller size must hold before members are removed." },
  "join-dead-time": { kind: "duration", default: "5m", file: "join-dead-time", support: "full", group: "etcd-ts",
    help: "How long a member must be silent before --join replaces it with a waiting member of another name." },
  "restore-from": { kind: "string", default: "", file: "restore-from", support: "full", group: "etcd-ts",
    help: "URL or directory of backups. A founder of a new cluster that has no data starts from the latest one, or not at all." },
  "restore-history": { kind: "string", default: "", file: "restore-history", support: "full", group: "etcd-ts",
    help: "Which history of --restore-from, if it has several." },
  "restore-identity-file": { kind: "string", default: "", file: "restore-identity-file", support: "full", group: "etcd-ts",
    help: "File with the private age key of the backups in --restore-from." },
  "restore-revision": { kind: "uint", default: "0", file: "restore-revision", support: "full", group: "etcd-ts",
    help: "Which revision of --restore-from. 0 means the latest." },
  "restore-time": { kind: "string", default: "", file: "restore-time", support: "full", group: "etcd-ts",
    help: "In place of --restore-revision: the state at a time with its zone, such as 2026-12-24T09:30:00Z." },
  "metrics-largest-prefixes": { kind: "uint", default: "0", file: "metrics-largest-prefixes", support: "full", group: "etcd-ts",
    help: "Number of largest prefixes to report in the metrics, up to 100. This exposes key prefixes to anyone who can read the metrics. 0 disables it." },
  "auto-maintenance": { kind: "bool", default: "false", file: "auto-maintenance", support: "full", group: "etcd-ts",
    help: "Compact (keeping an hour unless --auto-compaction-retention is set, and less near a quota), defragment one member at a time, and disarm NOSPACE once there is room." },
  "initial-root-password-file": { kind: "string", default: "", file: "initial-root-password-file", support: "full", group: "etcd-ts",
    help: "File with a password. If authentication is off at the start, the user root gets this password and authentication is turned on before clients are served." },
  "scrub-interval": { kind: "duration", default: "6h", file: "scrub-interval", support: "full", group: "etcd-ts",
    help: "Time between two background checks of all rows of the database against their checksums. 0 never checks." },
  "memory-limit-bytes": { kind: "int", default: "0", file: "memory-limit-bytes", support: "full", group: "etcd-ts",
    help: "Memory that the member may use. It sizes caches, buffers, queues and the quota on keys and leases. 0 takes the limit of the container, or the machine's memory." },
  "follower-pacing": { kind: "bool", default: "true", file: "follower-pacing", support: "full", group: "etcd-ts",
    help: "During a run of quick writes, send entries every 10 ms to a follower that has no clients and that the quorum does not need." },
  replica: { kind: "bool", default: "false", file: "replica", support: "full", group: "etcd-ts",
    help: "Serve clients while this member is a learner. Add it with `etcdctl member add --learner` first. It cannot be combined with --join." },
  "leader-priority": { kind: "int", default: "0", file: "leader-priority", support: "full", group: "etcd-ts",
    help: "Preference for this member as the leader, from 0 to 1000. A leader hands over to the healthy voter with the highest priority above its own. Any voter can still be elected." },
  "leader-takeover": { kind: "bool", default: "true", file: "leader-takeover", support: "full", group: "etcd-ts",
    help: "Let a follower take leadership from a leader that sends heartbeats, but keeps the other voters waiting or cannot reach one of them. Give all voters the same value." },
  "enable-console": { kind: "bool", default: "true", file: "enable-console", support: "full", group: "etcd-ts",
    help: "Serve the console, a web page for managing the cluster, at /console/ of the client URLs. It needs the JSON gateway." },
  "cluster-active-size": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "cluster-remove-delay": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "cluster-sync-interval": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  config: { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  force: { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "max-result-buffer": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "max-retry-attempts": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "peer-heartbeat-interval": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "peer-election-timeout": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "retry-interval": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  snapshot: { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  v: { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  vv: { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "test.coverprofile": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
  "test.outputdir": { kind: "ignored", default: "", file: "", support: "inert", group: "Ignored",
    help: "Accepted for old scripts." },
} as const;

export type FlagName = keyof typeof flags;

/** The same table, typed for iteration. */
export const flagTable: Readonly<Record<FlagName, FlagSpec>> = flags;

export const flagNames: readonly FlagName[] = Object.keys(flags) as FlagName[];

export function isFlagName(name: string): name is FlagName {
  return Object.hasOwn(flags, name);
}

/** The variable that sets a flag, e.g. `ETCD_MAX_WALS`. */
export function environmentName(flag: FlagName): string {
  return `ETCD_${flag.toUpperCase().replaceAll("-", "_")}`;
}
