/**
 * What a member counts, as plain fields: the code that does the work adds to a field, and a scrape reads them all.
 * Fields that mirror a state (`hasLeader`, sizes, revisions) may be set when they change or all at once before a
 * scrape; see `MetricsRegistry`.
 *  Names say the unit; switches are 0 or 1. Labels are given in byte order of their names, as etcd prints them.
 *  Families of the exposition are in `families.ts`.
 */

import type { BackupView, ResourceUse, SecurityView, Settings } from "@etcd-ts/api";
import { allMethods } from "@etcd-ts/api";
import { exponentialBounds, Histogram } from "./histogram.js";
import { LabelledHistograms, LabelledNumbers } from "./labelled.js";
import { QueueMetrics } from "./queue-metrics.js";
import { StrangerCounts } from "./stranger-counts.js";

/** Counts of one gRPC method. */
export interface GrpcMethodMetrics {
  readonly service: string;
  readonly method: string;
  readonly type: "unary" | "client_stream" | "server_stream" | "bidi_stream";
  started: number;
  /** Counts the finished calls by gRPC status code. */
  readonly handled: Float64Array;
  messagesReceived: number;
  messagesSent: number;
  /** It is undefined unless metrics are extensive. */
  readonly handlingSeconds: Histogram | undefined;
}

/** Counts of the traffic with one other member. */
export interface PeerMetrics {
  /** The version that the peer reported when it last connected. It is empty until then. */
  serverVersion: string;
  active: number;
  /**
   * Entries that this member had applied and the peer had not, when it was last probed; negative when the peer had
   * applied more. Null when it does not say, as Go's.
   */
  entriesBehind: number | null;
  disconnections: number;
  sentBytes: number;
  receivedBytes: number;
  sentFailures: number;
  receivedFailures: number;
  readonly roundTripSeconds: Histogram;
  readonly snapshotSent: SnapshotMetrics;
  readonly snapshotReceived: SnapshotMetrics;
}

export interface SnapshotMetrics {
  successes: number;
  failures: number;
  inflight: number;
  readonly seconds: Histogram;
}

export interface PrefixMetrics {
  /** `with(prefix, "live")` and `with(prefix, "history")`. */
  readonly bytes: LabelledNumbers;
  /** The label is the prefix. */
  readonly keys: LabelledNumbers;
  /** Unix time in seconds; 0 means never. */
  readonly measuredSeconds: number;
}

const grpcStatusCodes = 17;

/** 1 ms to 8.2 s, as etcd's disks are measured. */
const diskBounds = exponentialBounds(0.001, 2, 14);
const snapshotBounds = exponentialBounds(0.1, 2, 10);
const applyBounds = exponentialBounds(0.0001, 2, 20);
const hashBounds = exponentialBounds(0.01, 2, 15);

export interface MemberMetricsOptions {
  /** If it is true, the durations of gRPC calls are measured too. */
  readonly extensive: boolean;
}

export class MemberMetrics {
  // Identity.
  /** The id is in lower-case hexadecimal. It is empty until it is known. */
  memberId = "";
  serverVersion = "";
  /** `major.minor`; "" until known. */
  clusterVersion = "";
  /** What runs the server; etcd reports its Go version here. */
  runtimeVersion = "";
  /** 1 when on: `with(name, stage)`. */
  readonly featureEnabled: LabelledNumbers = new LabelledNumbers();

  /** For doctor and the console. It is no series, because anybody can choose its ids. */
  readonly strangers: StrangerCounts = new StrangerCounts();

  /** The member's rows of the table of resources. */
  resources: () => readonly ResourceUse[] = () => [];
  uptimeSeconds: () => number = () => 0;
  settings: Settings = {};
  security: () => SecurityView | undefined = () => undefined;

  /** `with(quota, resource)`, and for violations `with(quota, mode)`. */
  quotas: Readonly<Record<"used" | "limits" | "violations", LabelledNumbers>> = {
    used: new LabelledNumbers(),
    limits: new LabelledNumbers(),
    violations: new LabelledNumbers(),
  };

  // Consensus.
  hasLeader = 0;
  isLeader = 0;
  isLearner = 0;
  maxLearners = 0;
  isReplica = 0;
  replicaLagSeconds = 0;
  replicaShortage = "";
  leaderChanges = 0;
  /** The label is the reason. */
  readonly learnerPromoteFailures: LabelledNumbers = new LabelledNumbers();
  learnerPromoteSuccesses = 0;
  heartbeatSendFailures = 0;
  /** Changes of leader that this member has begun by itself, by reason. */
  readonly handovers: Record<"cut-link" | "priority" | "slow-leader" | "stalled-wal", number> = {
    "cut-link": 0,
    priority: 0,
    "slow-leader": 0,
    "stalled-wal": 0,
  };
  snapshotApplyInProgress = 0;
  proposalsCommitted = 0;
  proposalsApplied = 0;
  proposalsPending = 0;
  proposalsFailed = 0;
  /** See docs/internals/retries.md for these four. */
  proposalsRepeated = 0;
  writesDeduplicated = 0;
  writeRecordBytes = 0;
  writeRecordsEvicted = 0;
  slowReadIndexes = 0;
  readIndexesFailed = 0;

