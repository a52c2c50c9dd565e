/** The limits of the scheduler and of every queue in which requests wait. docs/reference/limits.md lists them for users. */

import { shares } from "@etcd-ts/grpc";

const mebibyte = 1024 * 1024;

/** Milliseconds of one slice of a long task. It is what the queues get of an otherwise idle iteration. */
export const sliceMs: number = shares.queues.msMin;
/** Milliseconds of work that a flow gets before the next flow of the same queue is served. */
export const quantumMs = 0.25;

/** Units of the store's work, about a microsecond each, in one slice of a long task. */
export const sliceUnits = 4000;

/** Gets are too short to be timed, so they are charged for the blocks that they decode and the bytes that they send. */
export const getCosts = {
  blockMs: 0.0625,
  bytesPerMs: 262_144,
  /** Refusing a get with a smaller response saves nothing. */
  smallBytesMax: 1024,
  /** Their size is averaged over about 2 to the power of this many gets. */
  averageShift: 5,
} as const;

export interface QueueLimits {
  /** Waiting requests at which the queue is full. */
  readonly depthMax?: number;
  /** The same in bytes that they keep in memory. */
  readonly bytesMax?: number;
  /** Waiting requests of one flow. */
  readonly flowDepthMax?: number;
}

export interface WorkLimits extends QueueLimits {
  /** Its share of the budget while other queues have work too. */
  readonly weight: number;
  /** The least that one piece of work is charged. Work that is done in promises cannot be timed and is charged this. */
  readonly costMsMin: number;
  /** The part of its time that counts towards the budget; all of it counts among the queues. Default: 1. */
  readonly chargedShare?: number;
}

/** Queues whose requests wait for time on the event loop, in the order of priority. */
export const workQueues: Readonly<Record<WorkQueueName, WorkLimits>> = {
  // Writes run as they arrive, and would leave gets a small part of a busy iteration.
  gets: { weight: 8, costMsMin: 0, chargedShare: 0.1, depthMax: 100_000, bytesMax: 64 * mebibyte },
  reads: { weight: 8, costMsMin: 0, depthMax: 20_000, bytesMax: 64 * mebibyte },
  // Copies of the whole database. A follower or an operator waits for each, and few run at a time.
  transfers: { weight: 8, costMsMin: sliceMs },
  // The gateway counts the bodies and responses that wait here.
  json: { weight: 4, costMsMin: 0.01 },
  locks: { weight: 4, costMsMin: 0.5, depthMax: 20_000, bytesMax: 64 * mebibyte },
  bulk: { weight: 2, costMsMin: 0.5 },
  "watch-sync": { weight: 2, costMsMin: 1 },
  scrapes: { weight: 1, costMsMin: sliceMs, depthMax: 1000 },
  console: { weight: 1, costMsMin: sliceMs, depthMax: 256 },
  background: { weight: 1, costMsMin: sliceMs },
};
export type WorkQueueName =
  "gets" | "reads" | "transfers" | "json" | "locks" | "bulk" | "watch-sync" | "scrapes" | "console" | "background";

/** All queues. Those added here wait for something other than time: memory, a thread or room in the log. */
export const queueLimits: Readonly<Record<QueueName, QueueLimits>> = {
  ...workQueues,
  "long-reads": { depthMax: 10_000, bytesMax: 512 * mebibyte },
  writes: { depthMax: 20_000, bytesMax: 512 * mebibyte },
  // After a restart all clients log in at once, often as one user. rpc/auth.ts limits their bytes.
  passwords: { depthMax: 10_000, flowDepthMax: 2000 },
  // Its readers are limited: see `fetchingGets` and `longReads`.
  fetches: {},
};
export type QueueName = WorkQueueName | "long-reads" | "writes" | "passwords" | "fetches";

/** How many may wait where the order is that of arrival, and what happens to one more. */
export const waitLimits = {
  /** For a quorum's confirmation, or for apply. Refused. */
  linearizableReads: 100_000,
  /** Gets, for their row to be read from the disk. Refused. */
  fetchingGets: 100_000,
  /** For their result. Refused. */
  proposals: 20_000,
  confChanges: 16,
  /** Committed entries that are not applied. A proposal is refused. Source: etcd maxGapBetweenApplyAndCommitIndex. */
  unappliedEntries: 5000,
  /** Of other members, for a leader. Dropped, as Raft would. */
  forwardedMessages: 16_384,
  forwardedBytes: 67_108_864,
  /** Raft messages for one peer, on a stream and as POST requests. Dropped. Source: etcd rafthttp. */
  peerStreamMessages: 4096,
  peerPipelineMessages: 64,
  /** Renewals of one stream, for their response. The stream is not read. */
  keepAlivesPerStream: 1024,
  /** Expired leases, for their revocation to be proposed, and to be applied. It stays in the lessor. */
  expiredLeases: 500,
  revocationsInFlight: 16,
  /** Calls, for the entry that assigned their token. The token counts as invalid. */
  unknownTokens: 1000,
  /** Calls of `top`, each of which costs every request some work. Refused. */
  measurements: 8,
} as const;

