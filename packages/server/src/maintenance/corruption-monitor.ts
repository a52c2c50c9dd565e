/**
 * Compares this member's data with that of the other members. The majority of the voters decides which member is wrong
 * (hash-vote.ts), and hashes are compared only where both sides hashed the same range of revisions.
 *
 * - Every member checks itself before it starts. Without a verdict its data are unconfirmed: it starts, and checks
 *   again
 *   until there is one. So does a member that has received a copy of unconfirmed data. A member that is outvoted takes
 *   itself out of service; the others are not affected.
 * - The leader compares the hashes that compactions compute, and all data if configured. A member that is wrong
 *   is told to repair itself. For one that cannot, the leader raises the CORRUPT alarm as in etcd, and the cluster
 *   takes
 *   no writes until an operator has cleared it.
 * - No alarm is raised for a learner or by one, and no start waits for a learner.
 * - A sole voter that differs from a learner only reports the dispute, because nothing shows which of them is right.
 *  Source: etcd server/etcdserver/corrupt.go.
 */

import type { Reason } from "@etcd-ts/api";
import type { KeyValueHash, Mvcc } from "@etcd-ts/store";
import type { ProposalDone } from "../consensus/proposals.js";
import type { ReadDone } from "../consensus/read-index.js";
import type { Clock, Logger, Timer } from "../env.js";
import type { Standing } from "../quarantine/data-state.js";
import type { DataStateKeeper } from "../quarantine/data-state-keeper.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import { backgroundPauseMs } from "../scheduler/background-pause.js";
import { type Ballot, judge, type VotingMember } from "./hash-vote.js";

/** What another member says of its data. */
export interface PeerHash {
  readonly id: bigint;
  /** The newest revision it has. */
  readonly revision: number;
  readonly hash: number;
  readonly compactRevision: number;
  readonly standing?: Standing | undefined;
}

/** A member that gives no hash, because it knows its data to be damaged. */
export interface DamagedPeer {
  readonly id: bigint;
  readonly standing: Standing;
}

/** The result of comparing stored digests, which reads no values. */
export interface DigestComparison {
  /** The members that have the same rows as this one, all with the opinion 0, and those that are damaged. */
  readonly ballots: ReadonlyMap<bigint, Ballot>;
  /** Some member has another digest or stores none, so that only hashes can judge it. */
  readonly needsHashes: boolean;
}

/** The monitor uses this part of the member. */
export interface CheckedMember {
  readonly memberId: bigint;
  readonly isLeader: boolean;
  /** It is 0n while no leader is known. */
  readonly leader: bigint;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly mvcc: Pick<Mvcc, "currentRevision" | "compactionHashes" | "hasStableHash">;
  readonly membership: { members(): readonly VotingMember[] };
  readonly connections: { isActive(id: bigint): boolean };
  readonly quarantine: Pick<Quarantine, "may" | "outvoted"> & { readonly data: DataStateKeeper };
  hashKv(revision: number, done: (result: KeyValueHash | Reason) => void): void;
  linearizableRead(done: ReadDone): void;
  raiseCorrupt(memberId: bigint, done: ProposalDone): void;
}

export interface CorruptionMonitorOptions {
  readonly member: CheckedMember;
  /** The hashes at a revision of those among the members `ids` that respond. */
  readonly peerHashes: (revision: number, ids: readonly bigint[]) => Promise<readonly (PeerHash | DamagedPeer)[]>;
  /** Compares the rows up to a revision with those of the members `ids`. */
  readonly compareDigests?: (revision: number, ids: readonly bigint[]) => Promise<DigestComparison>;
  /** Tells a member that the majority has other data at a revision; false when it cannot repair itself. */
  readonly reportOutvoted?: (id: bigint, revision: number) => Promise<boolean>;
  /** The number of milliseconds between two comparisons of all data; 0 means never. */
  readonly allEveryMs: number;
  /** The number of milliseconds between two comparisons of the hashes of compactions; 0 means never. */
  readonly compactionsEveryMs: number;
}

/** The member id of an alarm when the wrong member cannot be identified. */
const unknownMember = 0n;

/** How long the leader waits for members that cannot be compared yet when the others have no majority. */
const undecidedMsMax = 10_000;
const askAgainMs = 500;
/** Time for the peers to apply a revision that this member has applied. */
const applyLagMs = 200;
/** Unconfirmed data are checked again at doubling intervals up to this, and sooner when a member comes or goes. */
const repeatMsMax = 600_000;

