/**
 * A running member, as its services and its peers use it. This class only presents the modules that
 * `member-runtime.ts` builds and connects.
 *
 * Source: etcd server/etcdserver/server.go, v3_server.go.
 */

import type { AutoMembershipView, LogView, ProgressView } from "@etcd-ts/api";
import { type InternalField, limits, type Reason } from "@etcd-ts/api";
import type { ServerCall } from "@etcd-ts/grpc";
import type { ConfChange, Message, Status } from "@etcd-ts/raft";
import {
  type AlarmStore,
  type AuthTable,
  type Connections,
  computeMemberId,
  type KeyValueHash,
  type Lessor,
  type Membership,
  type Mvcc,
  type WatchHub,
} from "@etcd-ts/store";
import type { Authentication } from "../auth/authentication.js";
import type { ConfChangeOutcome } from "../consensus/applier.js";
import type { ConfChangeCheck } from "../consensus/conf-changes.js";
import type { Consensus } from "../consensus/consensus.js";
import type { ProposalDone } from "../consensus/proposals.js";
import type { ReadDone } from "../consensus/read-index.js";
import type { RequestIds } from "../consensus/request-ids.js";
import type { Clock, Digest, Logger, Random } from "../env.js";
import type { LastHour } from "../metrics/last-hour.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { WatchSendTimes } from "../metrics/watch-send-times.js";
import type { SlowRequests } from "../observability/telemetry/slow-requests.js";
import type { Standing } from "../quarantine/data-state.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import type { Refusal } from "../refusal.js";
import type { Retries } from "../retries/retries.js";
import type { Scheduler } from "../scheduler/scheduler.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import type { DatabaseDamagedError } from "../storage/checksums/damage.js";
import type { ImageMaker } from "../storage/snapshot/image-maker.js";
import type { StateJournal } from "../storage/state-journal.js";
import type { FlushQueue } from "./flush-queue.js";
import { lastEntryOf } from "./last-entry.js";
import type { LearnerMonitor } from "./learner-monitor.js";
import type { Leases } from "./leases.js";
import type { MemberDatabase } from "./member-database.js";
import { MemberHeaders } from "./member-headers.js";
import type { Live, MemberParts, MemberSettings, Promoted, Promotion } from "./member-parts.js";
import { MemberRuntime } from "./member-runtime.js";
import { mirrorState } from "./mirror-state.js";
import type { PreferredLeader } from "./preferred-leader.js";
import type { Requests } from "./requests.js";
import type { SnapshotInstaller } from "./snapshot-installer.js";

/** Source: etcd server.go HealthInterval. */
const healthIntervalMs = 5000;

/** A running member: its state, and the requests that it serves. */
export class Member {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly digest: Digest;
  readonly settings: MemberSettings;
  readonly metrics: MemberMetrics;
  readonly lastHour: LastHour;
  readonly mvcc: Mvcc;
  readonly lessor: Lessor;
  readonly alarms: AlarmStore;
  readonly auth: AuthTable;
  readonly authentication: Authentication;
  readonly membership: Membership;
  readonly watchHub: WatchHub;
  readonly ids: RequestIds;
  readonly leases: Leases;
  readonly images: ImageMaker;
  readonly journal: StateJournal;
  readonly quarantine: Quarantine;
  readonly flushQueue: FlushQueue;
  readonly watchSends: WatchSendTimes;
  readonly headers: MemberHeaders;
  /** Serves the reads and writes of clients. */
  readonly requests: Requests;
  readonly retries: Retries;
  readonly learner: LearnerMonitor;
  readonly preferredLeader: PreferredLeader;
  /** Called on the leader with the revision after the revoke. */
  onLeaseExpired: ((id: bigint, revision: number) => void) | undefined;
  onTxnRan: ((call: ServerCall, succeeded: boolean) => void) | undefined;
  /** Called after an entry or a snapshot has changed the members. */
  onMembershipChanged: (() => void) | undefined;
  /** It is set when the member runs with `--join`. */
  autoMembership?: () => AutoMembershipView;
  /** It is set once the member has client ports. */
  progress?: () => ProgressView;
  readonly scheduler: Scheduler;
  readonly slow: SlowRequests;
  readonly #parts: MemberParts;
  readonly #runtime: MemberRuntime;
  readonly #database: MemberDatabase;
  readonly #consensus: Consensus;
  #leaderChangedMs: number;

