/**
 * A running member, as its services and its peers use it. It owns consensus, the background work and the live
 * database (`member-database.ts`). `wiring.ts` builds the modules that need none of its changing state.
 *
 * Source: etcd server/etcdserver/server.go, v3_server.go.
 */

import { type InternalField, limits, type Reason } from "@etcd-ts/api";
import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { AutoMembershipView } from "@etcd-ts/api/internal";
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
  type Outcome,
  type SlicedRead,
  WatchHub,
} from "@etcd-ts/store";
import type { Authentication } from "../auth/authentication.js";
import type { ConfChangeOutcome } from "../consensus/applier.js";
import { Consensus } from "../consensus/consensus.js";
import type { ConsensusPorts } from "../consensus/ports.js";
import type { ProposalDone } from "../consensus/proposals.js";
import type { ReadDone } from "../consensus/read-index.js";
import type { RequestIds } from "../consensus/request-ids.js";
import type { Clock, Digest, Logger, Random } from "../env.js";
import type { AutoCompactor } from "../maintenance/auto-compactor.js";
import { BackgroundWork } from "../maintenance/background-work.js";
import type { LeaseLoop } from "../maintenance/lease-loop.js";
import { memoryPlan } from "../maintenance/memory-plan.js";
import { MemoryQuota } from "../maintenance/memory-quota.js";
import { LastHour } from "../metrics/last-hour.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { ReadTimes } from "../metrics/read-times.js";
import { WatchSendTimes } from "../metrics/watch-send-times.js";
import type { SlowRequests } from "../observability/telemetry/slow-requests.js";
import type { Standing } from "../quarantine/data-state.js";
import { Quarantine } from "../quarantine/quarantine.js";
import type { Refusal } from "../refusal.js";
import type { Retries } from "../retries/retries.js";
import { TurnShare } from "../scheduler/iteration-budget.js";
import { sliceUnits, writes } from "../scheduler/limits.js";
import { Scheduler } from "../scheduler/scheduler.js";
import { runSlices } from "../scheduler/slices.js";
import { WriteQueue } from "../scheduler/write-queue.js";
import type { BufferedBackend } from "../storage/backend/buffered-backend.js";
import type { DatabaseDamagedError } from "../storage/checksums/damage.js";
import type { ImageMaker } from "../storage/snapshot/image-maker.js";
import type { StateJournal } from "../storage/state-journal.js";
import { CatchUpExcess } from "./catch-up-excess.js";
import { ExpiryClock } from "./expiry-clock.js";
import { FlushQueue } from "./flush-queue.js";
import type { Leases } from "./leases.js";
import { MemberDatabase } from "./member-database.js";
import { MemberHeaders } from "./member-headers.js";
import type { Live, MemberParts, MemberSettings, Promoted, Promotion } from "./member-parts.js";
import { logMembership } from "./membership-log.js";
import { mirrorState } from "./mirror-state.js";
import { OwnRequests } from "./own-requests.js";
import { ProgressTimer } from "./progress-timer.js";
import { Requests } from "./requests.js";
import type { SnapshotInstaller } from "./snapshot-installer.js";
import { makeAuthentication, makeAutoCompactor, makeLeaseLoop, makeLeases, makeSlowRequests } from "./wiring.js";

/** Source: etcd server.go HealthInterval. */
const healthIntervalMs = 5000;

