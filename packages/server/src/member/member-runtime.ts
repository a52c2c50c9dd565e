/**
 * Builds the modules of a member, connects them with each other, and starts and stops them in order. `wiring.ts` builds
 * those that need only consensus. The rest of the server reaches the modules through `Member`.
 */

import type { InternalField } from "@etcd-ts/api";
import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import { type Message, MessageType } from "@etcd-ts/raft";
import { WatchHub } from "@etcd-ts/store";
import type { Authentication } from "../auth/authentication.js";
import { Consensus } from "../consensus/consensus.js";
import { walBytesLimit } from "../consensus/log-keeper.js";
import { logReserveBytes } from "../consensus/log-space.js";
import type { ConsensusPorts } from "../consensus/ports.js";
import type { ProposalDone } from "../consensus/proposals.js";
import type { AutoCompactor } from "../maintenance/auto-compactor.js";
import { BackgroundWork } from "../maintenance/background-work.js";
import type { LeaseLoop } from "../maintenance/lease-loop.js";
import { memoryPlan } from "../maintenance/memory-plan.js";
import { MemoryQuota } from "../maintenance/memory-quota.js";
import { LastHour } from "../metrics/last-hour.js";
import { ReadTimes } from "../metrics/read-times.js";
import { WatchSendTimes } from "../metrics/watch-send-times.js";
import type { SlowRequests } from "../observability/telemetry/slow-requests.js";
import { Quarantine } from "../quarantine/quarantine.js";
import { boundProposalType } from "../retries/peer-messages.js";
import { writes } from "../scheduler/limits.js";
import { Scheduler } from "../scheduler/scheduler.js";
import { WriteQueue } from "../scheduler/write-queue.js";
import { AppliedEntries } from "./applied-entries.js";
import { CatchingUp } from "./catching-up.js";
import { ExpiryClock } from "./expiry-clock.js";
import { FlushQueue } from "./flush-queue.js";
import { LearnerMonitor } from "./learner-monitor.js";
import type { Leases } from "./leases.js";
import { MemberDatabase } from "./member-database.js";
import type { MemberParts } from "./member-parts.js";
import { logMembership } from "./membership-log.js";
import { OwnRequests, type Propose } from "./own-requests.js";
import type { PreferredLeader } from "./preferred-leader.js";
import { ProgressTimer } from "./progress-timer.js";
import { Requests } from "./requests.js";
import {
  makeAuthentication,
  makeAutoCompactor,
  makeLeaseLoop,
  makeLeases,
  makePreferredLeader,
  makeSlowRequests,
} from "./wiring.js";
import { WriteSpace } from "./write-space.js";

export interface RuntimeListener {
  refreshMetrics(): void;
  leaseExpired(id: bigint, revision: number): void;
  membershipChanged(): void;
}

export class MemberRuntime {
  readonly consensus: Consensus;
  readonly database: MemberDatabase;
  readonly ownRequests: OwnRequests;
  readonly background: BackgroundWork;
  readonly scheduler: Scheduler;
  readonly lastHour: LastHour;
  readonly quarantine: Quarantine;
  readonly watchHub: WatchHub;
  readonly watchSends: WatchSendTimes;
  readonly flushQueue: FlushQueue;
  readonly slow: SlowRequests;
  readonly authentication: Authentication;
  readonly requests: Requests;
  readonly leases: Leases;
  readonly learner: LearnerMonitor;
  readonly preferredLeader: PreferredLeader;
  readonly #parts: MemberParts;
  readonly #listener: RuntimeListener;
  readonly #entries: AppliedEntries;
  readonly #progress: ProgressTimer;
  readonly #writes: WriteQueue;
  readonly #space: WriteSpace;
  readonly #leaseLoop: LeaseLoop;
  readonly #expiryClock: ExpiryClock;
  readonly #autoCompactor: AutoCompactor | undefined;
  readonly #memoryQuota: MemoryQuota | undefined;
  readonly #catchingUp = new CatchingUp();
  /** The time that it took to apply the last entry. */
  #applyMs = 0;
  #appliedBytes = 0;
  #stopped = false;