  constructor(parts: MemberParts) {
    const runtime = new MemberRuntime(parts, {
      refreshMetrics: () => this.refreshMetrics(),
      leaseExpired: (id, revision) => this.onLeaseExpired?.(id, revision),
      membershipChanged: () => this.onMembershipChanged?.(),
    });
    this.#parts = parts;
    this.#runtime = runtime;
    this.#database = runtime.database;
    this.#consensus = runtime.consensus;
    this.clusterId = parts.clusterId;
    this.memberId = parts.memberId;
    this.clock = parts.clock;
    this.random = parts.random;
    this.logger = parts.logger;
    this.digest = parts.digest;
    this.settings = parts.settings;
    this.metrics = parts.metrics;
    this.mvcc = parts.mvcc;
    this.lessor = parts.lessor;
    this.alarms = parts.alarms;
    this.auth = parts.auth;
    this.membership = parts.membership;
    this.scheduler = runtime.scheduler;
    this.lastHour = runtime.lastHour;
    this.quarantine = runtime.quarantine;
    this.watchHub = runtime.watchHub;
    this.watchSends = runtime.watchSends;
    this.flushQueue = runtime.flushQueue;
    this.slow = runtime.slow;
    this.authentication = runtime.authentication;
    this.requests = runtime.requests;
    this.leases = runtime.leases;
    this.learner = runtime.learner;
    this.preferredLeader = runtime.preferredLeader;
    this.headers = new MemberHeaders(parts, () => this.appliedTerm);
    this.ids = this.#consensus.ids;
    this.retries = this.#consensus.retries;
    this.images = this.#database.images;
    this.journal = this.#database.journal;
    this.#leaderChangedMs = this.clock.now();
    this.onLeaderChange(() => {
      this.#leaderChangedMs = this.clock.now();
    });
  }

  // Lifecycle.

  /** Votes, applies and serves from now on. */
  start(): void {
    this.metrics.strangers.startedMs = this.clock.now();
    this.#runtime.start();
  }

  /** Hands leadership to another member, if this one leads. It goes on serving as a follower. */
  resign(): Promise<void> {
    return this.#consensus.leadership.resign();
  }

  /** Like `resign`, and tells the next leader not to hand leadership back. */
  resignToStop(): Promise<void> {
    return this.#runtime.resignToStop();
  }

  /** Ends everything that runs, flushes and closes what it owns. Callers that wait get "server stopped". */
  stop(): Promise<void> {
    return this.#runtime.stop();
  }

  /** Call this before `start` if the database is a placeholder, to which nothing is applied. */
  startWithoutDatabase(cause: Error): void {
    this.#consensus.applier.halt();
    this.quarantine.startedWithoutDatabase(cause);
  }

  /**
   * Suspends applying until a repair, after an entry or a commit has met damage. Returns false for the only voter,
   * which cannot go on.
   */
  halt(error: DatabaseDamagedError): boolean {
    return this.#database.halt(error);
  }

  // State.

  /** Replaces the database. */
  get installer(): SnapshotInstaller {
    return this.#database.installer;
  }

  /** The live database; a received snapshot replaces it. */
  get backend(): BufferedBackend {
    return this.#database.backend;
  }

  /** The committed rows below the backend. */
  get database(): Pick<Live["database"], "scan" | "scrub" | "digest" | "diskFreeBytes" | "isInPlace"> {
    return this.#database.database;
  }

  /** It is 0n while no leader is known. */
  get leader(): bigint {
    return this.#consensus.leadership.leader;
  }

  get isLeader(): boolean {
    return this.#consensus.leadership.isLeader;
  }

  /** Whether no leader is known only because the next one is being elected right now. */
  get isChangingLeader(): boolean {
    return this.#consensus.leadership.isChangingLeader;
  }

  /** Whether this member is a replica that has heard from no leader for several election timeouts. */
  get isIsolatedReplica(): boolean {
    return this.#consensus.isIsolated && this.isReplica;
  }

  get isLearner(): boolean {
    return this.membership.member(this.memberId)?.isLearner ?? false;
  }

  /** Whether this member is a learner that was started to serve clients. */
  get isReplica(): boolean {
    return this.learner.isReplica;
  }

  get committedIndex(): number {
    return this.#consensus.committedIndex;
  }