  // Requests.
  /** The labels are success and type, as in `with("true", "Put")`. */
  readonly requestSeconds: LabelledHistograms = new LabelledHistograms(diskBounds);
  /** The labels are operation, success and version, as in `with("Put", "true", "v3")`. */
  readonly applySeconds: LabelledHistograms = new LabelledHistograms(applyBounds);
  /** The label says whether the range succeeded, as in `with("true")`. */
  readonly rangeSeconds: LabelledHistograms = new LabelledHistograms(applyBounds);
  slowApplies = 0;
  /** `with(clientApiVersion, type)`; version `unknown` when the client sends none, type `unary` or `stream`. */
  readonly clientRequests: LabelledNumbers = new LabelledNumbers();
  clientSentBytes = 0;
  clientReceivedBytes = 0;
  /** The labels are the API (`watch` or `lease-keepalive`) and the direction (`receive` or `send`). */
  readonly streamFailures: LabelledNumbers = new LabelledNumbers();
  /** The methods are indexed by path, such as `/etcdserverpb.KV/Put`. */
  readonly grpcMethods: ReadonlyMap<string, GrpcMethodMetrics>;

  // Pressure of clients.
  /** The label is the limit. */
  readonly clientLimitsReached: LabelledNumbers = new LabelledNumbers();
  readonly queues: QueueMetrics = new QueueMetrics();
  connectionsDismissed = 0;
  connectionsRefused = 0;
  answerBytesHeld = 0;
  auditLinesDropped = 0;

  // Health.
  healthSuccesses = 0;
  healthFailures = 0;
  /** 1 when the last run was good: `with(name, type)`, type `livez` or `readyz`. */
  readonly healthCheck: LabelledNumbers = new LabelledNumbers();
  /** `with(name, status, type)`, status `success` or `error`. */
  readonly healthChecks: LabelledNumbers = new LabelledNumbers();
  /** 1 while this member's data is known to be wrong. */
  quarantined = 0;
  dataConfirmed = 0;
  dataDisputed = 0;
  autoCompactionEnabled = 0;
  /** The label is the action. */
  readonly autoMaintenance: LabelledNumbers = new LabelledNumbers();
  checksumFailures = 0;
  peerChecksumMismatches: () => number = () => 0;
  /** `blocked` is 1 while no peer is able to send a copy. */
  readonly repair = { completed: 0, failures: 0, blocked: 0, receivedBytes: 0, sentBytes: 0 };
  /** The size is 0 without `--join`. */
  readonly autoMembership: { clusterSize: number; readonly steps: LabelledNumbers } = {
    clusterSize: 0,
    steps: new LabelledNumbers(),
  };
  /** Describes the background check of all rows. The time is in Unix seconds. */
  readonly scrub = { bytes: 0, lastCompletedSeconds: 0 };
  /** Describes the backups that the member takes. The time is in Unix seconds, and `bytes` is what the directory holds. */
  readonly backup = { lastSuccessSeconds: 0, revision: 0, bytes: 0, failures: 0, lagSeconds: 0 };
  /**
   * The cluster report shows this. It is undefined when the member takes no backups. `isFailing` refers to the last
   * scheduled one.
   */
  backupState: Pick<BackupView, "kind" | "isFailing" | "errorCode" | "obstacle" | "settings" | "writer"> | undefined;
  /** The largest, as they were measured last. */
  prefixes: PrefixMetrics = { bytes: new LabelledNumbers(), keys: new LabelledNumbers(), measuredSeconds: 0 };
  /** 1 while on: `with(alarmType, memberId)`, the id in lower-case hexadecimal. */
  readonly alarms: LabelledNumbers = new LabelledNumbers();

  // Store.
  ranges = 0;
  puts = 0;
  deletes = 0;
  txns = 0;
  keys = 0;
  totalPutBytes = 0;
  currentRevision = 0;
  compactRevision = 0;
  compactedKeys = 0;
  /** Unix time in seconds. */
  lastCompactionSeconds = 0;
  readonly indexCompactionPauseMs: Histogram = new Histogram(exponentialBounds(0.5, 2, 14));
  readonly dbCompactionPauseMs: Histogram = new Histogram(exponentialBounds(1, 2, 13));
  readonly dbCompactionTotalMs: Histogram = new Histogram(exponentialBounds(100, 2, 14));
  readonly hashSeconds: Histogram = new Histogram(hashBounds);
  readonly hashRevSeconds: Histogram = new Histogram(hashBounds);
  authRevision = 0;

