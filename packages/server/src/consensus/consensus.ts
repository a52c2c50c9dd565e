/**
 * This member's part in consensus: from a proposal to its applied entry, and from a read to its confirmation. It connects
 * the modules of this directory, and knows nothing of the member but `ConsensusPorts`.
 *
 * Source: etcd server/etcdserver/raft.go, server.go, v3_server.go.
 */

import type { InternalField } from "@etcd-ts/api";
import {
  type ConfChange,
  ConfChangeType,
  isLocalTarget,
  type Message,
  MessageType,
  none,
  type Status,
} from "@etcd-ts/raft";
import type { MembershipEffect, Outcome, Sender } from "@etcd-ts/store";
import { OperationTimes } from "../metrics/operation-times.js";
import type { Refusal } from "../refusal.js";
import { requestTimeoutMs } from "../request-timeout.js";
import { asProposal, boundProposalType, repeatType } from "../retries/peer-messages.js";
import { Retries } from "../retries/retries.js";
import { waitLimits } from "../scheduler/limits.js";
import { schedulerOf } from "../scheduler/scheduler.js";
import { AppliedWaits } from "./applied-waits.js";
import { Applier, type ConfChangeOutcome } from "./applier.js";
import { Campaigns } from "./campaigns.js";
import { type ConfChangeCheck, ConfChanges } from "./conf-changes.js";
import { confChangesBetween } from "./conf-difference.js";
import type { ForcedElection } from "./forced-election.js";
import { HeartbeatStamps, unstamped } from "./heartbeat-stamps.js";
import { LeaderRemoval } from "./leader-removal.js";
import { LeaderSilence } from "./leader-silence.js";
import { Leadership } from "./leadership.js";
import { LogRetention } from "./log-retention.js";
import { OwnRemoval } from "./own-removal.js";
import { PendingRevocations } from "./pending-revocations.js";
import type { ConsensusParts, ConsensusPorts } from "./ports.js";
import { type ProposalDone, Proposals, type Writer } from "./proposals.js";
import { isQuiet } from "./quiet.js";
import { RaftLoop } from "./raft-loop.js";
import { type ReadDone, ReadIndexLoop } from "./read-index.js";
import { RequestIds } from "./request-ids.js";
import { Ticker } from "./ticker.js";
import { type Stages, Timeline } from "./timeline.js";
import { Waits } from "./waits.js";
import { isAlone } from "./write-place.js";

/** Delivering this many watch events costs about as much as one read. */
const eventsPerRead = 20;
/** Source: etcd readIndexRetryTime. */
const readRetryMs = 500;
/** Encoded bytes of proposals in one message to raft. Source: etcd maxSizePerMsg. */
const proposalBatchBytesMax = 1024 * 1024;