type Ballots = Map<bigint, Ballot>;

export class CorruptionMonitor {
  readonly #options: CorruptionMonitorOptions;
  readonly #member: CheckedMember;
  readonly #timers = new Set<Timer>();
  /** All members' hashes agreed up to here. */
  #checkedRevision = 0;
  /**
   * It is false without `checkInitially` (the feature gate is off): checks of this member then confirm, but never
   * accuse.
   */
  #accuses = false;
  #isConfirming = false;
  /** The alarm is raised once for a dispute, so that the operator can disarm it. */
  #alarm: "none" | "due" | "raised" = "none";
  #stopped = false;

  constructor(options: CorruptionMonitorOptions) {
    this.#options = options;
    this.#member = options.member;
  }

  /** Begins the regular checks. */
  start(): void {
    const { allEveryMs, compactionsEveryMs } = this.#options;
    if (allEveryMs > 0) this.#every(allEveryMs, () => this.checkAll());
    if (compactionsEveryMs > 0) this.#every(compactionsEveryMs, () => this.checkCompactions());
    this.#data.onChange(() => this.#beginConfirming());
    if (this.#needsNoPeer()) this.#data.confirm({ isIndependent: false });
    this.#beginConfirming();
  }

  stop(): void {
    this.#stopped = true;
    for (const timer of this.#timers) timer.cancel();
  }

  /**
   * Call this before the member serves clients and applies entries. It resolves with the reason why the data is wrong,
   * if it is. The files may have changed while the member was stopped, so an earlier confirmation lasts only if this
   * check passes.
   */
  async checkInitially(): Promise<string | undefined> {
    const { logger, memberId, mvcc, quarantine } = this.#member;
    const id = memberId.toString(16);
    this.#accuses = true;
    if (!quarantine.may("vote") || this.#needsNoPeer()) return undefined;
    logger.log("info", "starting initial corruption check", { "local-member-id": id });
    await this.#data.forgetRemoved();
    const revision = mvcc.currentRevision();
    // Where the learners' hashes matter there is no verdict without them, and the check is repeated after the start.
    const voters = this.#voters().filter((voter) => voter !== memberId);
    const result = this.#conclude(await this.#compareSelf(revision, voters), revision);
    if (result === "outvoted") return `${id} found data inconsistency with peers: ${outvoted(revision)}`;
    if (result === "undecided") {
      logger.log("info", "initial corruption check has no majority yet", { "local-member-id": id });
    }
    return undefined;
  }

  /** Compares all data. */
  async checkAll(): Promise<void> {
    const { memberId, logger } = this.#member;
    const first = await this.#hash(0);
    if (first === undefined) return;
    const peerHashes = await this.#options.peerHashes(first.hashRevision, this.#peers());
    if ((await this.#caughtUp()) === false) return;
    const second = await this.#hash(0);
    if (second === undefined) return;
    const isSameRange = first.hashRevision === second.hashRevision && first.compactRevision === second.compactRevision;
    if (isSameRange && first.hash !== second.hash) return this.#raise(memberId);
    const ballots = this.#ballotsOf(first, peerHashes);
    for (const peer of peerHashes) {
      if (!("hash" in peer) || (peer.revision <= second.hashRevision && peer.compactRevision <= second.compactRevision))
        continue;
      ballots.set(peer.id, { opinion: "ahead", standing: peer.standing });
    }
    const blamed = await this.#blame(first, ballots);
    if (blamed.length === 0) return;
    logger.log("error", "found corruption", mismatchFields(first, blamed));
    await this.#actOn(blamed, first.hashRevision);
  }

  /** Compares the hashes that compactions computed, newest first, down to what was compared before. */
  async checkCompactions(): Promise<void> {
    const { logger, mvcc } = this.#member;
    const hashes = mvcc.compactionHashes().filter(({ hashRevision }) => hashRevision > this.#checkedRevision);
    if (hashes.length === 0) return;
    await this.#checkCompactions(hashes);
    logger.log("info", "finished compaction hash check", { "number-of-hashes": hashes.length });
  }

  async #checkCompactions(hashes: readonly KeyValueHash[]): Promise<void> {
    for (const own of hashes) {
      const ballots = this.#ballotsOf(own, await this.#options.peerHashes(own.hashRevision, this.#peers()));
      const blamed = await this.#blame(own, ballots);
      if (!this.#leads) return;
      if (blamed.length > 0) {
        this.#member.logger.log("error", "Detected compaction hash mismatch", mismatchFields(own, blamed));
        return this.#actOn(blamed, own.hashRevision);
      }
      if (this.#peers().every((id) => ballots.get(id)?.opinion === own.hash)) {
        this.#checkedRevision = own.hashRevision;
        return;
      }
    }
  }

  /**
   * The members that the leader finds to be wrong. A voter may be restarting or still compacting while the others
   * differ without a majority: its hash will decide, so it is waited for, and added to `ballots`.
   */
  async #blame(own: KeyValueHash, ballots: Ballots): Promise<readonly bigint[]> {
    const { clock, membership } = this.#member;
    for (const deadline = clock.now() + undecidedMsMax; this.#leads;) {
      const { wrong, isSplit } = judge(ballots, membership.members());
      const differs = [...ballots.values()].some(({ opinion }) => opinion !== own.hash && opinion !== "damaged");
      if (differs && this.#hasSoleVoter) this.#data.doubt({ isDisputed: true });
      if (wrong !== undefined || !isSplit) return wrong ?? [];
      const missing = this.#voters().filter((id) => !ballots.has(id));
      if (missing.length === 0 || clock.now() >= deadline) {
        this.#alarm = "raised";
        this.#data.doubt({ isDisputed: true });
        return [unknownMember];
      }
      await this.#sleep(askAgainMs);
      const late = this.#ballotsOf(own, await this.#options.peerHashes(own.hashRevision, missing));
      for (const [id, ballot] of late) if (missing.includes(id)) ballots.set(id, ballot);
    }
    return [];
  }

  #beginConfirming(): void {
    if (this.#isConfirming || this.#data.state !== "unconfirmed") return;
    this.#isConfirming = true;
    void this.#keepConfirming();
  }

  /** Repeats the check of this member for as long as its data are unconfirmed. Never rejects. */
  async #keepConfirming(): Promise<void> {
    const { clock, connections } = this.#member;
    let last = { situation: "", repeats: 0, earliestMs: 0, dueMs: 0 };
    for (await this.#sleep(askAgainMs); this.#data.state === "unconfirmed"; await this.#sleep(askAgainMs)) {
      if (this.#alarm === "due" && this.#member.leader !== 0n) this.#raiseForDispute();
      const reachable = this.#peers().filter((id) => connections.isActive(id));
      const situation = `${this.#data.replacements} ${this.#peers()} ${reachable}`;
      // A member may leave and return before a check can be made, as when there is no quorum without it.
      if (situation !== last.situation) last.situation = "";
      const repeats = situation === last.situation ? last.repeats + 1 : 0;
      if (clock.now() < Math.max(last.earliestMs, repeats === 0 ? 0 : last.dueMs)) continue;
      const tookMs = await this.#checkAgain(reachable).catch((error: unknown) => {
        this.#logFailure(error);
        return 0;
      });
      if (tookMs === undefined) continue;
      const now = clock.now();
      const dueMs = now + Math.min(askAgainMs * 2 ** repeats, repeatMsMax);
      last = { situation, repeats, earliestMs: now + backgroundPauseMs("pass", tookMs), dueMs };
    }
    this.#isConfirming = false;
  }

  /** Resolves with the milliseconds that the comparison took; undefined when none can be made now. */
  async #checkAgain(reachable: readonly bigint[]): Promise<number | undefined> {
    const { clock, mvcc, quarantine } = this.#member;
    if (this.#needsNoPeer()) return void this.#data.confirm({ isIndependent: false });
    if (reachable.length === 0 || !mvcc.hasStableHash(0) || !(await this.#caughtUp())) return undefined;
    await this.#data.forgetRemoved();
    const { replacements } = this.#data;
    const revision = mvcc.currentRevision();
    await this.#sleep(applyLagMs);
    const beganMs = clock.now();
    const ballots = await this.#compareSelf(revision, reachable);
    if (this.#stopped || replacements !== this.#data.replacements || !quarantine.may("vote")) return undefined;
    if (this.#conclude(ballots, revision) === "outvoted" && this.#accuses) quarantine.outvoted(outvoted(revision));
    if (this.#alarm === "due") this.#raiseForDispute();
    return clock.now() - beganMs;
  }

  /** Records what a check of this member has shown, unless it is outvoted. */
  #conclude(ballots: Ballots, revision: number): "confirmed" | "outvoted" | "undecided" {
    const { memberId, membership } = this.#member;
    const { wrong, votes, isSplit } = judge(ballots, membership.members());
    if (wrong?.includes(memberId)) return "outvoted";
    const own = ballots.get(memberId)?.opinion;
    const others = [...ballots].filter(([id, { opinion }]) => id !== memberId && opinion !== "damaged");
    const differing = others.filter(([, { opinion }]) => opinion !== own).map(([id]) => id.toString(16));
    const { keepsOtherVersion } = this.#data.standing;
    // Data that equal confirmed data are as good as a copy of them. But a sole voter has confirmed itself, which does not
    // disprove a version that is kept.
    const isVouchedFor =
      differing.length === 0 &&
      others.some(([, { standing }]) => standing?.state === "confirmed") &&
      !(keepsOtherVersion && this.#hasSoleVoter);
    if (wrong !== undefined || isVouchedFor) {
      this.#alarm = "none";
      this.#member.logger.log("info", "initial corruption checking passed; no corruption", {
        "local-member-id": memberId.toString(16),
      });
      this.#data.confirm({ isIndependent: votes > 1 });
      return "confirmed";
    }
    const hasAllVoters = this.#voters().every((id) => ballots.has(id));
    const isComplete = this.#peers().every((id) => ballots.has(id));
    this.#data.doubt({ isDisputed: differing.length > 0 || (isComplete ? false : undefined) });
    const hasTwoVersions = isSplit || (keepsOtherVersion && !this.#hasSoleVoter);
    if (hasTwoVersions && hasAllVoters && this.#accuses && this.#alarm === "none") this.#alarm = "due";
    if (this.#data.isDisputed) this.#member.logger.log("error", disputed, { revision, "differing-members": differing });
    return "undecided";
  }

  /** The ballots of this member and of those among `ids` that can be compared with it or are damaged. */
  async #compareSelf(revision: number, ids: readonly bigint[]): Promise<Ballots> {
    const { memberId, membership } = this.#member;
    const digests = await this.#options.compareDigests?.(revision, ids);
    if (digests !== undefined) {
      const agreeing: Ballots = new Map([
        [memberId, { opinion: 0, standing: this.#data.standing }],
        ...digests.ballots,
      ]);
      if (!digests.needsHashes || judge(agreeing, membership.members()).wrong !== undefined) return agreeing;
    }
    // Fetch the peers' hashes first: when a whole cluster starts none responds, and hashing millions of keys in vain
    // takes seconds.
    const peerHashes = await this.#options.peerHashes(revision, ids);
    const own = peerHashes.length === 0 || this.#stopped ? undefined : await this.#hash(revision);
    return own === undefined ? new Map() : this.#ballotsOf(own, peerHashes);
  }

  #ballotsOf(own: KeyValueHash, peers: readonly (PeerHash | DamagedPeer)[]): Ballots {
    const { logger, memberId } = this.#member;
    const ballots: Ballots = new Map([[memberId, { opinion: own.hash, standing: this.#data.standing }]]);
    for (const peer of peers) {
      if (!("hash" in peer)) ballots.set(peer.id, { opinion: "damaged", standing: peer.standing });
      if (!("hash" in peer) || peer.compactRevision !== own.compactRevision) continue;
      ballots.set(peer.id, { opinion: peer.hash, standing: peer.standing });
      if (peer.hash === own.hash) continue;
      logger.log("warn", "found different hash values from remote peer", describe(memberId.toString(16), own, peer));
    }
    return ballots;
  }

  /** A member that takes itself out of service needs no alarm. */
  async #actOn(blamed: readonly bigint[], revision: number): Promise<void> {
    const { memberId, quarantine } = this.#member;
    const { reportOutvoted } = this.#options;
    for (const id of blamed) {
      if (id === unknownMember || reportOutvoted === undefined) this.#raise(id);
      else if (id === memberId) quarantine.outvoted(outvoted(revision));
      else if (!(await reportOutvoted(id, revision))) this.#raise(id);
    }
  }

  #raiseForDispute(): void {
    this.#alarm = "raised";
    this.#raise(unknownMember, () => {
      if (this.#alarm === "raised") this.#alarm = "due";
    });
  }

  #raise(memberId: bigint, failed: () => void = () => {}): void {
    const { logger } = this.#member;
    const voters = this.#voters();
    if (!voters.includes(this.#member.memberId)) return;
    if (memberId !== unknownMember && !voters.includes(memberId)) {
      return logger.log("error", learnerDiffers, { "member-id": memberId.toString(16) });
    }
    this.#member.raiseCorrupt(memberId, (outcome) => {
      if (outcome.kind !== "failed") return;
      logger.log("warn", "failed to raise alarm CORRUPT", { "member-id": memberId.toString(16) });
      failed();
    });
  }

  #logFailure(error: unknown): void {
    this.#member.logger.log("warn", "failed to check the members' hashes", { error: String(error) });
  }

  /** A member that knows its own data to be wrong judges no other member. */
  get #leads(): boolean {
    return !this.#stopped && this.#member.isLeader && this.#member.quarantine.may("vote");
  }

  get #data(): DataStateKeeper {
    return this.#member.quarantine.data;
  }

  /** No key was ever stored, or this member is the only voter. A dispute lasts for as long as there are other members. */
  #needsNoPeer(): boolean {
    const { memberId, mvcc } = this.#member;
    if (this.#data.isDisputed) return this.#peers().length === 0;
    return mvcc.currentRevision() <= 1 || this.#voters().every((id) => id === memberId);
  }

  get #hasSoleVoter(): boolean {
    return this.#voters().length === 1;
  }

  #peers(): readonly bigint[] {
    const { membership, memberId } = this.#member;
    return membership.members().flatMap(({ id }) => (id === memberId ? [] : [id]));
  }

  #voters(): readonly bigint[] {
    return this.#member.membership.members().flatMap(({ id, isLearner }) => (isLearner ? [] : [id]));
  }

  /** Resolves with undefined when the store cannot be hashed now. */
  #hash(revision: number): Promise<KeyValueHash | undefined> {
    if (!this.#member.mvcc.hasStableHash(revision)) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#member.hashKv(revision, (result) => {
        resolve(typeof result === "string" ? undefined : result);
      });
    });
  }

