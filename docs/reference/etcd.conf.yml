# Configuration of a member: start it with `etcd --config-file etcd.conf.yml`. All values are the defaults.
# Other flags and ETCD_* variables are ignored then. Durations take a unit, as in 30s.

# Human-readable name of this member, also used in --initial-cluster.
name: "default"

# Directory of the member's data. Empty means NAME.etcd in the working directory.
data-dir:

# Separate directory for the write-ahead log. Empty keeps it in the data directory.
wal-dir:

# Applied entries between two snapshots of the raft log. 0 means the default.
snapshot-count: 10000

# Time between two heartbeats of the leader, in milliseconds (also in the file).
heartbeat-interval: 100

# Time without a leader before a member starts an election, in milliseconds (also in the file). At least 5 heartbeats, at most 50000.
election-timeout: 1000

# Skip most of the first election timeout at boot, so that the first leader is elected sooner.
initial-election-tick-advance: true

# URLs to listen on for other members. Hosts are IP addresses or localhost.
listen-peer-urls: "http://localhost:2380"

# URLs to listen on for clients: gRPC, and HTTP unless --listen-client-http-urls is given. Setting it requires --advertise-client-urls.
listen-client-urls: "http://localhost:2379"

# URLs to listen on for HTTP clients only. With it, --listen-client-urls serve gRPC only.
listen-client-http-urls:

# Write-ahead log files kept. 0 keeps all.
max-wals: 5

# Database size in bytes at which writes are refused and the NOSPACE alarm is raised. 0 means 2 GiB; negative turns the quota off.
quota-backend-bytes: 0

# Longest time before the database commits what is buffered. 0 means 1s.
backend-batch-interval: 0

# Maximum number of operations buffered before the database commits. 0 means 10000.
backend-batch-limit: 0

# Operations allowed in a transaction.
max-txn-ops: 128

# Largest request accepted, in bytes.
max-request-bytes: 1572864

# Streams that a client may have open at a time on a connection.
max-concurrent-streams: 4294967295

# Shortest time between two pings of a client; one that pings faster is disconnected.
grpc-keepalive-min-time: 5000000000

# Time without traffic after which the server pings a client. 0 never pings.
grpc-keepalive-interval: 7200000000000

# Time after which an unanswered ping closes the connection. 0 means at once.
grpc-keepalive-timeout: 20000000000

# Serve the JSON gateway under /v3/.
enable-grpc-gateway: true

# Features switched on or off by name, as Name=true,Other=false.
feature-gates:

# This member's peer URLs, advertised to the other members.
initial-advertise-peer-urls: "http://localhost:2380"

# Initial members, as name=peerURL,name=peerURL. The default is this member alone.
initial-cluster: "default=http://localhost:2380"

# new starts a cluster, existing joins one. Ignored once the member has data.
initial-cluster-state: "new"

# Used to derive the IDs of the cluster and its members, so that clusters with the same URLs do not mix. With --join it is the name of the cluster.
initial-cluster-token: "etcd-cluster"

# This member's client URLs, advertised to clients.
advertise-client-urls: "http://localhost:2379"

# DNS domain whose SRV records name the first members.
discovery-srv:

# Suffix of the SRV service name.
discovery-srv-name:

# Refuse membership changes that would lose the quorum.
strict-reconfig-check: true

# Hold a pre-vote before an election, so that a member that was partitioned does not disrupt the cluster when it returns.
pre-vote: true

# History kept by automatic compaction: hours or a duration (periodic), a number of revisions (revision). 0 turns it off. Quoted in the file.
auto-compaction-retention: "0"

# Unit of the retention: periodic or revision.
auto-compaction-mode: "periodic"

# Validity of generated self-signed certificates, in years. 0 means 1.
self-signed-cert-validity: 1

# TLS 1.2 cipher suites, by their Go names. Empty leaves the choice to the TLS library.
cipher-suites: []

# Origins whose pages may call from a browser, besides pages of this member. * allows all.
cors:

# Host names accepted in HTTP requests without TLS. * accepts all. Empty accepts all, too, unless the member listens on loopback addresses only: then localhost, addresses and the advertised names.
host-whitelist:

# Lowest TLS version: TLS1.2 or TLS1.3.
tls-min-version: "TLS1.2"

# Highest TLS version: TLS1.2 or TLS1.3. Empty leaves it to the TLS library.
tls-max-version:

# Kind of tokens: simple, or jwt with its options (jwt,sign-method=…,pub-key=…,priv-key=…,ttl=…). Empty: no tokens.
auth-token: "simple"

# Cost of hashing passwords, 4 to 31.
bcrypt-cost: 10

# Time that an unused simple token stays valid, in seconds.
auth-token-ttl: 300

