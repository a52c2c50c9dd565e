/** Connects the deduplicator with this member's proposals, its applier and its peers. */

import { bytesFromLatin1, type WriteId } from "@etcd-ts/api";
import type { Entry, Message, RawNode } from "@etcd-ts/raft";
import { type Backend, type Budget, decodeRevisionKey, type Outcome, type StateMachine } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { isDamage } from "../storage/checksums/damage.js";
import { type AppliedWrite, Deduplicator } from "./deduplicator.js";
import { type Repeat, repeatIn, repeatMessage } from "./peer-messages.js";
import { screenProposals } from "./proposal-screen.js";
import { refusedEarlier, type WriteResult } from "./results.js";
import { eachStoredKey, storeKey } from "./stored-keys.js";

const compactionKey = bytesFromLatin1("scheduledCompactRev");

export interface RetriesParts {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly raft: RawNode;
  readonly machine: Pick<StateMachine, "applied">;
  readonly metrics: MemberMetrics;
  readonly settings: { readonly writeRecordBytesMax: number };
}

/** This member's proposals that wait for a result. `Proposals` implements it. */
export interface WaitingProposals {
  awaitsName(name: string): boolean;
  repeat(requestId: bigint, term: number, result: WriteResult): void;
  settleByName(requestId: bigint, write: AppliedWrite): void;
}

export interface RetriesPorts {
  readonly proposals: WaitingProposals;
  /** The live database. */
  backend(): Backend;
  send(messages: readonly Message[]): void;
  /** Returns false if any peer does not take part in safe retries. */
  supportsRetries(): boolean | undefined;
  /** Returns the current revision of the store. */
  revision(): number;
  appliedIndex(): number;
  /** Calls `done` when this member has applied `index`, unless a request would time out before. */
  whenApplied(index: number, done: () => void): void;
}

export class Retries {
  readonly #parts: RetriesParts;
  readonly #ports: RetriesPorts;
  readonly #deduplicator: Deduplicator;
  /** False while the database has entries that were not applied here, and whose keys have not been read from it. */
  #isDatabaseRead = false;

  constructor(parts: RetriesParts, ports: RetriesPorts) {
    this.#parts = parts;
    this.#ports = ports;
    const index = ports.appliedIndex();
    // The revision at the start of the log is known only while the database has nothing more.
    const revision = parts.machine.applied.index <= index ? ports.revision() : 0;
    this.#deduplicator = new Deduplicator(
      {
        log: parts.raft,
        recordBytesMax: parts.settings.writeRecordBytesMax,
        counts: parts.metrics,
        appliedIndex: ports.appliedIndex,
        hasPeerWithoutSupport: () => this.#hasPeerWithoutSupport(),
      },
      { index, revision },
    );
  }

  /** The index for a client's position; 0 while writes cannot be retried safely in this cluster. */
  positionIndex(): number {
    return this.#hasPeerWithoutSupport() ? 0 : this.#ports.appliedIndex();
  }

  /** See `Deduplicator.recorded`. */
  recorded(id: WriteId): Repeat | undefined {
    return this.#deduplicator.recorded(id);
  }

  /** The leader calls this with the proposals of any member, itself included. It returns those that are to be appended. */
  screen<Proposal extends Pick<Entry, "data">>(from: bigint, proposals: readonly Proposal[]): readonly Proposal[] {
    const { memberId, raft } = this.#parts;
    this.#readDatabase();
    const onRepeat = (requestId: bigint, repeat: Repeat): void => {
      if (from === memberId) this.#ports.proposals.repeat(requestId, raft.term, repeat);
      else this.#ports.send([repeatMessage({ from: memberId, to: from }, raft.term, requestId, repeat)]);
    };
    // A follower may have applied that entry before this member. Its proposal would then wait for the entry in vain.
    const onWait = (requestId: bigint, name: string): void => {
      const index = this.#deduplicator.unappliedIndexOf(name);
      if (from !== memberId && index !== undefined) onRepeat(requestId, { ...refusedEarlier, index });
    };
    return screenProposals(this.#deduplicator, proposals, onRepeat, onWait);
  }

  /** A leader has not appended a proposal. The client's next read here must see the first attempt. */
  repeatReceived(message: Message): void {
    const { requestId, repeat } = repeatIn(message) ?? {};
    if (requestId === undefined || repeat === undefined) return;
    this.#ports.whenApplied(repeat.index, () => this.#ports.proposals.repeat(requestId, message.logTerm, repeat));
  }

  /** See `Deduplicator.begin`. */
  entryBegins(entry: Entry): Budget | undefined {
    this.#readDatabase();
    const budget = this.#deduplicator.begin(entry);
    if (entry.index > this.#parts.machine.applied.index) storeKey(this.#ports.backend(), this.#deduplicator.applying);
    return budget;
  }

  /** Whether an attempt with the id of the entry that is being applied waits here. */
  get isEntryAwaited(): boolean {
    const name = this.#deduplicator.applying?.name;
    return name !== undefined && this.#ports.proposals.awaitsName(name);
  }

  entryEnded(index: number, requestId: bigint, outcome: Outcome, nowMs: number): void {
    const write = this.#deduplicator.end(index, outcome, nowMs);
    // A skipped entry has no response, but the leader may have one.
    if (write !== undefined && outcome.kind !== "skipped") this.#ports.proposals.settleByName(requestId, write);
  }

  snapshotInstalled(index: number): void {
    this.#deduplicator.skippedTo(index);
    this.#isDatabaseRead = false;
  }

  databaseRepaired(): void {
    this.#deduplicator.forgetAll();
    this.#isDatabaseRead = false;
  }

  /** See `Deduplicator.forgetChosenKeys`. */
  forgetChosenKeys(): void {
    this.#deduplicator.forgetChosenKeys();
  }

  tick(nowMs: number): void {
    this.#readDatabase();
    this.#deduplicator.tick(nowMs);
  }

  #readDatabase(): void {
    if (this.#isDatabaseRead) return;
    this.#isDatabaseRead = true;
    const { clock, machine } = this.#parts;
    const backend = this.#ports.backend();
    const nowMs = clock.now();
    try {
      // A restore that raises the revision also compacts.
      const compaction = backend.get("meta", compactionKey);
      if (compaction !== undefined) this.#deduplicator.distrustBelow(decodeRevisionKey(compaction).main);
      eachStoredKey(backend, clock.wallTime(), (id, ageMs) =>
        this.#deduplicator.remember(id, machine.applied.index, nowMs - ageMs),
      );
    } catch (error) {
      // The member must go on until it is repaired, and then reads the new database.
      if (!isDamage(error)) throw error;
    }
  }

  #hasPeerWithoutSupport(): boolean {
    return this.#ports.supportsRetries() === false;
  }
}