  // Watch.
  watchStreams = 0;
  watchers = 0;
  slowWatchers = 0;
  events = 0;
  pendingEvents = 0;
  readonly watchSendSeconds: Histogram = new Histogram(diskBounds);
  readonly watchSendPerEventSeconds: Histogram = new Histogram(diskBounds);
  readonly watchControlSeconds: Histogram = new Histogram(diskBounds);
  readonly watchProgressSeconds: Histogram = new Histogram(diskBounds);

  // Leases.
  leasesGranted = 0;
  leasesRevoked = 0;
  leasesRenewed = 0;
  leasesExpired = 0;
  readonly leaseTtlSeconds: Histogram = new Histogram(exponentialBounds(1, 2, 24));

  /** The delay of each tick, during which nothing else could run. */
  readonly loopDelaySeconds: Histogram = new Histogram(diskBounds);

  // Disk.
  dbSizeBytes = 0;
  dbSizeInUseBytes = 0;
  dbOpenReadTransactions = 0;
  quotaBackendBytes = 0;
  memoryQuotaBytes = 0;
  memoryQuotaUsedBytes = 0;
  readonly backendCommitSeconds: Histogram = new Histogram(diskBounds);
  /** The database does this while its tables are changed: a 0 for each commit. */
  readonly backendCommitRebalanceSeconds: Histogram = new Histogram(diskBounds);
  /** Changing the tables, before anything is written. */
  readonly backendCommitSpillSeconds: Histogram = new Histogram(diskBounds);
  readonly backendCommitWriteSeconds: Histogram = new Histogram(diskBounds);
  readonly backendSnapshotSeconds: Histogram = new Histogram(exponentialBounds(0.01, 2, 17));
  readonly backendDefragSeconds: Histogram = new Histogram(exponentialBounds(0.1, 2, 13));
  defragInflight = 0;
  readonly walFsyncSeconds: Histogram = new Histogram(diskBounds);
  readonly walWriteSeconds: Histogram = new Histogram(diskBounds);
  walWriteBytes = 0;
  /**
   * Committing the database up to an index and writing the WAL snapshot record: both together, and the record alone.
   */
  readonly snapMarshallingSeconds: Histogram = new Histogram(diskBounds);
  readonly snapSaveSeconds: Histogram = new Histogram(diskBounds);
  readonly snapFsyncSeconds: Histogram = new Histogram(diskBounds);
  readonly snapDbSaveSeconds: Histogram = new Histogram(snapshotBounds);
  readonly snapDbFsyncSeconds: Histogram = new Histogram(diskBounds);

  // Network between members.
  readonly #peers = new Map<string, PeerMetrics>();

  constructor({ extensive }: MemberMetricsOptions) {
    this.grpcMethods = new Map(
      allMethods.map((method) => [
        method.path,
        {
          service: method.service,
          method: method.name,
          type: callType(method),
          started: 0,
          handled: new Float64Array(grpcStatusCodes),
          messagesReceived: 0,
          messagesSent: 0,
          handlingSeconds: extensive
            ? new Histogram([0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10])
            : undefined,
        },
      ]),
    );
  }

  /** The counts of a member of the cluster, by its id in lower-case hexadecimal. */
  peer(id: string): PeerMetrics {
    const known = this.#peers.get(id);
    if (known !== undefined) return known;
    const peer = createPeerMetrics();
    this.#peers.set(id, peer);
    return peer;
  }

  /** Forgets a member that was removed. */
  removePeer(id: string): void {
    this.#peers.delete(id);
  }

  peers(): Iterable<readonly [id: string, peer: PeerMetrics]> {
    return this.#peers.entries();
  }
}

export function createPeerMetrics(): PeerMetrics {
  const snapshots = () => ({ successes: 0, failures: 0, inflight: 0, seconds: new Histogram(snapshotBounds) });
  return {
    serverVersion: "",
    active: 0,
    entriesBehind: null,
    disconnections: 0,
    sentBytes: 0,
    receivedBytes: 0,
    sentFailures: 0,
    receivedFailures: 0,
    roundTripSeconds: new Histogram(exponentialBounds(0.0001, 2, 16)),
    snapshotSent: snapshots(),
    snapshotReceived: snapshots(),
  };
}

function callType(method: {
  readonly clientStreaming: boolean;
  readonly serverStreaming: boolean;
}): GrpcMethodMetrics["type"] {
  if (method.clientStreaming) return method.serverStreaming ? "bidi_stream" : "client_stream";
  return method.serverStreaming ? "server_stream" : "unary";
}
