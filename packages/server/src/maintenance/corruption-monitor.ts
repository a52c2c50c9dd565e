/**
 * Compares this member's data with the other members': once before it serves anybody, and, while it leads, the hashes
 * that compactions leave behind, and all data if asked to. Members whose data differ are put under the CORRUPT alarm:
 * the cluster takes no more writes until an operator has seen to it.
 *
 * Hashes are compared only where both sides hashed the same range of revisions.
 *
 * Source: etcd server/etcdserver/corrupt.go.
 */

import type { Reason } from "@etcd-ts/api";
import type { KeyValueHash, Mvcc } from "@etcd-ts/store";
import type { ProposalDone } from "../consensus/proposals.js";
import type { ReadDone } from "../consensus/read-index.js";
import type { Clock, Logger, Timer } from "../env.js";

/** What another member says of its data. */
export interface PeerHash {
  readonly id: bigint;
  /** The newest revision it has. */
  readonly revision: number;
  readonly hash: number;
  readonly compactRevision: number;
}

/** What of a member is needed. */
export interface CheckedMember {
  readonly memberId: bigint;
  readonly isLeader: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly mvcc: Pick<Mvcc, "currentRevision" | "compactionHashes">;
  readonly membership: { members(): readonly { readonly id: bigint }[] };
  hashKv(revision: number, done: (result: KeyValueHash | Reason) => void): void;
  linearizableRead(done: ReadDone): void;
  raiseCorrupt(memberId: bigint, done: ProposalDone): void;
}

export interface CorruptionMonitorOptions {
  readonly member: CheckedMember;
  /** The hashes at a revision of the other members that can be asked. */
  readonly peerHashes: (revision: number) => Promise<readonly PeerHash[]>;
  /** Milliseconds between two comparisons of all data; 0 = never. */
  readonly allEveryMs: number;
  /** Milliseconds between two comparisons of the hashes of compactions; 0 = never. */
  readonly compactionsEveryMs: number;
}

/** An alarm's member when nobody can tell who is wrong. */
const unknownMember = 0n;

/** How long members that cannot be compared yet are waited for when the others do not tell who is wrong. */
const undecidedMsMax = 10_000;
const askAgainMs = 500;

interface Comparison {
  /** Members by hash. */
  readonly groups: readonly (readonly bigint[])[];
  /** The group that is a quorum. */
  readonly right: readonly bigint[] | undefined;
  /** All members could be compared. */
  readonly isWhole: boolean;
}