  constructor(parts: MemberParts, listener: RuntimeListener) {
    this.#parts = parts;
    this.#listener = listener;
    const { queueBytes } = memoryPlan(parts.memoryLimits?.totalBytes);
    this.scheduler = new Scheduler(parts.clock, parts.metrics.queues, queueBytes);
    const { heartbeatMs, electionTicks } = parts.settings;
    this.scheduler.budget.configure({ heartbeatMs, electionTimeoutMs: heartbeatMs * electionTicks });
    const mustWait = (): boolean =>
      this.consensus.committedIndex - this.consensus.applier.index > writes.applyLagMax || this.#space.mustWait();
    this.#writes = new WriteQueue(parts.clock, mustWait, parts.metrics.queues, queueBytes);
    this.#space = this.#makeWriteSpace();
    this.lastHour = new LastHour({
      metrics: parts.metrics,
      refresh: () => this.#listener.refreshMetrics(),
      tickMs: parts.settings.heartbeatMs,
    });
    this.quarantine = this.#makeQuarantine();
    const onWork = (): void => this.background.syncWatchers();
    this.watchHub = new WatchHub(parts.mvcc, { heldBytesMax: queueBytes, ...parts.watch, onWork });
    this.watchHub.follow(parts.mvcc);
    this.#progress = this.#makeProgressTimer();
    this.watchSends = new WatchSendTimes(parts.metrics);
    this.flushQueue = new FlushQueue(parts.clock, (ms) => this.watchSends.took(ms));
    this.background = this.#makeBackgroundWork();
    this.slow = makeSlowRequests(parts, (index) => this.consensus.stagesOf(index));
    this.consensus = new Consensus(parts, this.#consensusPorts());
    this.database = new MemberDatabase(parts, {
      consensus: this.consensus,
      quarantine: this.quarantine,
      replaced: () => this.#stateReplaced(),
      finishDelayedCompactions: () => this.background.finishDelayedCompactions(),
    });
    const propose: Propose = (field, request, done) => this.propose(field, request, done);
    this.ownRequests = new OwnRequests(parts.memberId, propose);
    this.#entries = new AppliedEntries(parts, {
      consensus: this.consensus,
      database: this.database,
      quarantine: this.quarantine,
      background: this.background,
      writes: this.#writes,
      ownRequests: this.ownRequests,
    });
    this.#expiryClock = new ExpiryClock(parts.clock, parts.settings.heartbeatMs);
    const wiring = {
      parts,
      scheduler: this.scheduler,
      consensus: this.consensus,
      ownRequests: this.ownRequests,
      expiryClock: this.#expiryClock,
    };
    this.authentication = makeAuthentication(wiring, propose);
    this.#memoryQuota = parts.memoryLimits && new MemoryQuota(parts, parts.memoryLimits);
    parts.quota.isEnforced = () => parts.membership.member(parts.memberId)?.isLearner === false;
    this.learner = this.#makeLearnerMonitor();
    this.requests = this.#makeRequests();
    this.leases = makeLeases(wiring);
    this.preferredLeader = makePreferredLeader(wiring, this.quarantine);
    this.#leaseLoop = makeLeaseLoop(wiring, (id, revision) => this.#listener.leaseExpired(id, revision));
    this.#autoCompactor = makeAutoCompactor(wiring);
  }

  start(): void {
    this.#memoryQuota?.update();
    this.consensus.start();
    this.quarantine.update();
    this.#leaseLoop.start();
    this.#autoCompactor?.start();
  }

  resignToStop(): Promise<void> {
    this.preferredLeader.stopping();
    return this.consensus.leadership.resign();
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    await this.resignToStop();
    this.#stopped = true;
    this.quarantine.stop();
    this.#leaseLoop.stop();
    this.#autoCompactor?.stop();
    this.consensus.stop();
    this.#writes.stop();
    this.#progress.cancel();
    this.background.stop();
    this.#parts.transport?.stop();
    this.#parts.mvcc.close();
    await this.database.stop();
    await this.#parts.wal.close();
    await this.database.backend.close();
  }

  /** Proposes a request in the member's own name. */
  propose(field: InternalField, request: Uint8Array, done: ProposalDone): void {
    this.consensus.propose(field, request, this.authentication.member, done);
  }

  /** Handles a message from another member. */
  receive(message: Message): void {
    if (message.type === MessageType.prop || message.type === boundProposalType) this.#space.receive(message);
    else this.consensus.receive(message);
  }

  #consensusPorts(): ConsensusPorts {
    const { transport, failed } = this.#parts;
    return {
      backend: () => this.database.backend,
      commitBackend: () => this.database.commitDespiteDamage(),
      send: (messages) => transport?.send(messages),
      activeSince: (id) => transport?.activeSince(id),
      connectedSince: (id) => transport?.connectedSince(id),
      probe: (id, done) => transport?.probe(id, done),
      successor: (ids) => this.preferredLeader.successor(ids),
      renewingSinceMs: () => transport?.leases?.unanswered?.batchesSinceMs,
      supportsRetries: (id) => transport?.supportsRetries(id),
      maySendSnapshot: () => this.quarantine.may("sendCopy"),
      revision: () => this.#parts.mvcc.currentRevision(),
      membershipChanged: (effect) => {
        logMembership(this.#parts, effect);
        transport?.membershipChanged(effect);
        this.#listener.membershipChanged();
      },
      entryApplied: (entry, outcome, ms) => {
        this.#applyMs = ms;
        this.#appliedBytes = entry.data?.length ?? 0;
        this.slow.applied(entry, outcome, ms);
      },
      applied: (id, outcome) => {
        this.#entries.applied(id, outcome, this.#appliedBytes);
        this.#space.applied();
      },
      termBegan: () => this.#termBegan(),
      install: (snapshot, installed) => this.database.installer.install(snapshot, installed),
      afterIteration: () => this.flushQueue.runNow(),
      flushResponses: () => this.#parts.flushResponses(),
      ticked: (now) => {
        this.#expiryClock.ticked(now);
        this.#space.tick();
        this.#writes.tick(now, this.consensus.requestTimeoutMs, this.consensus.leaderlessAtMs);
        this.#progress.tick(now);
        this.lastHour.ticked(now);
        this.preferredLeader.ticked(now);
        this.database.updateCheckpoint();
        this.#memoryQuota?.update();
        this.learner.tick(now);
        this.#noteTime(now);
      },
      eventsTotal: () => this.watchHub.eventsTotal,
      watcherCount: () => this.watchHub.watcherCount,
      msSinceSerializableRead: () => this.requests.msSinceSerializableRead,
      isDiskBusy: () => this.database.isWritingLargeFile,
      isDatabaseRead: () => this.database.database.openReads > 0,
      failed,
    };
  }

  #noteTime(nowMs: number): void {
    const { leadership, committedIndex, applier } = this.consensus;
    const facts = { hasLeader: leadership.leader !== 0n, isLeader: leadership.isLeader };
    const isLate = this.#catchingUp.sample({ ...facts, committedIndex, appliedIndex: applier.index }, nowMs);
    this.database.journal.noteTime(this.#parts.clock.wallTime(), { isLate });
  }

  #makeWriteSpace(): WriteSpace {
    const { alarms, clock, machine, membership, quota, raft, settings } = this.#parts;
    return new WriteSpace({
      clock,
      queue: this.#writes,
      log: raft,
      walBytesMax: walBytesLimit(settings),
      backend: () => this.database.backend,
      exceedsQuota: (bytes) =>
        !quota.fits(this.database.backend, bytes) && quota.isEnforced() && !alarms.has(AlarmType.NOSPACE),
      appliedIndex: () => machine.applied.index,
      isLeader: () => raft.lead === raft.id,
      memberCount: () => membership.members().length,
      step: (message) => this.consensus.receive(message),
    });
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
      appliedAtMs: () => this.consensus.applier.appliedAtMs,
      auth,
      quota,
      clock,
      lessor,
      backend: () => this.database.backend,
      propose: (field, request, sender, done, arrivedMs, writer) => {
        this.consensus.propose(field, request, sender, done, arrivedMs, writer);
      },
      linearizableRead: (done) => this.consensus.linearizableRead(done),
      raiseNoSpace: (done) => this.ownRequests.raiseNoSpace(done),
      quarantine: this.quarantine,
    });
  }

  #makeQuarantine(): Quarantine {
    const { memberId, clock, logger, data, alarms, membership } = this.#parts;
    return new Quarantine({
      ...{ memberId, clock, logger, data, alarms, membership },
      isLeader: () => this.consensus.leadership.isLeader,
      progress: () => this.consensus.status().progress,
      isConnected: (id) => this.#parts.transport?.activeSince(id) !== undefined,
      successor: (ids) => this.preferredLeader.successor(ids),
      moveLeader: (to, done) => this.consensus.leadership.moveLeader(to, done),
      raiseCorrupt: (done) => this.ownRequests.raiseCorrupt(memberId, done),
      avoidLeadership: (avoids) => this.#parts.raft.avoidLeadership(avoids),
      stepDown: () => this.#parts.raft.stepDown(),
    });
  }

  #makeBackgroundWork(): BackgroundWork {
    const parts = this.#parts;
    return new BackgroundWork({
      ...parts,
      ...parts.settings,
      watchHub: this.watchHub,
      quarantine: this.quarantine,
      deletionsAllowed: () => this.database.backend.deletionsAllowed(),
      mustKeepUp: () => this.database.backend.mustCompactionKeepUp,
      resetCompactionLag: () => this.database.backend.resetCompactionLag(),
      dataBytes: () => this.database.backend.dataBytes(),
      hasRoomFor: (bytes) =>
        parts.quota.fits(this.database.backend, bytes) &&
        this.#memoryQuota?.isNearlyExceeded !== true &&
        (this.database.database.diskFreeBytes() ?? Number.POSITIVE_INFINITY) > bytes,
      diskFreeBytes: () => this.database.database.diskFreeBytes(),
    });
  }

  #makeLearnerMonitor(): LearnerMonitor {
    const { clock, logger, memberId, membership, quota, settings, wal } = this.#parts;
    return new LearnerMonitor({
      ...{ clock, logger },
      hasFlag: settings.replica,
      // The WAL may fill a small disk up to its own reserve again and again, and that is no shortage.
      diskReserveBytes: logReserveBytes(walBytesLimit(settings)) / 2,
      isLearner: () => membership.member(memberId)?.isLearner,
      isCutOff: () => this.consensus.isCutOff,
      isOverQuota: () => !quota.fits(this.database.backend, 0),
      isOutOfMemory: () => quota.isOutOfMemory,
      isNearlyOutOfMemory: () => this.#memoryQuota?.isNearlyExceeded === true,
      diskFreeBytes: () =>
        Math.min(...[wal.freeBytes(), this.database.database.diskFreeBytes()].filter((bytes) => bytes !== undefined)),
      linearizableRead: (done) => this.consensus.linearizableRead(done),
    });
  }

  #makeProgressTimer(): ProgressTimer {
    return new ProgressTimer({
      clock: this.#parts.clock,
      hub: this.watchHub,
      heartbeatMs: this.#parts.settings.heartbeatMs,
      took: (ms) => this.#parts.metrics.watchProgressSeconds.observe(ms / 1000),
    });
  }

  #termBegan(): void {
    if (!this.consensus.leadership.isLeader) return;
    this.#parts.lessor.promote(this.#parts.clock.now(), this.consensus.leadership.leaseExtensionMs);
    this.background.refreshLeases();
  }

  #stateReplaced(): void {
    this.watchHub.restored();
    this.background.syncWatchers();
    this.#parts.transport?.membershipReplaced(this.#parts.membership.members());
    this.#listener.membershipChanged();
    if (this.#parts.mvcc.compactionPending) this.background.compact();
  }
}