  get appliedIndex(): number {
    return this.#consensus.applier.index;
  }

  get term(): number {
    return this.#parts.raft.term;
  }

  get appliedTerm(): number {
    return this.#consensus.applier.term;
  }

  /** Returns how many milliseconds a request may take. */
  get requestTimeoutMs(): number {
    return this.#consensus.requestTimeoutMs;
  }

  get electionTimeoutMs(): number {
    return this.#consensus.electionTimeoutMs;
  }

  /** Returns the quota as the Status call reports it. */
  get quotaBytes(): number {
    const configured = this.settings.quotaBackendBytes;
    return configured > 0 ? configured : limits.defaultQuotaBytes;
  }

  /**
   * Returns the version that is stored in the database. It is empty until the cluster version is known, and when the
   * row is damaged.
   */
  get storageVersion(): string {
    return this.#database.storageVersion;
  }

  /** Fields of a ResponseHeader; revision 0 is left out. */
  headerFields(revision: number): ReturnType<MemberHeaders["fields"]> {
    return this.headers.fields(revision);
  }

  /** Reads of the whole database that are under way. */
  get openReads(): number {
    return this.#database.database.openReads;
  }

  /** See `WaitSample.waitMs`. */
  get oldestWaitMs(): number {
    return this.#consensus.waits.latest.waitMs;
  }

  /** See `Waits.recentWritesMs`. */
  get recentLogWritesMs(): readonly number[] | undefined {
    return this.#consensus.waits.recentWritesMs(this.clock.now());
  }

  /** Whether a write to the WAL is under way. */
  get isWritingLog(): boolean {
    return this.#parts.wal.isFlushing;
  }

  /** Proposals that wait for their result. */
  get proposalsPending(): number {
    return this.#consensus.proposalsPending;
  }

  /** Returns what consensus knows: terms, indexes, who leads. */
  raftStatus(): Status {
    return this.#consensus.status();
  }

