/**
 * Compares this member's data with that of the other members. The majority of the voters decides who is wrong
 * (hash-vote.ts), and hashes are compared only where both sides hashed the same range of revisions.
 *
 * - Every member checks itself before it starts. If too few peers can be compared then, it starts, and checks again once
 *   they are there. A member that is outvoted takes itself out of service; the others are not affected.
 * - The leader compares the hashes that compactions leave behind, and all data if configured. A member that is wrong
 *   is told to repair itself. For one that cannot, the leader raises the CORRUPT alarm as in etcd, and the cluster takes
 *   no writes until an operator has cleared it.
 *
 * Source: etcd server/etcdserver/corrupt.go.
 */

import type { Reason } from "@etcd-ts/api";
import type { KeyValueHash, Mvcc } from "@etcd-ts/store";
import type { ProposalDone } from "../consensus/proposals.js";
import type { ReadDone } from "../consensus/read-index.js";
import type { Clock, Logger, Timer } from "../env.js";
import { judge, type Opinion, type Verdict } from "./hash-vote.js";

/** What another member says of its data. */
export interface PeerHash {
  readonly id: bigint;
  /** The newest revision it has. */
  readonly revision: number;
  readonly hash: number;
  readonly compactRevision: number;
}

/** The result of comparing stored digests, which reads no values. */
export interface DigestComparison {
  /** The members that have the same rows as this one. */
  readonly same: readonly bigint[];
  /** Some member has another digest or stores none, so that only hashes can judge it. */
  readonly needsHashes: boolean;
}

/** What of a member is needed. */
export interface CheckedMember {
  readonly memberId: bigint;
  readonly isLeader: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly mvcc: Pick<Mvcc, "currentRevision" | "compactionHashes" | "hasStableHash">;
  readonly membership: { members(): readonly { readonly id: bigint; readonly isLearner: boolean }[] };
  readonly connections: { isActive(id: bigint): boolean };
  readonly quarantine: { readonly finding: string | undefined; outvoted(finding: string): void };
  hashKv(revision: number, done: (result: KeyValueHash | Reason) => void): void;
  linearizableRead(done: ReadDone): void;
  raiseCorrupt(memberId: bigint, done: ProposalDone): void;
}

export interface CorruptionMonitorOptions {
  readonly member: CheckedMember;
  /** The hashes at a revision of those among the members `ids` that respond. */
  readonly peerHashes: (revision: number, ids: readonly bigint[]) => Promise<readonly PeerHash[]>;
  /** Compares the rows up to a revision with those of the members `ids`. */
  readonly compareDigests?: (revision: number, ids: readonly bigint[]) => Promise<DigestComparison>;
  /** Tells a member that the majority has other data at a revision; false when it cannot repair itself. */
  readonly reportOutvoted?: (id: bigint, revision: number) => Promise<boolean>;
  /** Milliseconds between two comparisons of all data; 0 = never. */
  readonly allEveryMs: number;
  /** Milliseconds between two comparisons of the hashes of compactions; 0 = never. */
  readonly compactionsEveryMs: number;
}

/** An alarm's member when nobody can tell who is wrong. */
const unknownMember = 0n;

/** How long the leader waits for members that cannot be compared yet when the others have no majority. */
const undecidedMsMax = 10_000;
const askAgainMs = 500;
/** Time for the peers to apply a revision that this member has applied. */
const applyLagMs = 200;
/** A start-up check is repeated this often at most, since each time every voter hashes all its data. */
const repeatsMax = 5;

type Opinions = Map<bigint, Opinion>;

export class CorruptionMonitor {
  readonly #options: CorruptionMonitorOptions;
  readonly #member: CheckedMember;
  readonly #timers = new Set<Timer>();
  /** All members' hashes agreed up to here. */
  #checkedRevision = 0;
  /** The start-up check found no majority for or against this member. */
  #isUndecided = false;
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
    if (this.#isUndecided) this.#finishInitialCheck().catch((error: unknown) => this.#logFailure(error));
  }

