/** What consensus is given, and what it needs of the member around it. */

import type { Entry, MemoryStorage, Message, RawNode, Snapshot } from "@etcd-ts/raft";
import type { Lessor, Membership, MembershipEffect, Outcome, StateMachine } from "@etcd-ts/store";
import type { Clock, Logger, Random } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { DiskSpace } from "../storage/disk-space.js";
import type { Wal } from "../storage/wal/wal.js";
import type { AppliedBackend } from "./applier.js";
import type { PacingLimits } from "./pacing.js";

export interface ConsensusSettings {
  readonly heartbeatMs: number;
  readonly electionTicks: number;
  readonly maxRequestBytes: number;
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;
  readonly maxWals: number;
  /** See `walBytesLimit`. */
  readonly maxWalBytes: number;
  /** Bytes of entries that a follower gets from the WAL; 0 = none. Default: see `catchUpBytesMax`. */
  readonly walCatchUpBytesMax: number | undefined;
  /** See `MemoryPlan.raftLogBytes`. */
  readonly logMemoryBytesMax: number;
  /** See `MemoryPlan.writeRecordBytes`. */
  readonly writeRecordBytesMax: number;
  /** See `applyUnitsPerTurn`. */
  readonly applyUnitsPerTurn: number;
  readonly pacing: PacingLimits;
  /** See `HeadStart`. */
  readonly hastensFirstElection: boolean;
  readonly preVote: boolean;
}

export interface ConsensusParts {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: MemberMetrics;
  readonly settings: ConsensusSettings;
  readonly raft: RawNode;
  readonly log: MemoryStorage;
  readonly wal: Wal;
  readonly diskSpace: DiskSpace;
  /** The index of the last snapshot record in the WAL. */
  readonly markedIndex: number;
  readonly machine: StateMachine;
  readonly membership: Membership;
  readonly lessor: Lessor;
}

/** The calls that consensus makes to the rest of the member. */
export interface ConsensusPorts {
  /** The live database; a received snapshot replaces it. */
  backend(): AppliedBackend;
  /** Resolves when everything applied so far is durable in the database. */
  commitBackend(): Promise<void>;
  /** False while the member's data are damaged. */
  maySendSnapshot(): boolean;
  send(messages: readonly Message[]): void;
  /** Monotonic milliseconds since when another member is reachable; undefined while it is not. */
  activeSince(id: bigint): number | undefined;
  /** See `FastFailoverPorts`. */
  connectedSince(id: bigint): number | undefined;
  probe(id: bigint, done: (isRefused: boolean) => void): void;
  /** See `WaitsPorts`. */
  renewingSinceMs(): number | undefined;
  /** See `PeerTransport.supportsRetries`. */
  supportsRetries(id?: bigint): boolean | undefined;
  /** See `LeadershipPorts.successor`. */
  successor(ids: readonly bigint[]): bigint | undefined;
  /** The current revision of the store. */
  revision(): number;
  membershipChanged(effect: MembershipEffect): void;
  /** The entry of a request was applied within `ms` milliseconds. */
  entryApplied(entry: Entry, outcome: Outcome, ms: number): void;
  /** An entry was applied; its result is to be handed to `settle`, now or later. */
  applied(id: bigint, outcome: Outcome): void;
  /** The first entry of a leader's term was applied. Called before any listener hears of it. */
  termBegan(): void;
  /** The leader's snapshot is in the log and must replace the member's state. */
  install(snapshot: Snapshot, installed: () => void): void;
  /** An iteration has ended. Sends the responses that have become ready. */
  afterIteration(): void;
  /** Sends the pending responses now, without waiting for the end of the iteration. */
  flushResponses(): void;
  ticked(now: number): void;
  /** Watch events since the start, one for each watcher that got it. */
  eventsTotal(): number;
  watcherCount(): number;
  msSinceSerializableRead(): number;
  /** See `WalQueueEvents.isDiskBusy`. */
  isDiskBusy(): boolean;
  /** Whether the whole database is being read, as for a snapshot. */
  isDatabaseRead(): boolean;
  /** The member cannot go on. */
  failed(error: Error): void;
}