  /** Where the durable log ends, and for how long there has been no leader. A recovery is planned by those. */
  get logView(): LogView | undefined {
    // A member in memory cannot be the source of a recovery, because it would open again without its data.
    if (this.settings.isInMemory) return undefined;
    const sinceMs = Math.max(this.#leaderChangedMs, this.metrics.strangers.startedMs);
    const leaderlessMs = this.leader === 0n ? this.clock.now() - sinceMs : 0;
    return { ...lastEntryOf(this.#parts.log), leaderlessTimeouts: Math.floor(leaderlessMs / this.electionTimeoutMs) };
  }

  /** Brings the metrics up to date that mirror a state. */
  refreshMetrics(): void {
    mirrorState(this, this.#parts.metrics);
  }

  /** Calls `listener` whenever the leader that this member knows changes. The returned function unsubscribes it. */
  onLeaderChange(listener: () => void): () => void {
    return this.#consensus.leadership.onLeaderChange(listener);
  }

  /** Calls `listener` when the first entry of a leader's term has been applied. The returned function unsubscribes it. */
  onTermBegan(listener: () => void): () => void {
    return this.#consensus.leadership.onTermBegan(listener);
  }

  // Operations.

  /** Proposes a request of the member's own; see `Consensus.propose`. */
  propose(field: InternalField, request: Uint8Array, done: ProposalDone): void {
    this.#runtime.propose(field, request, done);
  }

  /** Proposes a configuration change and waits until it is in force, or for good: returns a function that gives up. */
  proposeConfChange(
    change: Omit<ConfChange, "id">,
    done: (outcome: ConfChangeOutcome) => void,
    refusal?: ConfChangeCheck,
  ): () => void {
    return this.#consensus.proposeConfChange(change, done, refusal);
  }

  /** The id of a member that is added now. */
  newMemberId(peerUrls: readonly string[]): bigint {
    const unixSeconds = Math.floor(this.clock.wallTime() / 1000);
    return computeMemberId((bytes) => this.digest.sha1(bytes), { peerUrls, clusterToken: "", unixSeconds });
  }

  /** Whether a member has responded to this leader within an election timeout. */
  hasHeardFrom(id: bigint): boolean {
    return this.#consensus.leadership.hasHeardFrom(id);
  }

  /** Returns what this member knows of its connections to the others. */
  get connections(): Connections {
    const activeSince = (id: bigint): number | undefined => this.#parts.transport?.activeSince(id);
    return {
      self: this.memberId,
      isActive: (id) => activeSince(id) !== undefined,
      isHealthy: (id) => (activeSince(id) ?? Number.POSITIVE_INFINITY) < this.clock.now() - healthIntervalMs,
    };
  }

  /** Asks the leader to promote a learner. */
  forwardPromotion(promotion: Promotion, done: (result: Promoted) => void): void {
    const { transport } = this.#parts;
    if (transport === undefined) done({ refusal: "noLeader" });
    else transport.promote(promotion, done);
  }

  /** Hands leadership to another voter. `done` when it has it, or with the reason why not. */
  moveLeader(to: bigint, done: (refusal: Refusal | undefined) => void): void {
    this.#consensus.leadership.moveLeader(to, done);
  }

  /** Calls `done` once reading the local state is linearizable, or with the reason why it is not. */
  linearizableRead(done: ReadDone): void {
    this.#consensus.linearizableRead(done);
  }

  /** Waits until what is committed now is applied; false when that takes longer. */
  waitApplied(timeoutMs: number, done: (reached: boolean) => void): void {
    this.#consensus.waitApplied(timeoutMs, done);
  }

  /** Waits until the entry at `index` is applied; false when that takes longer. */
  waitForIndex(index: number, timeoutMs: number, done: (reached: boolean) => void): void {
    this.#consensus.waitForIndex(index, timeoutMs, done);
  }

  /**
   * Hashes the keys at a revision, in slices between other work; 0 means the current revision. `done` gets the hash or
   * the reason for a refusal. The returned function cancels the work.
   */
  hashKv(revision: number, done: (result: KeyValueHash | Reason) => void): () => void {
    const startedAt = this.clock.now();
    return this.requests.inSlices(this.mvcc.startHash(revision), (result) => {
      this.metrics.hashRevSeconds.observe((this.clock.now() - startedAt) / 1000);
      done(result ?? "requestTooManyRequests");
    });
  }

  /** Raises the CORRUPT alarm for a member; 0n means that the member is unknown. */
  raiseCorrupt(memberId: bigint, done: ProposalDone): void {
    this.#runtime.ownRequests.raiseCorrupt(memberId, done);
  }

  /** Writes a row of `meta` that is this member's own and no entry's. */
  putMeta(key: Uint8Array, value: Uint8Array): void {
    this.#database.putMeta(key, value);
  }

  /** Resolves when everything applied so far is durable in the database. */
  commitBackend(): Promise<void> {
    return this.#database.commit();
  }

  /** Handles a message from another member. */
  receive(message: Message): void {
    this.#runtime.receive(message);
  }

  /**
   * A snapshot message from another member with its database in `body`. Resolves when raft was told of it, whether it
   * wanted it or not; rejects as `ReceivedSnapshots.receive`. `standing`: what the sender says of its data.
   */
  receiveSnapshot(message: Message, body: AsyncIterable<Uint8Array>, standing?: Standing): Promise<void> {
    return this.#database.receiveSnapshot(message, body, standing);
  }

  /**
   * Gives the database's free pages back to the disk while it serves. Resolves when that is done, or with the reason
   * why it was not, and then everything is as before.
   */
  defragment(): Promise<Refusal | undefined> {
    return this.#database.defragment();
  }

  /** Keeps the raft log as it is until the returned function is called: a follower will need it after its snapshot. */
  holdLog(): () => void {
    return this.#consensus.holdLog();
  }

  /** Reports that a message to the member `id` was lost. Raft sends it one append at a time until it responds. */
  reportUnreachable(id: bigint): void {
    this.#consensus.reportUnreachable(id);
  }

  /** Another member can be reached now. */
  peerBecameActive(): void {
    this.#consensus.peerBecameActive();
  }

  /** The last stream with another member has closed. */
  peerDisconnected(id: bigint): void {
    this.#consensus.peerDisconnected(id);
  }

  /** A peer has refused this member as removed. Returns whether a call was waiting for that removal. */
  removalReported(by: bigint): boolean {
    return this.#consensus.removalReported(by);
  }

  /** Reports whether a snapshot has reached the member `id`. */
  reportSnapshot(id: bigint, outcome: "finish" | "failure", index?: number): void {
    this.#consensus.reportSnapshot(id, outcome, index);
  }
}