/** A running member: its state, and the requests that it serves. @hidden */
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
  /** What calls may ask. */
  readonly requests: Requests;
  /** @internal */
  readonly retries: Retries;
  /** Called on the leader with the revision after the revoke. */
  onLeaseExpired: ((id: bigint, revision: number) => void) | undefined;
  onTxnRan: ((call: ServerCall, succeeded: boolean) => void) | undefined;
  /** @internal Called after an entry or a snapshot has changed the members. */
  onMembershipChanged: (() => void) | undefined;
  /** Set when the member runs with `--join`. */
  autoMembership?: () => AutoMembershipView;
  readonly scheduler: Scheduler;
  /** @deprecated Use `scheduler`. */
  readonly share: TurnShare;
  readonly #progress: ProgressTimer;
  readonly #writes: WriteQueue;
  /** How long the entry applied last took. */
  #applyMs = 0;
  #appliedBytes = 0;
  readonly #parts: MemberParts;
  readonly #database: MemberDatabase;
  readonly #consensus: Consensus;
  readonly slow: SlowRequests;
  readonly #ownRequests: OwnRequests;
  readonly #background: BackgroundWork;
  readonly #leaseLoop: LeaseLoop;
  readonly #excess: CatchUpExcess;
  readonly #expiryClock: ExpiryClock;
  readonly #autoCompactor: AutoCompactor | undefined;
  readonly #memoryQuota: MemoryQuota | undefined;
  #stopped = false;

  constructor(parts: MemberParts) {
    this.#parts = parts;
    this.clusterId = parts.clusterId;
    this.memberId = parts.memberId;
    this.clock = parts.clock;
    const { queueBytes } = memoryPlan(parts.memoryLimits?.totalBytes);
    this.scheduler = new Scheduler(parts.clock, parts.metrics.queues, queueBytes);
    this.share = new TurnShare(this.scheduler);
    const isApplyBehind = (): boolean => this.committedIndex - this.appliedIndex > writes.applyLagMax;
    this.#writes = new WriteQueue(parts.clock, isApplyBehind, parts.metrics.queues, queueBytes);
    this.random = parts.random;
    this.logger = parts.logger;
    this.digest = parts.digest;
    this.settings = parts.settings;
    this.metrics = parts.metrics;
    this.lastHour = new LastHour({
      metrics: parts.metrics,
      refresh: () => this.refreshMetrics(),
      tickMs: parts.settings.heartbeatMs,
    });
    this.mvcc = parts.mvcc;
    this.lessor = parts.lessor;
    this.alarms = parts.alarms;
    this.auth = parts.auth;
    this.membership = parts.membership;
    this.quarantine = this.#makeQuarantine();
    this.watchHub = new WatchHub(parts.mvcc, { ...parts.watch, onWork: () => this.syncWatchersSoon() });
    this.watchHub.follow(parts.mvcc);
    this.#progress = this.#makeProgressTimer();
    this.watchSends = new WatchSendTimes(parts.metrics);
    this.flushQueue = new FlushQueue(parts.clock, (ms) => this.watchSends.took(ms));
    this.headers = new MemberHeaders(parts, () => this.appliedTerm);
    this.#background = new BackgroundWork({
      ...parts,
      ...parts.settings,
      watchHub: this.watchHub,
      quarantine: this.quarantine,
      throttleDeletions: () => this.backend.throttleDeletions(),
    });
    this.slow = makeSlowRequests(parts, (index) => this.#consensus.stagesOf(index));
    this.#consensus = new Consensus(parts, this.#consensusPorts());
    this.ids = this.#consensus.ids;
    this.retries = this.#consensus.retries;
    this.#database = new MemberDatabase(parts, {
      consensus: this.#consensus,
      quarantine: this.quarantine,
      replaced: () => this.#stateReplaced(),
    });
    this.images = this.#database.images;
    this.journal = this.#database.journal;
    const propose: Member["propose"] = (field, request, done) => this.propose(field, request, done);
    this.#ownRequests = new OwnRequests(parts.memberId, propose);
    this.#excess = new CatchUpExcess({ clock: parts.clock, durableIndex: () => this.backend.durableIndex });
    this.#expiryClock = new ExpiryClock(parts.clock, parts.settings.heartbeatMs);
    const wiring = {
      parts,
      scheduler: this.scheduler,
      consensus: this.#consensus,
      ownRequests: this.#ownRequests,
      expiryClock: this.#expiryClock,
    };
    this.authentication = makeAuthentication(wiring, propose);
    this.#memoryQuota = parts.memoryLimits && new MemoryQuota(parts, parts.memoryLimits);
    this.requests = this.#makeRequests();
    this.leases = makeLeases(wiring);
    this.#leaseLoop = makeLeaseLoop(wiring, (id, revision) => this.onLeaseExpired?.(id, revision));
    this.#autoCompactor = makeAutoCompactor(wiring);
  }

  // What earlier releases offered.

  /** @deprecated Use `headers.parts`. */
  get headerParts(): MemberHeaders["parts"] {
    return this.headers.parts;
  }

  /** @deprecated Use `quotaBytes`. */
  get quota(): MemberParts["quota"] {
    return this.#parts.quota;
  }

  /** @deprecated It has no effect: a member flushes the responses of every `GrpcServer` in its process. */
  setAnswerFlush(_flush: () => void): void {}

  /** @deprecated Use `auth.refuseRange`. This judges every call as that of a client without credentials. */
  authorizeRange(_call: unknown, _key: Uint8Array, _rangeEnd: Uint8Array): Reason | undefined {
    return this.auth.refuseStranger({ username: "", authRevision: 0 });
  }

  /** @deprecated Use `requests.inSlices`. */
  runSliced<Result>(read: SlicedRead<Result>, done: (result: Result) => void): () => void {
    const giveUp = runSlices(this.clock, () => read.step(sliceUnits), done);
    return () => {
      giveUp();
      read.cancel();
    };
  }

  /** @deprecated The member raises the alarm itself when its quota is exceeded. */
  raiseNoSpace(done: () => void): void {
    this.#ownRequests.raiseNoSpace(done);
  }

  // Lifecycle.

  /** Votes, applies and serves from now on. */
  start(): void {
    this.#memoryQuota?.update();
    this.#consensus.start();
    this.quarantine.update();
    this.#leaseLoop.start();
    this.#autoCompactor?.start();
  }

  /** Hands leadership to another member, if this one leads. It goes on serving as a follower. */
  resign(): Promise<void> {
    return this.#consensus.leadership.resign();
  }

  /** Ends everything that runs, flushes and closes what it owns. Callers that wait get "server stopped". */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    await this.resign();
    this.#stopped = true;
    this.quarantine.stop();
    this.#leaseLoop.stop();
    this.#autoCompactor?.stop();
    this.#consensus.stop();
    this.#writes.stop();
    this.#progress.cancel();
    this.#background.stop();
    this.#parts.transport?.stop();
    this.mvcc.close();
    await this.#database.stop();
    await this.#parts.wal.close();
    await this.backend.close();
  }

  /** Before `start`: the database is a placeholder, to which nothing is applied. */
  startWithoutDatabase(cause: Error): void {
    this.#consensus.applier.halt();
    this.quarantine.startedWithoutDatabase(cause);
  }

  /** An entry or a commit has met damage: apply waits for a repair. False for the only voter, which cannot go on. */
  halt(error: DatabaseDamagedError): boolean {
    return this.#database.halt(error);
  }

  // What this member knows.

  /** Replaces the database. */
  get installer(): SnapshotInstaller {
    return this.#database.installer;
  }

  /** The live database; a received snapshot replaces it. */
  get backend(): BufferedBackend {
    return this.#database.backend;
  }

  /** The committed rows below the backend. */
  get database(): Pick<Live["database"], "scan" | "scrub" | "digest" | "format" | "diskFreeBytes" | "isInPlace"> {
    return this.#database.database;
  }

  /** 0n while none is known. */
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

  get isLearner(): boolean {
    return this.membership.member(this.memberId)?.isLearner ?? false;
  }

  get committedIndex(): number {
    return this.#consensus.committedIndex;
  }

  get appliedIndex(): number {
    return this.#consensus.applier.index;
  }

  get appliedTerm(): number {
    return this.#consensus.applier.term;
  }

  /** Milliseconds a request may take. */
  get requestTimeoutMs(): number {
    return this.#consensus.requestTimeoutMs;
  }

  get electionTimeoutMs(): number {
    return this.#consensus.electionTimeoutMs;
  }

  /** As status reports it. */
  get quotaBytes(): number {
    const configured = this.settings.quotaBackendBytes;
    return configured > 0 ? configured : limits.defaultQuotaBytes;
  }

  /** As stored in the database; empty until the cluster version is known, and when the row is damaged. */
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

  /** Proposals that wait for their result. */
  get proposalsPending(): number {
    return this.#consensus.proposalsPending;
  }

  /** What consensus knows: terms, indexes, who leads. */
  raftStatus(): Status {
    return this.#consensus.status();
  }

  /** Brings the metrics up to date that mirror a state. */
  refreshMetrics(): void {
    mirrorState(this, this.#parts.metrics);
  }

  /** Called whenever the leader that this member knows changes; returns a function that ends it. */
  onLeaderChange(listener: () => void): () => void {
    return this.#consensus.leadership.onLeaderChange(listener);
  }

  /** Called when the first entry of a leader's term has been applied; returns a function that ends it. */
  onTermBegan(listener: () => void): () => void {
    return this.#consensus.leadership.onTermBegan(listener);
  }

  // What it can be asked to do.

  /** Proposes a request of the member's own; see `Consensus.propose`. */
  propose(field: InternalField, request: Uint8Array, done: ProposalDone): void {
    this.#consensus.propose(field, request, this.authentication.member, done);
  }

  /** Proposes a configuration change and waits until it is in force, or for good: returns a function that gives up. */
  proposeConfChange(change: Omit<ConfChange, "id">, done: (outcome: ConfChangeOutcome) => void): () => void {
    return this.#consensus.proposeConfChange(change, done);
  }

  /** The id of a member that is added now. */
  newMemberId(peerUrls: readonly string[]): bigint {
    const unixSeconds = Math.floor(this.clock.wallTime() / 1000);
    return computeMemberId((bytes) => this.digest.sha1(bytes), { peerUrls, clusterToken: "", unixSeconds });
  }

  /** @internal Whether a member has responded to this leader within an election timeout. */
  hasHeardFrom(id: bigint): boolean {
    return this.#consensus.leadership.hasHeardFrom(id);
  }

  /** What this member knows of its connections to the others. */
  get connections(): Connections {
    const activeSince = (id: bigint): number | undefined => this.#parts.transport?.activeSince(id);
    return {
      self: this.memberId,
      isActive: (id) => activeSince(id) !== undefined,
      isHealthy: (id) => (activeSince(id) ?? Number.POSITIVE_INFINITY) < this.clock.now() - healthIntervalMs,
    };
  }

  /** Asks the leader to promote a learner. */
  forwardPromotion(promotion: Promotion, done: (result: Promoted) => void): void;
  /** @deprecated Give a `Promotion`. */
  forwardPromotion(id: bigint, done: (refusal: Refusal | undefined) => void): void;
  forwardPromotion(promotion: Promotion | bigint, respond: (result: never) => void): void {
    if (typeof promotion === "bigint") {
      const refused = respond as (refusal: Refusal | undefined) => void;
      const asked = { id: promotion, token: undefined };
      return this.forwardPromotion(asked, (result) => refused("refusal" in result ? result.refusal : undefined));
    }
    const done = respond as (result: Promoted) => void;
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
   * Hashes the keys at a revision, 0 = the current one, in slices between other work; or says why it cannot. Returns a
   * function that gives it up.
   */
  hashKv(revision: number, done: (result: KeyValueHash | Reason) => void): () => void {
    const startedAt = this.clock.now();
    return this.requests.inSlices(this.mvcc.startHash(revision), (result) => {
      this.metrics.hashRevSeconds.observe((this.clock.now() - startedAt) / 1000);
      done(result ?? "requestTooManyRequests");
    });
  }

  /** Raises the CORRUPT alarm for a member; 0n = nobody can tell for which. */
  raiseCorrupt(memberId: bigint, done: ProposalDone): void {
    this.#ownRequests.raiseCorrupt(memberId, done);
  }

  /** Watchers are behind: catches them up in steps between other work. */
  syncWatchersSoon(): void {
    this.#background.syncWatchers();
  }

  /** Writes a row of `meta` that is this member's own and no entry's. */
  putMeta(key: Uint8Array, value: Uint8Array): void {
    this.#database.putMeta(key, value);
  }

  /** Resolves when everything applied so far is durable in the database. */
  commitBackend(): Promise<void> {
    return this.#database.commit();
  }

  /** A message from another member. */
  receive(message: Message): void {
    this.#consensus.receive(message);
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

  /** A message to this member was lost. Raft sends it one append at a time until it responds. */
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

  /** Whether a snapshot has reached this member. */
  reportSnapshot(id: bigint, outcome: "finish" | "failure"): void {
    this.#consensus.reportSnapshot(id, outcome);
  }

  // Wiring.

  #consensusPorts(): ConsensusPorts {
    const { transport, failed } = this.#parts;
    return {
      backend: () => this.backend,
      commitBackend: () => this.#database.commitDespiteDamage(),
      send: (messages) => transport?.send(messages),
      activeSince: (id) => transport?.activeSince(id),
      connectedSince: (id) => transport?.connectedSince?.(id),
      probe: (id, done) => transport?.probe?.(id, done),
      supportsRetries: (id) => transport?.supportsRetries?.(id),
      maySendSnapshot: () => this.quarantine.may("sendCopy"),
      revision: () => this.mvcc.currentRevision(),
      membershipChanged: (effect) => {
        logMembership(this, effect);
        transport?.membershipChanged(effect);
        this.onMembershipChanged?.();
      },
      entryApplied: (entry, outcome, ms) => {
        this.#applyMs = ms;
        this.#appliedBytes = entry.data?.length ?? 0;
        this.slow.applied(entry, outcome, ms);
      },
      applied: (id, outcome) => this.#applied(id, outcome),
      termBegan: () => this.#termBegan(),
      install: (snapshot, installed) => this.installer.install(snapshot, installed),
      afterIteration: () => this.flushQueue.runNow(),
      flushResponses: () => this.#parts.flushResponses(),
      ticked: (now) => {
        this.#expiryClock.ticked(now);
        this.#writes.tick(now, this.requestTimeoutMs, this.#consensus.leaderlessAtMs);
        this.#progress.tick(now);
        this.lastHour.ticked(now);
        this.#database.updateCheckpoint();
        this.#memoryQuota?.update();
        this.journal.noteTime(this.clock.wallTime());
      },
      eventsTotal: () => this.watchHub.eventsTotal,
      watcherCount: () => this.watchHub.watcherCount,
      isDiskBusy: () => this.#database.isWritingLargeFile,
      failed,
    };
  }

  #makeRequests(): Requests {
    const { auth, quota, clock, lessor, metrics } = this.#parts;
    return new Requests({
      times: new ReadTimes(clock, metrics),
      slow: this.slow,
      scheduler: this.scheduler,
      metrics: metrics.queues,
      writes: this.#writes,
      queueBytesMax: memoryPlan(this.#parts.memoryLimits?.totalBytes).queueBytes,
      readMemory: this.#memoryQuota,
      applyMs: () => this.#applyMs,
      appliedAtMs: () => this.#consensus.applier.appliedAtMs,
      auth,
      quota,
      clock,
      lessor,
      backend: () => this.backend,
      propose: (field, request, sender, done, arrivedMs, writer) => {
        this.#consensus.propose(field, request, sender, done, arrivedMs, writer);
      },
      linearizableRead: (done) => this.#consensus.linearizableRead(done),
      raiseNoSpace: (done) => this.#ownRequests.raiseNoSpace(done),
      quarantine: this.quarantine,
    });
  }

  #makeQuarantine(): Quarantine {
    const { memberId, clock, logger, data, alarms, membership } = this.#parts;
    return new Quarantine({
      ...{ memberId, clock, logger, data, alarms, membership },
      isLeader: () => this.isLeader,
      progress: () => this.raftStatus().progress,
      isConnected: (id) => this.connections.isActive(id),
      moveLeader: (to, done) => this.moveLeader(to, done),
      raiseCorrupt: (done) => this.raiseCorrupt(memberId, done),
      avoidLeadership: (avoids) => this.#parts.raft.avoidLeadership(avoids),
    });
  }

  // Inside.

  #applied(id: bigint, outcome: Outcome): void {
    const proposer = this.ids.otherMemberOf(id);
    if (proposer !== undefined) {
      this.#writes.sawOtherMember(this.#consensus.applier.appliedAtMs, proposer, this.#appliedBytes);
    }
    if (outcome.kind === "alarm") this.quarantine.update();
    if (outcome.kind === "compaction") this.#database.updateCheckpoint();
    if (this.mvcc.compactionPending) {
      this.#excess.compacting(this.#parts.machine.applied.index);
      this.#background.compact();
    }
    const isOverQuota = outcome.kind === "refused" && outcome.reason === "noSpace";
    if (isOverQuota && this.#needsAlarm(id)) this.#settleAfterAlarm(id, outcome);
    else this.#consensus.settle(id, outcome);
  }

  #needsAlarm(id: bigint): boolean {
    // A damaged database is not compacted any more; that it fills up must not stop the writes of the others.
    if (this.quarantine.hasFailedChecksum || this.alarms.has(AlarmType.NOSPACE)) return false;
    return this.ids.suffixOf(id) !== undefined || this.#parts.quota.isOutOfMemory || !this.#excess.mayPass();
  }

  /** Apart from `#applied`, which would make the closure's context with each result. */
  #settleAfterAlarm(id: bigint, outcome: Outcome): void {
    // The write may be another member's, and then no refusal is logged here.
    if (!this.#ownRequests.isRaisingNoSpace) {
      this.#parts.logger.log("warn", "message exceeded backend quota; raising alarm");
    }
    this.#ownRequests.raiseNoSpace(() => this.#consensus.settle(id, outcome));
  }

  #makeProgressTimer(): ProgressTimer {
    return new ProgressTimer({
      clock: this.clock,
      hub: this.watchHub,
      heartbeatMs: this.#parts.settings.heartbeatMs,
      took: (ms) => this.metrics.watchProgressSeconds.observe(ms / 1000),
    });
  }

  #termBegan(): void {
    if (!this.isLeader) return;
    this.lessor.promote(this.clock.now(), this.#consensus.leadership.leaseExtensionMs);
    this.#background.refreshLeases();
  }

  #stateReplaced(): void {
    this.watchHub.restored();
    this.syncWatchersSoon();
    this.#parts.transport?.membershipReplaced(this.membership.members());
    this.onMembershipChanged?.();
    if (this.mvcc.compactionPending) this.#background.compact();
  }
}