  stop(): void {
    this.#stopped = true;
    for (const timer of this.#timers) timer.cancel();
  }

  /**
   * To be called before the member serves anybody and applies entries: why its data is wrong, or undefined. A member
   * that does not respond, or has compacted at another revision, has no vote.
   */
  async checkInitially(): Promise<string | undefined> {
    const { logger, memberId } = this.#member;
    const id = memberId.toString(16);
    // Nothing was ever stored, or nobody is there to compare with.
    const revision = this.#member.mvcc.currentRevision();
    if (revision <= 1 || this.#peers().length === 0 || this.#member.quarantine.finding !== undefined) return undefined;
    logger.log("info", "starting initial corruption check", { "local-member-id": id });
    const opinions = await this.#compareSelf(revision, this.#peers());
    const { wrong } = judge(opinions, this.#voters());
    if (wrong?.includes(memberId)) return `${id} found data inconsistency with peers: ${outvoted(revision)}`;
    // The only voter is its own majority.
    this.#isUndecided = wrong === undefined && this.#voters().some((voter) => voter !== memberId);
    if (this.#isUndecided)
      logger.log("info", "initial corruption check has no majority yet", { "local-member-id": id });
    else this.#logPassed();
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
    const opinions = this.#opinionsOf(first, peerHashes);
    for (const { id, revision, compactRevision } of peerHashes) {
      if (revision > second.hashRevision || compactRevision > second.compactRevision) opinions.set(id, "ahead");
    }
    const blamed = await this.#blame(first, opinions);
    if (blamed.length === 0) return;
    logger.log("error", "found corruption", mismatchFields(first, blamed));
    await this.#actOn(blamed, first.hashRevision);
  }

  /** Compares the hashes that compactions left behind, newest first, down to what was compared before. */
  async checkCompactions(): Promise<void> {
    const { logger, mvcc } = this.#member;
    const hashes = mvcc.compactionHashes().filter(({ hashRevision }) => hashRevision > this.#checkedRevision);
    if (hashes.length === 0) return;
    await this.#checkCompactions(hashes);
    logger.log("info", "finished compaction hash check", { "number-of-hashes": hashes.length });
  }

  async #checkCompactions(hashes: readonly KeyValueHash[]): Promise<void> {
    for (const own of hashes) {
      const opinions = this.#opinionsOf(own, await this.#options.peerHashes(own.hashRevision, this.#peers()));
      const blamed = await this.#blame(own, opinions);
      if (!this.#leads) return;
      if (blamed.length > 0) {
        this.#member.logger.log("error", "Detected compaction hash mismatch", mismatchFields(own, blamed));
        return this.#actOn(blamed, own.hashRevision);
      }
      if (this.#peers().every((id) => opinions.get(id) === own.hash)) {
        this.#checkedRevision = own.hashRevision;
        return;
      }
    }
  }

  /**
   * The members that the leader finds to be wrong. A voter may be restarting or still compacting while the others
   * differ without a majority: its hash will decide, so it is waited for, and added to `opinions`.
   */
  async #blame(own: KeyValueHash, opinions: Opinions): Promise<readonly bigint[]> {
    const { clock } = this.#member;
    for (const deadline = clock.now() + undecidedMsMax; this.#leads; ) {
      const { wrong, isSplit } = judge(opinions, this.#voters());
      if (wrong !== undefined || !isSplit) return wrong ?? [];
      const missing = this.#voters().filter((id) => !opinions.has(id));
      if (missing.length === 0 || clock.now() >= deadline) return [unknownMember];
      await this.#sleep(askAgainMs);
      const late = this.#opinionsOf(own, await this.#options.peerHashes(own.hashRevision, missing));
      for (const id of missing) if (late.has(id)) opinions.set(id, late.get(id) as Opinion);
    }
    return [];
  }

  /** Repeats the start-up check whenever voters have connected that could decide it. */
  async #finishInitialCheck(): Promise<void> {
    const { memberId, mvcc } = this.#member;
    let compared: ReadonlyMap<bigint, unknown> = new Map();
    for (let repeats = 0; repeats < repeatsMax && this.#member.quarantine.finding === undefined; ) {
      await this.#sleep(askAgainMs);
      const { connections } = this.#member;
      const reachable = this.#voters().filter((id) => id !== memberId && connections.isActive(id));
      if (!mvcc.hasStableHash(0) || reachable.every((id) => compared.has(id)) || !(await this.#caughtUp())) continue;
      const revision = mvcc.currentRevision();
      await this.#sleep(applyLagMs);
      const opinions = await this.#compareSelf(revision, reachable);
      if (this.#stopped || this.#concludes(judge(opinions, this.#voters()), opinions, revision)) return;
      compared = opinions;
      if (reachable.every((id) => opinions.has(id))) continue;
      await this.#sleep(askAgainMs * 4 ** repeats++);
    }
  }

  /** Acts on the result of a repeated start-up check; false when it needs more voters. */
  #concludes({ wrong, isSplit }: Verdict, opinions: Opinions, revision: number): boolean {
    const { memberId, logger, quarantine } = this.#member;
    if (wrong !== undefined) {
      if (wrong.includes(memberId)) quarantine.outvoted(outvoted(revision));
      else this.#logPassed();
      return true;
    }
    if (!isSplit) return false;
    logger.log("error", "the members' data differ, and no hash has a majority", { revision });
    if (!this.#voters().every((id) => opinions.has(id))) return false;
    this.#raise(unknownMember);
    return true;
  }

  /** The opinions of this member and of those among `ids` that can be compared with it; none when there is no such peer. */
  async #compareSelf(revision: number, ids: readonly bigint[]): Promise<Opinions> {
    const digests = await this.#options.compareDigests?.(revision, ids);
    if (digests !== undefined) {
      const agreeing: Opinions = new Map([this.#member.memberId, ...digests.same].map((id) => [id, 0]));
      if (!digests.needsHashes || judge(agreeing, this.#voters()).wrong !== undefined) return agreeing;
    }
    // First theirs: when a whole cluster starts nobody responds, and hashing millions of keys in vain takes seconds.
    const peerHashes = await this.#options.peerHashes(revision, ids);
    const own = peerHashes.length === 0 || this.#stopped ? undefined : await this.#hash(revision);
    return own === undefined ? new Map() : this.#opinionsOf(own, peerHashes);
  }

  #opinionsOf(own: KeyValueHash, peerHashes: readonly PeerHash[]): Opinions {
    const { logger, memberId } = this.#member;
    const opinions: Opinions = new Map([[memberId, own.hash]]);
    for (const peer of peerHashes.filter(({ compactRevision }) => compactRevision === own.compactRevision)) {
      opinions.set(peer.id, peer.hash);
      if (peer.hash === own.hash) continue;
      logger.log("warn", "found different hash values from remote peer", describe(memberId.toString(16), own, peer));
    }
    return opinions;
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

  #raise(memberId: bigint): void {
    this.#member.raiseCorrupt(memberId, (outcome) => {
      if (outcome.kind !== "failed") return;
      this.#member.logger.log("warn", "failed to raise alarm CORRUPT", { "member-id": memberId.toString(16) });
    });
  }

  #logPassed(): void {
    const { logger, memberId } = this.#member;
    logger.log("info", "initial corruption checking passed; no corruption", {
      "local-member-id": memberId.toString(16),
    });
  }

  #logFailure(error: unknown): void {
    this.#member.logger.log("warn", "failed to check the members' hashes", { error: String(error) });
  }

  /** A member that knows its own data to be wrong judges nobody. */
  get #leads(): boolean {
    return !this.#stopped && this.#member.isLeader && this.#member.quarantine.finding === undefined;
  }

  #peers(): readonly bigint[] {
    const { membership, memberId } = this.#member;
    return membership.members().flatMap(({ id }) => (id === memberId ? [] : [id]));
  }

  #voters(): readonly bigint[] {
    return this.#member.membership.members().flatMap(({ id, isLearner }) => (isLearner ? [] : [id]));
  }

  /** Undefined when the store cannot be hashed now. */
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
