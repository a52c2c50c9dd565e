/** What a member is made of: its settings and the parts that `bootstrap.ts` opens for it. */

import type { MemoryStorage, Message, RawNode } from "@etcd-ts/raft";
import type {
  AlarmStore,
  AuthTable,
  Member as ClusterMember,
  Lessor,
  Membership,
  MembershipEffect,
  Mvcc,
  Quota,
  StateMachine,
  WatchHubOptions,
} from "@etcd-ts/store";
import type { LoginMeans } from "../auth/authentication.js";
import type { AutoCompaction } from "../config/auto-compaction.js";
import type { ConsensusSettings } from "../consensus/ports.js";
import type { Database } from "../database.js";
import type { Clock, Digest, Logger, Random } from "../env.js";
import type { MemoryLimits } from "../maintenance/memory-quota.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { DataStateKeeper } from "../quarantine/data-state-keeper.js";
import type { Refusal } from "../refusal.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import type { LiveDatabase } from "../storage/backend/live-database.js";
import type { CheckpointerOptions } from "../storage/checkpoint/checkpointer.js";
import type { DiskSpace } from "../storage/disk-space.js";
import type { Defragmentation } from "../storage/snapshot/defragmentation.js";
import type { ReceivedSnapshots } from "../storage/snapshot/received-snapshots.js";
import type { RepairFiles } from "../storage/snapshot/repair-files.js";
import type { Wal } from "../storage/wal/wal.js";
import type { LeaseForwarding } from "./leases.js";
import type { PreferencePeers } from "./preferred-leader.js";

/** No field is optional, so that `bootstrap.ts` cannot forget one. */
export interface MemberSettings extends ConsensusSettings {
  /** The value of `--memory`. */
  readonly isInMemory: boolean;
  /** A negative value turns the quota off. */
  readonly quotaBackendBytes: number;
  readonly compactionBatchLimit: number;
  readonly compactionSleepMs: number;
  /** Hashes the compactions of a small database as those of a large one, so that the simulator runs that code. */
  readonly detachesAllHashes: boolean | undefined;
  readonly autoCompaction: AutoCompaction;
  readonly leaderPriority: number;
  readonly leaderTakeover: boolean;
  /** The thresholds above which an apply or a read, and a unary call, are logged as slow. */
  readonly warningApplyMs: number;
  readonly warningUnaryRequestMs: number;
  /** The value of `--replica`. */
  readonly replica: boolean;
  /** The value of `--max-learners`, for the metrics. */
  readonly maxLearners: number;
}

/** A request to promote a learner to a voter. */
export interface Promotion {
  readonly id: bigint;
  /** The caller's token, which a Go leader checks again; undefined if it has none. */
  readonly token: string | undefined;
}

/** The members afterwards, or why it does not vote. */
export type Promoted = { readonly members: readonly ClusterMember[] } | { readonly refusal: Refusal };

/** Carries messages to the other members. A member without peers has no transport. */
export interface PeerTransport {
  send(messages: readonly Message[]): void;
  membershipChanged(effect: MembershipEffect): void;
  /** A received snapshot replaced the member table. */
  membershipReplaced(members: readonly ClusterMember[]): void;
  /** Returns the monotonic time since which a peer has been reachable, or undefined while it is not. */
  activeSince(id: bigint): number | undefined;
  /**
   * Returns the monotonic time since which a stream with a peer has been open without a break, or undefined while none
   * is.
   */
  connectedSince(id: bigint): number | undefined;
  /** Reports whether every URL of a peer refuses a new connection. */
  probe(id: bigint, done: (isRefused: boolean) => void): void;
  /**
   * Whether a peer takes part in safe retries, as its last stream said; undefined before it had one. Without an id:
   * false if any peer does not.
   */
  supportsRetries(id?: bigint): boolean | undefined;
  readonly preference: PreferencePeers;
  readonly leases: LeaseForwarding;
  /** Asks the leader to promote a learner. */
  promote(promotion: Promotion, done: (result: Promoted) => void): void;
  stop(): void;
}

/** The backend and the database below it. */
export interface Live {
  readonly backend: BufferedBackend;
  readonly database: LiveDatabase;
}

/** This state is replicated, so it is the same on every member. All of it lives in the backend. */
export interface MemberState {
  readonly mvcc: Mvcc;
  readonly lessor: Lessor;
  readonly alarms: AlarmStore;
  readonly membership: Membership;
  readonly auth: AuthTable;
  readonly quota: Quota;
  readonly machine: StateMachine;
}

export interface MemberParts extends MemberState {
  readonly login: LoginMeans;
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly digest: Digest;
  readonly settings: MemberSettings;
  readonly raft: RawNode;
  readonly log: MemoryStorage;
  readonly wal: Wal;
  /** Index of the last snapshot record in the WAL. */
  readonly markedIndex: number;
  readonly live: Live;
  /** The state of the data in `live`. */
  readonly data: DataStateKeeper;
  readonly watch: Omit<WatchHubOptions, "onWork">;
  readonly received: ReceivedSnapshots;
  readonly defragmentation: Defragmentation;
  /** Everything that builds a second database shares this. */
  readonly diskSpace: DiskSpace;
  readonly repairFiles: RepairFiles;
  /** Without it the index has no checkpoint. */
  readonly checkpoints?: CheckpointerOptions | undefined;
  /** Without them memory has no quota. */
  readonly memoryLimits?: MemoryLimits | undefined;
  /** Revokes the tokens that are kept in memory. */
  forgetTokens(): void;
  /** Creates the backend for a database that came with a snapshot. */
  makeLive(database: Database): Live;
  readonly metrics: MemberMetrics;
  readonly transport: PeerTransport | undefined;
  /** Flushes pending responses without waiting for the end of the event-loop iteration. */
  flushResponses(): void;
  /** The member cannot go on; called once. */
  failed(error: Error): void;
}