export class Consensus {
  readonly ids: RequestIds;
  readonly applier: Applier;
  readonly leadership: Leadership;
  readonly revocations: PendingRevocations;
  readonly retries: Retries;
  readonly waits: Waits;
  readonly #parts: ConsensusParts;
  readonly #ports: ConsensusPorts;
  readonly #loop: RaftLoop;
  readonly #reads: ReadIndexLoop;
  readonly #appliedWaits = new AppliedWaits();
  readonly #proposals: Proposals;
  readonly #confChanges: ConfChanges;
  readonly #retention: LogRetention;
  readonly #ticker: Ticker;
  readonly #campaigns: Campaigns;
  readonly #silence: LeaderSilence;
  readonly #removal: LeaderRemoval;
  readonly #ownRemoval: OwnRemoval;
  readonly #times: OperationTimes;
  readonly #timeline = new Timeline();
  readonly #stamps: HeartbeatStamps;
  /** The last term in which this member has taken up the duties of its leader. */
  #ledTerm = 0;
  #committedIndex: number;
  #eventsBefore = 0;
  #leaderlessAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ConsensusParts, ports: ConsensusPorts) {
    this.#parts = parts;
    this.#ports = ports;
    this.ids = new RequestIds(parts.memberId, parts.clock.wallTime(), parts.random);
    this.#times = new OperationTimes(parts.metrics);
    this.#committedIndex = parts.log.firstIndex() - 1;
    this.#stamps = new HeartbeatStamps(parts.clock);
    this.#loop = this.#makeLoop();
    this.applier = this.#makeApplier();
    this.#reads = this.#makeReads();
    this.leadership = this.#makeLeadership();
    this.#proposals = this.#makeProposals();
    this.#confChanges = this.#makeConfChanges();
    this.retries = this.#makeRetries();
    this.waits = this.#makeWaits();
    this.revocations = new PendingRevocations(parts.raft, this.applier);
    this.#retention = new LogRetention(parts, ports, this.#loop);
    this.#campaigns = new Campaigns(parts, ports, {
      loop: this.#loop,
      applier: this.applier,
      leadership: this.leadership,
    });
    this.#silence = new LeaderSilence({
      electionTicks: parts.settings.electionTicks,
      isVoter: () => this.applier.confState.voters.includes(parts.memberId),
      leader: () => parts.raft.lead,
      forgetLeader: () => this.#loop.forgetLeader(),
    });
    this.#removal = new LeaderRemoval({
      raft: parts.raft,
      isRemoved: (id) => parts.membership.isRemoved(id),
      appliedIndex: () => this.applier.index,
    });
    this.#ownRemoval = new OwnRemoval({
      memberId: parts.memberId,
      voters: () => this.applier.confState.voters,
      isLeader: () => this.#loop.isLeader,
    });
    this.#ticker = new Ticker(parts.clock, parts.settings.heartbeatMs, (idleMs) => this.#tick(idleMs));
  }

  start(): void {
    this.#lookForPeers();
    this.#retention.keeper.start();
    this.#ticker.start();
    this.#campaigns.start();
    this.#loop.poke();
  }

  /** All pending requests fail with "server stopped". */
  stop(): void {
    this.#ticker.stop();
    this.#campaigns.failover.stop();
    this.#retention.stop();
    this.#loop.stop();
    this.applier.stop();
    this.#reads.stop();
    this.#appliedWaits.stop();
    this.#proposals.stop();
    this.#confChanges.stop();
    this.#ownRemoval.stop();
  }

  // State.

  get committedIndex(): number {
    return this.#committedIndex;
  }

  get electionTimeoutMs(): number {
    const { electionTicks, heartbeatMs } = this.#parts.settings;
    return electionTicks * heartbeatMs;
  }

  /** Milliseconds a request may take. Source: etcd config.go ReqTimeout. */
  get requestTimeoutMs(): number {
    return requestTimeoutMs({ electionMs: this.electionTimeoutMs });
  }

  /** The time of the last tick at which no leader was known, or its first entry was not applied. */
  get leaderlessAtMs(): number {
    return this.#leaderlessAtMs;
  }

  /** Whether this member has no vote, and has heard from no leader for an election timeout. */
  get isCutOff(): boolean {
    return this.#silence.isCutOff;
  }

  /** See `LeaderSilence.isIsolated`. */
  get isIsolated(): boolean {
    return this.#silence.isIsolated;
  }

  /** Proposals that wait for their result. */
  get proposalsPending(): number {
    return this.#proposals.count;
  }

  get forcedElection(): ForcedElection {
    return this.#campaigns.forced;
  }

  /** Whether this member sends a snapshot or reads its whole database, which may slow it for a while. */
  get isCopyingDatabase(): boolean {
    const sendsSnapshot = this.status().progress.some(({ state }) => state === "snapshot");
    return sendsSnapshot || this.#ports.isDatabaseRead();
  }

  /** When a recent entry was written and committed on this member. */
  stagesOf(index: number): Stages {
    return this.#timeline.stagesOf(index);
  }

  status(): Status {
    return this.#parts.raft.status();
  }

  // Writing and reading.

  /**
   * Proposes a request. `request` is its encoded message, copied before the call returns; `done` is called once, after
   * this member has applied it or when it will not. `startedAt`: when the request came, monotonic milliseconds; now if
   * it is left out. `writer`: the client's call, unless the request is the member's own.
   */
  propose(
    field: InternalField,
    request: Uint8Array,
    sender: Sender,
    done: ProposalDone,
    startedAt?: number,
    writer?: Writer,
  ): void {
    this.#proposals.propose(field, request, sender, done, startedAt, writer);
  }

  /**
   * Proposes a configuration change and waits, without a timeout, until it takes effect. Returns a function that
   * cancels the wait.
   */
  proposeConfChange(
    change: Omit<ConfChange, "id">,
    done: (outcome: ConfChangeOutcome) => void,
    refusal?: ConfChangeCheck,
  ): () => void {
    const propose = (applied: typeof done): (() => void) => this.#confChanges.propose({ change, refusal }, applied);
    const isOwnRemoval = change.type === ConfChangeType.removeNode && change.nodeId === this.#parts.memberId;
    return isOwnRemoval ? this.#ownRemoval.wait(propose, done) : propose(done);
  }

  /** Delivers the result of an entry, if it was proposed on this member. */
  settle(id: bigint, outcome: Outcome): void {
    this.#proposals.settle(id, outcome);
  }

  /** Calls `done` once reading the local state is linearizable, or with the reason why it is not. */
  linearizableRead(done: ReadDone): void {
    if (this.#loop.isSuspended) return done("noLeader");
    this.#reads.read(done);
    this.#loop.poke();
  }

  /** Waits until what is committed now is applied; false when that takes longer. */
  waitApplied(timeoutMs: number, done: (reached: boolean) => void): void {
    // Use Raft's own commit index. A leader whose disk is slower than a quorum's announces commits that it cannot apply
    // yet, and a follower's client may already refer to them in a request to the leader.
    this.waitForIndex(this.#parts.raft.basicStatus().hardState.commit, timeoutMs, done);
  }

  /** Waits until this member has applied the entry at `index`; false when that takes longer. */
  waitForIndex(index: number, timeoutMs: number, done: (reached: boolean) => void): void {
    this.#appliedWaits.wait(this.applier.index, index, this.#parts.clock.now() + timeoutMs, done);
  }

  // Other members.

  /** A message from another member. */
  receive(message: Message): void {
    if (message.type === boundProposalType) return this.#loop.step(asProposal(message));
    if (message.type === repeatType) return this.retries.repeatReceived(message);
    // Raft would mistake a message from a local target for a response of this member's own storage.
    if (isLocalTarget(message.from) || !this.#campaigns.failover.admits(message)) return;
    if (!this.#campaigns.forced.admits(message)) return;
    if (message.type === MessageType.heartbeatResp) {
      const { response, sentAtMs } = unstamped(message);
      this.leadership.followerResponded(response, sentAtMs);
      return this.#loop.step(response);
    }
    if (message.type === MessageType.prop) this.leadership.proposalForwarded();
    this.#removal.received(message);
    this.#campaigns.departing.received(message);
    this.#loop.step(message);
    this.#silence.received(message);
    this.waits.received(message);
    if (message.type === MessageType.preVote) this.#campaigns.preVoteRequested(message);
  }

  /** Asks the leader to hand over to this member. */
  askForLead(): void {
    this.#loop.transferLeader(this.#parts.memberId);
  }

  /** Another member can be reached now. */
  peerBecameActive(): void {
    this.#campaigns.headStart.peersChanged();
  }

  /** The last stream with another member has closed. */
  peerDisconnected(id: bigint): void {
    this.#campaigns.peerDisconnected(id);
  }

  /** See `OwnRemoval.reported`. */
  removalReported(by: bigint): boolean {
    return this.#ownRemoval.reported(by);
  }

  /** Offers Raft a snapshot whose database has been received. Returns false if Raft rejects it. */
  offerSnapshot(message: Message): boolean {
    return this.#loop.offerSnapshot(message);
  }

  reportUnreachable(id: bigint): void {
    this.#loop.reportUnreachable(id);
  }

  reportSnapshot(id: bigint, outcome: "finish" | "failure", index?: number): void {
    this.#loop.reportSnapshot(id, outcome, index);
  }

  /** Keeps the raft log as it is until the returned function is called: a follower will need it after its snapshot. */
  holdLog(): () => void {
    return this.#retention.keeper.hold();
  }

  /** A snapshot has replaced the state, which is now that of `index`. */
  installed(index: number): void {
    this.#committedIndex = Math.max(this.#committedIndex, index);
    this.#lookForPeers();
    this.#proposals.snapshotInstalled();
    this.#confChanges.snapshotInstalled();
    this.retries.snapshotInstalled(index);
    this.#retention.keeper.installed(index);
    this.#reads.applied(index);
    this.#appliedWaits.applied(index);
  }

  /**
   * Whether the durable log has the entry that another member has applied, and can no longer lose it. Only a leader of
   * an earlier term than that member's could replace it.
   */
  holdsForGood(applied: { readonly index: number; readonly term: number; readonly senderTerm: number }): boolean {
    const { log } = this.#parts;
    const { term, commit } = log.initialState().hardState;
    return log.term(applied.index) === applied.term && (term >= applied.senderTerm || commit >= applied.index);
  }

  /**
   * A copy has replaced the state and may be ahead of the applier. As after a restart, Raft takes the configuration of
   * the member table, and the entries up to the copy's index are skipped.
   */
  repaired(): void {
    const confState = this.#parts.membership.confState();
    for (const change of confChangesBetween(this.status().confState, confState)) this.#loop.applyConfChange(change);
    this.#lookForPeers();
    this.applier.jumpTo(this.applier.index, this.applier.term, confState);
    this.retries.databaseRepaired();
    this.#confChanges.snapshotInstalled();
    // A skipped entry has no result, so the pending proposals time out now. The first call records the term.
    this.#proposals.tick(this.#parts.clock.now());
    this.#proposals.tick(Number.POSITIVE_INFINITY);
  }

  // Wiring.

  #makeLoop(): RaftLoop {
    const { raft, log, wal, clock, logger, settings } = this.#parts;
    const ports = this.#ports;
    const { heldMsMax, quietAfterMs } = settings.pacing;
    const { watcherCount, msSinceSerializableRead } = ports;
    const clients = { watcherCount, msSinceSerializableRead, proposalCount: () => this.#proposals.count };
    return new RaftLoop({
      raft,
      log,
      writer: wal,
      clock,
      logger,
      electionTimeoutMs: this.electionTimeoutMs,
      requestTimeoutMs: this.requestTimeoutMs,
      // Without pre-vote a paced follower that campaigns in vain would delay those that can win.
      pacing: settings.preVote ? settings.pacing : { ...settings.pacing, heldMsMax: 0 },
      proposalBatchBytesMax,
      successor: (ids) => ports.successor(ids),
      handingOver: () => void this.#parts.metrics.handovers["stalled-wal"]++,
      commitWaitMs: () => this.waits.commitWaitMs,
      events: {
        softStateChanged: (state) => this.leadership.softStateChanged(state),
        readConfirmed: (context, index) => this.#reads.confirmed(context, index),
        writing: (entries) => this.applier.expect(entries),
        written: (entries, beganMs, endedMs) => {
          this.waits.written(endedMs - beganMs);
          const last = entries.at(-1);
          if (last !== undefined) this.#timeline.written(last.index, beganMs, endedMs);
        },
        committed: (entries, applied) => {
          this.#committedIndex = entries.at(-1)?.index ?? this.#committedIndex;
          this.#timeline.committed(this.#committedIndex, clock.now());
          this.applier.enqueue(entries, applied);
        },
        snapshotPersisted: (snapshot, installed) => ports.install(snapshot, installed),
        send: (messages) => ports.send(this.#stamps.stamped(this.#campaigns.failover.marked(messages))),
        holdsProposals: () => this.#campaigns.failover.holdsProposals || this.#removal.isLeaving,
        holdsElection: () => this.#campaigns.departing.holdsElection,
        isQuiet: () => heldMsMax > 0 && isQuiet(clients, quietAfterMs),
        bindsProposals: (leader) => ports.supportsRetries(leader) === true,
        forwarding: (proposals) => this.#proposals.forwarding(proposals),
        appending: (from, proposals) => this.retries.screen(from, proposals),
        proposalDropped: (key, reason) => this.#proposals.dropped(key, reason),
        failed: (error) => ports.failed(error),
        beforeIteration: () => this.#reads.startRound(),
        wantsIteration: () => this.#reads.wantsRound,
        otherWork: () => this.#newEvents() / eventsPerRead,
        isDiskBusy: () => ports.isDiskBusy(),
        afterIteration: () => ports.afterIteration(),
        flushResponses: () => ports.flushResponses(),
      },
    });
  }

  /** The number of watch events since the last call. */
  #newEvents(): number {
    const total = this.#ports.eventsTotal();
    const count = total - this.#eventsBefore;
    this.#eventsBefore = total;
    return count;
  }

  #makeApplier(): Applier {
    const { clock, log, machine, membership, settings } = this.#parts;
    const ports = this.#ports;
    const term = log.term(this.#committedIndex);
    return new Applier(
      {
        clock,
        unitsPerIteration: settings.applyUnitsPerTurn,
        machine,
        membership,
        backend: () => ports.backend(),
        secureCommit: (index, done) => this.#secureCommit(index, done),
        applyConfChange: (change) => this.#loop.applyConfChange(change),
        wantsResult: (id) => this.#proposals.isAwaited(id) || this.retries.isEntryAwaited,
        entryBegins: (entry) => this.retries.entryBegins(entry),
        entryEnded: ({ index }, outcome) => {
          this.#proposals.entryApplied(machine.requestId);
          this.#confChanges.entryApplied(machine.requestId);
          this.retries.entryEnded(index, machine.requestId, outcome, this.applier.appliedAtMs);
        },
        applied: (entry, outcome, ms) => {
          if (machine.requestField !== undefined) this.#times.applied(machine.requestField, outcome, ms);
          ports.entryApplied(entry, outcome, ms);
        },
        settle: (id, outcome) => ports.applied(id, outcome),
        settleConfChange: (id, outcome) => this.#confChanges.settle(id, outcome),
        membershipChanged: (effect) => this.#membershipChanged(effect),
        termBegan: () => this.#termBegan(),
        progressed: (applied, appliedTerm, confState, bytes) => {
          this.#proposals.progressed(appliedTerm);
          this.#reads.applied(applied);
          this.#appliedWaits.applied(applied);
          this.#retention.keeper.applied(applied, appliedTerm, confState, bytes);
          this.#campaigns.campaignIfAlone();
        },
      },
      { index: this.#committedIndex, term: typeof term === "number" ? term : 0, confState: membership.confState() },
    );
  }

  #makeReads(): ReadIndexLoop {
    const { clock, metrics } = this.#parts;
    return new ReadIndexLoop(
      {
        clock,
        requestReadIndex: (context) => this.#loop.readIndex(context),
        nextRequestId: () => this.ids.next(),
        appliedIndex: () => this.applier.index,
        counts: metrics,
      },
      { timeoutMs: this.requestTimeoutMs, retryMs: readRetryMs, readersMax: waitLimits.linearizableReads },
    );
  }

  #makeLeadership(): Leadership {
    const { memberId, clock, logger, membership, lessor, metrics, settings } = this.#parts;
    return new Leadership({
      memberId,
      clock,
      logger,
      loop: this.#loop,
      membership,
      lessor,
      heartbeatMs: settings.heartbeatMs,
      electionTimeoutMs: this.electionTimeoutMs,
      requestTimeoutMs: this.requestTimeoutMs,
      activeSince: (id) => this.#ports.activeSince(id),
      successor: (ids) => this.#ports.successor(ids),
      oldRenewalsMs: () => this.#campaigns.failover.oldRenewalsMs,
      tickIdleMs: () => this.#ticker.idleMs,
      linearizableRead: (done) => this.linearizableRead(done),
      askQuorum: (done) => {
        this.#reads.confirm(done);
        this.#loop.poke();
      },
      heartbeatsLate: () => {
        metrics.heartbeatSendFailures++;
      },
      leaderFound: () => {
        metrics.leaderChanges++;
        this.#campaigns.failover.leaderFound();
        this.#reads.leaderChanged();
      },
    });
  }

  #makeProposals(): Proposals {
    const { clock, metrics, settings } = this.#parts;
    return new Proposals({
      clock,
      counts: metrics,
      ids: this.ids,
      loop: this.#loop,
      maxRequestBytes: settings.maxRequestBytes,
      timeoutMs: this.requestTimeoutMs,
      strayMs: this.electionTimeoutMs / 2,
      applyLag: () => this.#committedIndex - this.applier.index,
      appliedTerm: () => this.applier.term,
      appliedAtMs: () => this.applier.appliedAtMs,
      ended: (field, ending, ms) => {
        if (ending === "failure") metrics.proposalsFailed++;
        this.#times.requested(field, ending, ms);
      },
      timeoutReason: (startedAt): Refusal => this.leadership.timeoutReason(startedAt),
    });
  }

  #makeConfChanges(): ConfChanges {
    return new ConfChanges({
      ids: this.ids,
      loop: this.#loop,
      strayMs: this.electionTimeoutMs / 2,
      appliedTerm: () => this.applier.term,
      hasWorkingLeader: () => this.#hasWorkingLeader,
    });
  }

  #makeRetries(): Retries {
    const { send, supportsRetries, revision } = this.#ports;
    return new Retries(this.#parts, {
      ...{ send, supportsRetries, revision },
      proposals: this.#proposals,
      backend: () => this.#ports.backend(),
      appliedIndex: () => this.applier.index,
      whenApplied: (index, done) => this.waitForIndex(index, this.requestTimeoutMs, (reached) => reached && done()),
    });
  }

  #makeWaits(): Waits {
    return new Waits({
      raft: this.#parts.raft,
      applier: this.applier,
      heartbeatMs: this.#parts.settings.heartbeatMs,
      electionTimeoutMs: this.electionTimeoutMs,
      proposals: () => this.#proposals.progress,
      readingSinceMs: () => this.#reads.waitingSinceMs,
      renewingSinceMs: () => this.#ports.renewingSinceMs(),
      isCongested: () => this.#ports.backend().isCongested,
      longWorkSlices: () => this.applier.resumedSlices + (schedulerOf(this.#parts.clock)?.bulkSlices ?? 0),
    });
  }

  // Helpers.

  #tick(idleMs: number): void {
    this.leadership.ticked(idleMs);
    // The leader may have been suspended when it applied the first entry of its term.
    if (this.leadership.isLeader && this.#ledTerm !== this.#loop.term && this.#hasWorkingLeader) this.#termBegan();
    this.#stamps.ticked();
    // Reads tick first: if their round has timed out, the loop's tick then starts the next one.
    this.#reads.tick();
    this.#loop.tick();
    this.#silence.tick();
    this.#campaigns.headStart.ticked();
    this.#campaigns.forced.tick();
    this.#campaigns.departing.tick();
    const now = this.#parts.clock.now();
    this.waits.tick(now, idleMs);
    this.#appliedWaits.tick(now);
    if (!this.#hasWorkingLeader) this.#leaderlessAtMs = now;
    this.#proposals.tick(now, this.#leaderlessAtMs);
    this.#confChanges.tick(now);
    this.retries.tick(now);
    this.#retention.tick(now);
    this.#ports.ticked(now);
  }

  /** Stores the commit of the entry at `index`. A leader's messages with that commit leave meanwhile. */
  #secureCommit(index: number, done: () => void): void {
    this.#loop.stopPacing();
    this.#parts.wal.saveCommit(index).then(done, (error: unknown) => this.#loop.fail(error));
  }

  #membershipChanged(effect: MembershipEffect): void {
    this.#lookForPeers();
    if (effect.kind === "memberRemoved" && !this.#loop.isLeader) this.#campaigns.departing.removed(effect.id);
    this.#ports.membershipChanged(effect);
    if (this.#removal.isRemoved) this.#campaigns.peerDisconnected(this.#parts.raft.lead);
  }

  #termBegan(): void {
    if (this.leadership.isLeader) this.#ledTerm = this.#loop.term;
    this.#ports.termBegan();
    this.#reads.firstCommitInTerm();
    this.leadership.termBegan();
  }

  /** Whether a leader is known and stays a member, and an entry of its term has been applied. */
  get #hasWorkingLeader(): boolean {
    const { lead, term } = this.#parts.raft;
    return lead !== none && term === this.applier.term && !this.#removal.isLeaving;
  }

  #lookForPeers(): void {
    this.#loop.hasPeers = !isAlone(this.#parts.membership, this.#parts.memberId);
  }
}