/** What the requests that wait in one place outside a fair queue may keep. A further one is refused, unless it is small. */
export const keptRequests = { bytesMax: 536_870_912, smallBytesMax: 1024 } as const;

/** A full queue still takes requests of flows that hold less than `flowShare` of it, up to `overflow` times its limit. */
export const fullQueue = { flowShare: 0.01, overflow: 1.25 } as const;

/** See overload.ts. The shares are of a call's deadline. */
export const overload = {
  /** A call must begin within this share. The rest is for serving it, and for its response to arrive. */
  waitShare: 0.33,
  /** All calls are admitted that were unread for up to the first share, and none after the second. */
  unreadShareMin: 0.2,
  unreadShareMax: 0.67,
  /** So many calls ahead are no reason to refuse one on arrival. The rate of a queue that has hardly served any says little. */
  fewAhead: 4,
  /** A flow is light while the other flows have this many times as many calls waiting, on average. */
  lightFactor: 2,
  /** A queue, or the log, is blamed for a failed call that has spent this share in it. The write window then aims at it. */
  blamedShare: 0.25,
  /** A call has failed in a stall, and not in an overload, if it overlaps a time of this length without a served call. */
  stalledShare: 0.5,
  /** A caller that has gone after this share has missed its deadline, since a client's timer begins before the member's. */
  sameDeadline: 0.9,
  /** Two failed calls start an overload if they began at least `waitShare` and at most so many deadlines apart. */
  seriesDeadlines: 2,
  /** The rate of a queue is measured over the missed deadline, and at least over this time. */
  rateSpanMsMin: 1000,
  /** A shorter deadline may be too short for a healthy cluster. This is what a member sees of a deadline of one second. */
  usualTimeoutMsMin: 900,
  /** It bounds the memory of the refusals that wait to be sent. */
  refusalDelayMsMax: 2000,
} as const;

/** Writes in flight: proposed and not yet applied. Sizes are costs, of which `bytesPerMs` take about a millisecond. */
export const writes = {
  bytesPerMs: 100_000,
  /** Added to the size of each write, of each operation in a transaction, and of each that may touch any number of keys. */
  entryBytes: 1024,
  operationBytes: 256,
  rangeBytes: 65_536,
  windowBytesMin: 262_144,
  /** It holds fewer entries than `waitLimits.proposals`. */
  windowBytesMax: 16_777_216,
  /** While no flow is greedy, a shared window holds at least what one write of the WAL can take. */
  evenWindowBytesMin: 4_194_304,
  /** A flow is greedy when it has lately written more than this multiple of what another writer has. */
  greedyFactor: 4,
  /** A shared window aims at this multiple of the unloaded latency, and at least at `targetMsMin`. */
  latencyFactor: 4,
  targetMsMin: 8,
  /** The least target rises to this for writes of `largeBytes`, of which the usual window holds too few to keep all members busy. */
  largeTargetMsMin: 32,
  largeBytes: 100_000,
  /** A writer is remembered for this long, and this part of its bytes from one tick to the next. Further writers are not. */
  sharedForMs: 3000,
  keptPerTick: 0.93,
  writersMax: 10_000,
  /** Outside an overload, an idle member lets this rate pass, as far as `evenWindowBytesMin` does. */
  steadyBytesPerMs: 20_000,
  /** Room beside the window for flows that have nothing waiting. */
  expressBytesMax: 32_768,
  /** Waiting writes that are refused, or have ended, in one iteration. When an overload begins, thousands are late at once. */
  droppedPerIteration: 256,
  /** No write is proposed while more committed entries than this are not applied; see `waitLimits`. */
  applyLagMax: 4000,
} as const;

/** Reads of more than one slice. Their responses are gathered in memory, and their size is unknown beforehand. */
export const longReads = {
  /** One more may run for a flow that has none running. */
  runningMax: 4,
  /** Only so many waiting reads keep the results of their first slice; the others start over. */
  keepingMax: 100,
  /** Together they keep at most this part of the memory that the running reads share. */
  keepingShare: 0.125,
  /** Units of the store's work in one slice. */
  sliceUnits: 1000,
  /** The same for the first slice while other reads of the flow wait. Enough for a page of keys. */
  contendedUnits: 128,
  /** The same in an overload, when most of them will be refused, and behind unsent responses. Enough for a few keys. */
  overloadedUnits: 16,
  /** With more than this unsent on its connection, a read waits before it goes on; see member/send-wait.ts. */
  unsentBytesMax: 262_144,
} as const;