  #caughtUp(): Promise<boolean> {
    return new Promise((resolve) => this.#member.linearizableRead((refusal) => resolve(refusal === undefined)));
  }

  /** Checks are the leader's task, one at a time. */
  #every(intervalMs: number, check: () => Promise<void>): void {
    this.#after(intervalMs, () => {
      const again = (): void => this.#every(intervalMs, check);
      if (!this.#leads) return again();
      check()
        .catch((error: unknown) => this.#logFailure(error))
        .finally(again);
    });
  }

  /** Never resolves once the monitor is stopped. */
  #sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.#after(delayMs, resolve));
  }

  #after(delayMs: number, callback: () => void): void {
    if (this.#stopped) return;
    const timer = this.#member.clock.setTimer(delayMs, () => {
      this.#timers.delete(timer);
      callback();
    });
    this.#timers.add(timer);
  }
}

const disputed =
  "the members' data differ, and no hash has a majority; every version is kept until the missing members respond or an " +
  'operator decides ("etcdctl doctor"); see docs/incidents/damaged-data.md';

const learnerDiffers =
  "a learner's data differ from the voters', and it cannot repair itself; no alarm is raised, so remove it and add it " +
  "again with an empty data directory";

function outvoted(revision: number): string {
  return `its data at revision ${revision} differ from those of the majority of the cluster`;
}

function mismatchFields(own: KeyValueHash, blamed: readonly bigint[]): Record<string, unknown> {
  return {
    "corrupted-members": blamed.map((id) => id.toString(16)),
    "compact-revision": own.compactRevision,
    revision: own.hashRevision,
  };
}

function describe(id: string, own: KeyValueHash, peer: PeerHash): Record<string, unknown> {
  return {
    "local-member-id": id,
    "local-member-revision": own.hashRevision,
    "local-member-compact-revision": own.compactRevision,
    "local-member-hash": own.hash,
    "remote-peer-id": peer.id.toString(16),
    "remote-peer-revision": peer.revision,
    "remote-peer-compact-revision": peer.compactRevision,
    "remote-peer-hash": peer.hash,
  };
}
