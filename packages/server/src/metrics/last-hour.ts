/**
 * What the member's figures were over the last hour, for the console to draw where there is no Prometheus. Every ten
 * seconds of ticks a sample is made from the metrics; the oldest gives way. It holds nothing that `/metrics` does not
 * show to everyone.
 */

import { pauseMsMin } from "@etcd-ts/api";
import type { Histogram } from "./histogram.js";
import type { GrpcMethodMetrics, MemberMetrics, PeerMetrics } from "./member-metrics.js";

const intervalMs = 10_000;
const samplesMax = 360;
/** Clusters have up to seven members; what is beyond is not drawn. */
const peersMax = 16;

/** One number for each sample, oldest first; null where there is none. */
export type Figures = readonly (number | null)[];

export interface LastHourReport {
  /** How long ago each sample was made. A member that hung leaves a gap. */
  readonly secondsAgo: readonly number[];
  /** Messages a second that clients sent, by `RequestKind`. */
  readonly requests: Readonly<Record<RequestKind, Figures>>;
  /** The 99th percentile in seconds; null if there were no samples. */
  readonly logSync: Figures;
  readonly databaseCommit: Figures;
  /** The others, by id in decimal digits. */
  readonly peers: Readonly<Record<string, PeerReport>>;
  /** The longest delay of a tick in seconds, during which nothing else could run. */
  readonly loopDelay: Figures;
  readonly databaseBytes: Figures;
  readonly databaseBytesInUse: Figures;
  /** Entries of the log that were committed and not yet applied. */
  readonly entriesBehind: Figures;
}

export interface PeerReport {
  /** It is empty until the peer has connected. */
  readonly version: string;
  /** Whether this member is connected to it now. */
  readonly isActive: boolean;
  /** See `PeerMetrics.entriesBehind`. */
  readonly entriesBehind: number | null;
  /** The round-trip time to the peer in seconds, in the same form as `logSync`. */
  readonly roundTrip: Figures;
}

const requestKinds = ["reads", "writes", "transactions", "leases", "others"] as const;
export type RequestKind = (typeof requestKinds)[number];

interface Sample {
  readonly atMs: number;
  readonly requests: Readonly<Record<RequestKind, number>>;
  readonly logSync: number | null;
  readonly databaseCommit: number | null;
  readonly roundTrip: ReadonlyMap<string, number | null>;
  readonly loopDelay: number;
  readonly databaseBytes: number;
  readonly databaseBytesInUse: number;
  readonly entriesBehind: number;
}

export interface LastHourParts {
  readonly metrics: MemberMetrics;
  /** Brings the metrics up to date that mirror a state. */
  readonly refresh: () => void;
  /** The interval between two ticks. */
  readonly tickMs: number;
}

export class LastHour {
  readonly #parts: LastHourParts;
  readonly #samples: Sample[] = [];
  readonly #kinds: readonly (readonly [RequestKind, GrpcMethodMetrics])[];
  readonly #requests: Difference;
  readonly #logSync: RecentValues;
  readonly #databaseCommit: RecentValues;
  readonly #roundTrips = new Map<string, RecentValues>();
  #tickedAt: number | undefined;
  #sampledAt: number | undefined;
  #longestDelayMs = 0;
  #pausesEndedMs: readonly number[] = [];

  constructor(parts: LastHourParts) {
    const { metrics } = parts;
    this.#parts = parts;
    this.#kinds = [...metrics.grpcMethods.values()].map((method) => [kindOf(method), method]);
    this.#requests = new Difference(requestKinds.length);
    this.#logSync = new RecentValues(metrics.walFsyncSeconds);
    this.#databaseCommit = new RecentValues(metrics.backendCommitSeconds);
  }