export class CorruptionMonitor {
  readonly #options: CorruptionMonitorOptions;
  readonly #member: CheckedMember;
  readonly #timers = new Set<Timer>();
  /** All members' hashes agreed up to here. */
  #checkedRevision = 0;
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
  }

  stop(): void {
    this.#stopped = true;
    for (const timer of this.#timers) timer.cancel();
  }

  /**
   * To be called before the member serves anybody and applies entries: why it must not start, or undefined. A member
   * that cannot be asked, or has compacted elsewhere, says nothing.
   */
  async checkInitially(): Promise<string | undefined> {
    const { logger, memberId } = this.#member;
    const id = memberId.toString(16);
    // Nothing was ever stored, or nobody is there to compare with.
    const revision = this.#member.mvcc.currentRevision();
    if (revision <= 1 || this.#peerCount === 0) return undefined;
    logger.log("info", "starting initial corruption check", { "local-member-id": id });
    // First theirs: when a whole cluster starts nobody answers, and hashing millions of keys in vain takes seconds.
    const peers = await this.#options.peerHashes(revision);
    if (peers.length > 0) {
      const own = await this.#hash();
      if (own === undefined) return `${id} failed to fetch hash`;
      const other = peers.find((peer) => differs(own, peer));
      if (other !== undefined) {
        logger.log("warn", "found different hash values from remote peer", describe(id, own, other));
        return `${id} found data inconsistency with peers`;
      }
    }
    logger.log("info", "initial corruption checking passed; no corruption", { "local-member-id": id });
    return undefined;
  }

  /** Compares all data; raises at most one alarm. */
  async checkAll(): Promise<void> {
    const { memberId } = this.#member;
    const first = await this.#hash();
    if (first === undefined) return;
    const peers = await this.#options.peerHashes(first.hashRevision);
    if ((await this.#caughtUp()) === false) return;
    const second = await this.#hash();
    if (second === undefined) return;
    const isSameRange = first.hashRevision === second.hashRevision && first.compactRevision === second.compactRevision;
    if (isSameRange && first.hash !== second.hash) return this.#raise(memberId);
    const wrong = peers.find(
      (peer) =>
        peer.revision > second.hashRevision || peer.compactRevision > second.compactRevision || differs(first, peer),
    );
    if (wrong === undefined) return;
    this.#member.logger.log("warn", "found corruption", describe(memberId.toString(16), first, wrong));
    this.#raise(wrong.id);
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
      const comparison = await this.#compare(own);
      if (comparison === undefined) return;
      if (comparison.groups.length > 1) return this.#raiseMinorities(own, comparison);
      if (comparison.isWhole) {
        this.#checkedRevision = own.hashRevision;
        return;
      }
    }
  }

  /**
   * Who has which hash for the range of `own`; undefined when this member leads no more. One member may still be
   * compacting while two others differ already: that one's hash will tell who of them is wrong, so it is waited for.
   */
  async #compare(own: KeyValueHash): Promise<Comparison | undefined> {
    const { clock, memberId } = this.#member;
    const deadline = clock.now() + undecidedMsMax;
    for (;;) {
      const peers = await this.#options.peerHashes(own.hashRevision);
      if (this.#stopped || !this.#member.isLeader) return undefined;
      const comparable = peers.filter(({ compactRevision }) => compactRevision === own.compactRevision);
      const byHash = new Map<number, bigint[]>([[own.hash, [memberId]]]);
      for (const { hash, id } of comparable) byHash.set(hash, [...(byHash.get(hash) ?? []), id]);
      const groups = [...byHash.values()];
      const right = groups.find((ids) => ids.length >= this.#quorum);
      const isWhole = comparable.length === this.#peerCount;
      if (groups.length === 1 || right !== undefined || isWhole || clock.now() >= deadline)
        return { groups, right, isWhole };
      await new Promise<void>((resolve) => this.#after(askAgainMs, resolve));
    }
  }

  #raiseMinorities(own: KeyValueHash, { groups, right }: Comparison): void {
    const wrong = right === undefined ? [unknownMember] : groups.filter((ids) => ids !== right).flat();
    this.#member.logger.log("error", "Detected compaction hash mismatch", {
      "corrupted-members": wrong.map((id) => id.toString(16)),
      "compact-revision": own.compactRevision,
      revision: own.hashRevision,
    });
    for (const id of wrong) this.#raise(id);
  }

  #raise(memberId: bigint): void {
    this.#member.raiseCorrupt(memberId, (outcome) => {
      if (outcome.kind !== "failed") return;
      this.#member.logger.log("warn", "failed to raise alarm CORRUPT", { "member-id": memberId.toString(16) });
    });
  }

  get #peerCount(): number {
    return this.#member.membership.members().length - 1;
  }

  get #quorum(): number {
    return Math.floor((this.#peerCount + 1) / 2) + 1;
  }

  /** Undefined when the store cannot be hashed now. */
  #hash(): Promise<KeyValueHash | undefined> {
    return new Promise((resolve) => {
      this.#member.hashKv(0, (result) => {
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
      const again = (): void => {
        if (!this.#stopped) this.#every(intervalMs, check);
      };
      if (!this.#member.isLeader) return again();
      check()
        .catch((error: unknown) => {
          this.#member.logger.log("warn", "failed to check the members' hashes", { error: String(error) });
        })
        .finally(again);
    });
  }

  #after(delayMs: number, callback: () => void): void {
    const timer = this.#member.clock.setTimer(delayMs, () => {
      this.#timers.delete(timer);
      callback();
    });
    this.#timers.add(timer);
  }
}

function differs(own: KeyValueHash, peer: PeerHash): boolean {
  return peer.compactRevision === own.compactRevision && peer.hash !== own.hash;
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