# Detail of the metrics: extensive adds histograms of gRPC handling times.
metrics: "basic"

# Further URLs that serve /metrics and the health endpoints only.
listen-metrics-urls:

# Log library. Only the name zap is known; it stands for etcd's structured log.
logger: "zap"

# Where the log goes: default (stderr), stderr, stdout, systemd/journal, or files.
log-outputs: ["default"]

# Lowest level logged: debug, info, warn (or warning), error, panic or fatal.
log-level: "info"

# Log format: json or console.
log-format: "json"

# Rotate the one log file of --log-outputs.
enable-log-rotation: false

# Rotation as JSON: megabytes, days, number of old files, names in local time, gzip.
log-rotation-config-json: "{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": false, \"compress\": false}"

# A unary request slower than this is logged. 0 means the default.
warning-unary-request-duration: 300000000

# Export OpenTelemetry traces.
enable-distributed-tracing: false

# Address of the trace collector.
distributed-tracing-address: "localhost:4317"

# Service name in traces, the same on all members.
distributed-tracing-service-name: "etcd"

# Instance id in traces, different on every member.
distributed-tracing-instance-id:

# Calls to sample per million calls without a trace context, 0 to 1000000.
distributed-tracing-sampling-rate: 0

# Time between two comparisons of all members' data. 0 never compares.
corrupt-check-time: 0

# Time between two comparisons of the hashes taken at compactions.
compact-hash-check-time: 60000000000

# Revisions removed by one step of a compaction. 0 means 1000.
compaction-batch-limit: 0

# Pause before a compaction and between its batches. 0 means 10ms.
compaction-sleep-interval: 0

# Time without events after which a watcher that requested it gets a progress notification. 0 means 10m.
watch-progress-notify-interval: 0

# An apply or a read that takes longer than this is logged with the duration of each step.
warning-apply-duration: 100000000

# Defragment at start if that frees at least this many megabytes. 0 never does.
bootstrap-defrag-threshold-megabytes: 0

# Learners allowed in the cluster.
max-learners: 1

# Entries kept in the raft log after a snapshot, for slow followers. 0 means the default.
snapshot-catchup-entries: 5000

# Start as the only member of a new cluster with the existing data. It is ignored while a quorum runs, and when it is left over from an earlier start.
force-new-cluster: false

# Let a voter that has lost its data join as --initial-cluster-state=existing. It has forgotten its votes, so committed data can be lost: remove the member and add it again instead. With --join it also lets a member start at a peer URL that no peer has confirmed.
unsafe-rejoin: false

# Keep all data in memory; nothing is written to disk and the data is lost on exit. For a cluster of one member.
memory: false

# Maximum number of client connections; at the limit idle ones are closed for new ones. 0 allows one per 64 KiB of memory. Never more than the open file limit less 150.
max-client-connections: 0

# Client connections from one IP address; more are closed at once. 0 sets no limit: thousands of clients may share an address.
max-connections-per-address: 0

# Largest size of the write-ahead log, including what a leader keeps for lagging followers; at least 320 MB. 0 means 1 GB, or more if --max-wals keeps more, or up to the size of the database while a follower catches up.
max-wal-bytes: 0

# Audit log file, with one JSON line per call: user, operation, keys, client address and result. stderr writes to standard error. Empty disables it.
audit-log:

# Leave reads, watches, keep-alives and sign-ins out of the audit log.
audit-log-writes-only: false

# Directory that the member backs up the cluster's data into, as etcdctl backup does. Empty: none.
backup-dir:

# Shell command that gets each new backup on its standard input, its name in ETCD_BACKUP_NAME. If it fails, the local backup is kept and the copy is repeated with the next one.
backup-copy-command:

# Time after which --backup-copy-command is killed. 0 means a minute plus a second for each MiB of the file.
backup-copy-timeout: 0

# Time between two backups into --backup-dir.
backup-interval: 3600000000000

# How far back any revision that was backed up can be restored; older backups are removed. 0 keeps all.
backup-retention: 604800000000000

# s3://bucket/prefix, or a directory that all members share, to which the leader ships the changes every second. Empty: none.
backup-url:

# Public age keys (age1...) that the files in --backup-url are encrypted to.
backup-recipient: []

# Ids of all histories in --backup-url or --backup-dir. Founders without data then begin an empty cluster instead of waiting. It has no effect once the store has another history.
abandon-history: []

# Found or join a cluster, and replace members, automatically. Either the domain under which members are named PREFIX-0, PREFIX-1 and so on, or the peer URLs of the founders, best as many as --cluster-size.
join:

# Number of voting members that --join keeps, from 1 to 9.
cluster-size: 0

# File that holds the number of --cluster-size. A change takes effect without a restart.
cluster-size-file:

# File with a secret of at least 16 characters that all members share. --join needs it unless peers are authenticated by certificates.
join-token-file:

# How long a learner must keep up before --join promotes it, and how long a smaller size must hold before members are removed.
join-stable-time: 10000000000

# How long a member must be silent before --join replaces it with a waiting member of another name.
join-dead-time: 300000000000

# URL or directory of backups. A founder of a new cluster that has no data starts from the latest one, or not at all.
restore-from:

# Which history of --restore-from, if it has several.
restore-history:

# File with the private age key of the backups in --restore-from.
restore-identity-file:

# Which revision of --restore-from. 0 means the latest.
restore-revision: 0

# In place of --restore-revision: the state at a time with its zone, such as 2026-12-24T09:30:00Z.
restore-time:

# Number of largest prefixes to report in the metrics, up to 100. This exposes key prefixes to anyone who can read the metrics. 0 disables it.
metrics-largest-prefixes: 0

# Compact (keeping an hour unless --auto-compaction-retention is set, and less near a quota), defragment one member at a time, and disarm NOSPACE once there is room.
auto-maintenance: false

# File with a password. If authentication is off at the start, the user root gets this password and authentication is turned on before clients are served.
initial-root-password-file:

# Time between two background checks of all rows of the database against their checksums. 0 never checks.
scrub-interval: 21600000000000

# Memory that the member may use. It sizes caches, buffers, queues and the quota on keys and leases. 0 takes the limit of the container, or the machine's memory.
memory-limit-bytes: 0

# During a run of quick writes, send entries every 10 ms to a follower that has no clients and that the quorum does not need.
follower-pacing: true

# Serve clients while this member is a learner. Add it with `etcdctl member add --learner` first. It cannot be combined with --join.
replica: false

# Preference for this member as the leader, from 0 to 1000. A leader hands over to the healthy voter with the highest priority above its own. Any voter can still be elected.
leader-priority: 0

# Let a follower take leadership from a leader that sends heartbeats, but keeps the other voters waiting or cannot reach one of them. Give all voters the same value.
leader-takeover: true

# Serve the console, a web page for managing the cluster, at /console/ of the client URLs. It needs the JSON gateway.
enable-console: true

client-transport-security:
  # Allowed host names; a client certificate must have one of them.
  allowed-hostname: []

  # Serve clients over TLS with a generated self-signed certificate.
  auto-tls: false

  # Certificate file of the client listeners.
  cert-file:

  # Require client certificates.
  client-cert-auth: false

  # Revocation list for client certificates, in DER.
  crl-file:

  # Key file of the client listeners' certificate.
  key-file:

  # Certificate authorities that client certificates are verified with.
  trusted-ca-file:

discovery-config:
  client:
    auth:
      # Discovery: password.
      password:

      # Discovery: user name.
      username:

    # Discovery: timeout of connecting.
    dial-timeout: 2000000000

    # Discovery: endpoints of the discovery service.
    endpoints: []

    # Discovery: time between pings.
    keepalive-time: 2000000000

    # Discovery: time after which an unanswered ping closes the connection.
    keepalive-timeout: 6000000000

    # Discovery: timeout of a request.
    request-timeout: 5000000000

    secure:
      # Discovery: certificate authorities that the service is verified with.
      cacert:

      # Discovery: client certificate file.
      cert:

      # Discovery: do not verify the service's certificate. For tests only.
      insecure-skip-tls-verify: false

      # Discovery: connect without TLS.
      insecure-transport: true

      # Discovery: key file of the client certificate.
      key:

  # Discovery: token of the cluster to be formed.
  token:

peer-transport-security:
  # Allowed common names; a peer certificate must have one of them. Excludes --peer-cert-allowed-hostname.
  allowed-cn: []

  # Allowed host names; a peer certificate must have one of them.
  allowed-hostname: []

  # Talk to other members over TLS with a generated self-signed certificate.
  auto-tls: false

  # Certificate file of the peer listeners.
  cert-file:

  # Require certificates of other members.
  client-cert-auth: false

  # Certificate for connections to other members, instead of --peer-cert-file.
  client-cert-file:

  # Key file of --peer-client-cert-file.
  client-key-file:

  # Revocation list for other members' certificates, in DER.
  crl-file:

  # Key file of the peer listeners' certificate.
  key-file:

  # Do not check the host names of other members' client certificates.
  skip-client-san-verification: false

  # Certificate authorities that other members are verified with.
  trusted-ca-file:

socket-options:
  # Set SO_REUSEADDR on listeners, which is always done.
  reuse-address: false

  # Set SO_REUSEPORT on listeners: other processes that set it too may listen at the same ports.
  reuse-port: false
