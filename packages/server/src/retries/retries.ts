/** Connects the deduplicator with this member's proposals, its applier and its peers. */

import type { WriteId } from "@etcd-ts/api";
import type { Entry, Message, RawNode } from "@etcd-ts/raft";
import type { Budget, Outcome, StateMachine } from "@etcd-ts/store";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { type AppliedWrite, Deduplicator } from "./deduplicator.js";
import { type Repeat, repeatIn, repeatMessage } from "./peer-messages.js";
import { screenProposals } from "./proposal-screen.js";
import type { WriteResult } from "./results.js";

export interface RetriesParts {
  readonly memberId: bigint;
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
    return screenProposals(this.#deduplicator, proposals, (requestId, repeat) => {
      if (from === memberId) this.#ports.proposals.repeat(requestId, raft.term, repeat);
      else this.#ports.send([repeatMessage({ from: memberId, to: from }, raft.term, requestId, repeat)]);
    });
  }

  /** A leader has not appended a proposal. The client's next read here must see the first attempt. */
  repeatReceived(message: Message): void {
    const { requestId, repeat } = repeatIn(message) ?? {};
    if (requestId === undefined || repeat === undefined) return;
    this.#ports.whenApplied(repeat.index, () => this.#ports.proposals.repeat(requestId, message.logTerm, repeat));
  }

  /** See `Deduplicator.begin`. */
  entryBegins(entry: Entry): Budget | undefined {
    return this.#deduplicator.begin(entry);
  }

  /** Whether an attempt with the id of the entry that is being applied waits here. */
  get isEntryAwaited(): boolean {
    const name = this.#deduplicator.applyingName;
    return name !== undefined && this.#ports.proposals.awaitsName(name);
  }

  entryEnded(index: number, requestId: bigint, outcome: Outcome, nowMs: number): void {
    const write = this.#deduplicator.end(index, outcome, nowMs);
    // A skipped entry has no response, but the leader may have one.
    if (write !== undefined && outcome.kind !== "skipped") this.#ports.proposals.settleByName(requestId, write);
  }

  snapshotInstalled(index: number): void {
    this.#deduplicator.skippedTo(index);
  }

  databaseRepaired(): void {
    this.#deduplicator.forgetAll();
  }

  /** See `Deduplicator.forgetChosenKeys`. */
  forgetChosenKeys(): void {
    this.#deduplicator.forgetChosenKeys();
  }

  tick(nowMs: number): void {
    this.#deduplicator.tick(nowMs);
  }

  #hasPeerWithoutSupport(): boolean {
    return this.#ports.supportsRetries() === false;
  }
}