  /**
   * Call this at each tick, with the clock's time. It also measures how late the tick came, because a separate timer
   * would wake an idle member twice as often.
   */
  ticked(nowMs: number): void {
    const lateMs = nowMs - (this.#tickedAt ?? nowMs) - this.#parts.tickMs;
    this.#tickedAt = nowMs;
    this.#longestDelayMs = Math.max(this.#longestDelayMs, lateMs);
    if (lateMs >= pauseMsMin) this.#pausesEndedMs = [...this.#pausesEndedMs.slice(-1), nowMs];
    this.#parts.metrics.loopDelaySeconds.observe(Math.max(0, lateMs) / 1000);
    this.#sampledAt ??= nowMs;
    if (nowMs - this.#sampledAt < intervalMs) return;
    this.#samples.push(this.#sample(nowMs, (nowMs - this.#sampledAt) / 1000));
    if (this.#samples.length > samplesMax) this.#samples.shift();
    this.#sampledAt = nowMs;
    this.#longestDelayMs = 0;
  }

  /** How many long pauses of the process have ended in the time of one sample. It counts up to two. */
  recentPauses(nowMs: number): number {
    return this.#pausesEndedMs.filter((endedMs) => nowMs - endedMs <= intervalMs).length;
  }

  report(nowMs: number): LastHourReport {
    this.#parts.refresh();
    const samples = this.#samples;
    const all = (read: (sample: Sample) => number | null | undefined): Figures =>
      samples.map((sample) => rounded(read(sample) ?? null));
    return {
      secondsAgo: samples.map(({ atMs }) => Math.round((nowMs - atMs) / 1000)),
      requests: {
        reads: all(({ requests }) => requests.reads),
        writes: all(({ requests }) => requests.writes),
        transactions: all(({ requests }) => requests.transactions),
        leases: all(({ requests }) => requests.leases),
        others: all(({ requests }) => requests.others),
      },
      logSync: all(({ logSync }) => logSync),
      databaseCommit: all(({ databaseCommit }) => databaseCommit),
      peers: Object.fromEntries(
        this.#others().map(([id, { active, serverVersion: version, entriesBehind }]) => [
          BigInt(`0x${id}`).toString(),
          { version, isActive: active > 0, entriesBehind, roundTrip: all(({ roundTrip }) => roundTrip.get(id)) },
        ]),
      ),
      loopDelay: all(({ loopDelay }) => loopDelay),
      databaseBytes: all(({ databaseBytes }) => databaseBytes),
      databaseBytesInUse: all(({ databaseBytesInUse }) => databaseBytesInUse),
      entriesBehind: all(({ entriesBehind }) => entriesBehind),
    };
  }

  #sample(atMs: number, seconds: number): Sample {
    const { metrics, refresh } = this.#parts;
    refresh();
    const totals = requestKinds.map((kind) =>
      this.#kinds.reduce((sum, [of, { messagesReceived }]) => (of === kind ? sum + messagesReceived : sum), 0),
    );
    const [reads = 0, writes = 0, transactions = 0, leases = 0, others = 0] = this.#requests
      .since(totals)
      .map((count) => count / seconds);
    return {
      atMs,
      requests: { reads, writes, transactions, leases, others },
      logSync: this.#logSync.highest99(),
      databaseCommit: this.#databaseCommit.highest99(),
      roundTrip: this.#sampleRoundTrips(),
      loopDelay: this.#longestDelayMs / 1000,
      databaseBytes: metrics.dbSizeBytes,
      databaseBytesInUse: metrics.dbSizeInUseBytes,
      entriesBehind: metrics.proposalsCommitted - metrics.proposalsApplied,
    };
  }

  /** The metrics count this member among its peers, as etcd's do. */
  #others(): readonly (readonly [id: string, peer: PeerMetrics])[] {
    const { metrics } = this.#parts;
    return [...metrics.peers()].filter(([id]) => id !== metrics.memberId).slice(0, peersMax);
  }

  /** Members that were removed are forgotten with the metrics. */
  #sampleRoundTrips(): ReadonlyMap<string, number | null> {
    const peers = new Map(this.#others());
    for (const id of this.#roundTrips.keys()) if (!peers.has(id)) this.#roundTrips.delete(id);
    const last = this.#samples.at(-1)?.roundTrip;
    const times = new Map<string, number | null>();
    for (const [id, { active, roundTripSeconds }] of peers) {
      const recent = this.#roundTrips.get(id) ?? new RecentValues(roundTripSeconds);
      this.#roundTrips.set(id, recent);
      // While nothing is written, peers are asked less often than samples are taken.
      times.set(id, recent.highest99() ?? (active > 0 ? (last?.get(id) ?? null) : null));
    }
    return times;
  }
}

function kindOf({ service, method }: GrpcMethodMetrics): RequestKind {
  if (service.endsWith("Lease")) return "leases";
  if (!service.endsWith("KV")) return "others";
  if (method.startsWith("Range")) return "reads";
  if (method === "Txn") return "transactions";
  return method === "Compact" ? "others" : "writes";
}

/** Measures how much numbers have grown since they were last read. */
class Difference {
  #before: readonly number[];

  constructor(length: number) {
    this.#before = new Array<number>(length).fill(0);
  }

  since(now: readonly number[]): readonly number[] {
    const grown = now.map((value, index) => value - (this.#before[index] ?? 0));
    this.#before = now;
    return grown;
  }
}

/** The values that a histogram got since it was looked at last. */
class RecentValues {
  readonly #histogram: Histogram;
  readonly #counts: Difference;

  constructor(histogram: Histogram) {
    this.#histogram = histogram;
    this.#counts = new Difference(histogram.counts.length);
    this.#counts.since([...histogram.counts]);
  }

  /**
   * The 99th percentile, null without any. Within a bucket values are taken as spread evenly, as Prometheus'
   * histogram_quantile does; above all buckets, as the last bound.
   */
  highest99(): number | null {
    const { bounds, counts } = this.#histogram;
    const recent = this.#counts.since([...counts]);
    const wanted = 0.99 * recent.reduce((sum, count) => sum + count, 0);
    if (wanted === 0) return null;
    let below = 0;
    for (const [index, count] of recent.entries()) {
      if (below + count < wanted) {
        below += count;
        continue;
      }
      const lower = bounds[index - 1] ?? 0;
      const upper = bounds[index] ?? lower;
      return lower + ((upper - lower) * (wanted - below)) / count;
    }
    return bounds.at(-1) ?? 0;
  }
}

/** Rounds to three digits, because a screen shows no more and it keeps an hour's figures small. */
function rounded(value: number | null): number | null {
  return value === null ? null : Number(value.toPrecision(3));
}
