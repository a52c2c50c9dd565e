/**
 * Applies committed entries, strictly in order, and notifies their callers. Its work in one event-loop iteration is
 * bounded, so that an entry that touches a million keys, or a long log replayed at boot, never holds up ticks and
 * heartbeats.
 *
 * A configuration change takes effect in raft, the member table and the transport in one step, at its place in the log.
 *
 * Source: etcd server/etcdserver/server.go applyEntries, applyConfChange.
 */

import { assert, emptyBytes } from "@etcd-ts/api";
import { decodeConfChange } from "@etcd-ts/api/raftpb";
import { TimeBudget } from "@etcd-ts/grpc";
import { type ConfChange, type ConfState, type Entry, EntryType } from "@etcd-ts/raft";
import {
  type ApplyOptions,
  type Backend,
  type Budget,
  Fetches,
  type Membership,
  type MembershipEffect,
  type Outcome,
  type RowReader,
  type StateMachine,
  storeConfState,
} from "@etcd-ts/store";
import type { Clock } from "../env.js";
import type { Refusal } from "../refusal.js";
import { schedulerOf } from "../scheduler/scheduler.js";

/** What became of a configuration change. */
export type ConfChangeOutcome =
  | { readonly kind: "changed"; readonly effect: MembershipEffect }
  | { readonly kind: "refused"; readonly reason: Refusal };

export interface ApplierPorts {
  /** The work of one event-loop iteration; see `applyUnitsPerTurn`. */
  readonly unitsPerIteration: number;
  readonly clock: Clock;
  readonly machine: StateMachine;
  readonly membership: Membership;
  backend(): AppliedBackend;
  /** The change of membership at `index` is applied only after `done` has been called, in a later iteration. */
  secureCommit(index: number, done: () => void): void;
  /** Puts a change into force in raft; `nodeId` 0 changes nothing. */
  applyConfChange(change: ConfChange): ConfState;
  wantsResult(id: bigint): boolean;
  /** Before a normal entry is applied or skipped. Returns `ApplyOptions.keptRangeBudget`. */
  entryBegins(entry: Entry): Budget | undefined;
  /** After that, and before `applied` and `settle`. */
  entryEnded(entry: Entry, outcome: Outcome): void;
  /** Called when the entry of a request was applied, in `ms` milliseconds, before its result is delivered. */
  applied(entry: Entry, outcome: Outcome, ms: number): void;
  /** The result of a proposal, whoever made it. */
  settle(id: bigint, outcome: Outcome): void;
  settleConfChange(id: bigint, outcome: ConfChangeOutcome): void;
  membershipChanged(effect: MembershipEffect): void;
  /** The first entry of a leader's term was applied. */
  termBegan(): void;
  /** All entries up to `index` were applied; `bytes` is the size of those since the last call. */
  progressed(index: number, term: number, confState: ConfState, bytes: number): void;
}

/** The database that entries are applied to. It never refuses a write, so the applier waits when it falls behind. */
export interface AppliedBackend extends Backend {
  readonly isCongested: boolean;
  /** Called between the slices of an entry; true when the next one has to wait. */
  spill(): boolean;
  whenRelieved(): Promise<void>;
}

/** Entries that were committed together. */
interface CommittedEntries {
  readonly entries: readonly Entry[];
  next: number;
  readonly applied: () => void;
}

/** The work of one event-loop iteration, in units of one or a few microseconds. Clients and peers wait that long. */
export const applyUnitsPerTurn = 3000;
const entryUnits = 3;
/** Rows are fetched for so many entries after the applied one. One look ahead also ends at so many pending rows. */
const entriesAheadMax = 256;
const rowsAheadMax = 1024;
const applyReader: RowReader = { flow: undefined };

export class Applier {
  /**
   * Called with an entry's exception. If it returns true, the state will be replaced: apply halts until then and
   * nothing is thrown.
   */
  onFailure: (error: unknown) => boolean = () => false;
  /** Counts the slices of large entries after their first. */
  resumedSlices = 0;
  readonly #ports: ApplierPorts;
  /** It ends a slice too, since a unit takes much longer in a large index, or when it waits for the disk. */
  readonly #budget: TimeBudget;
  /** One object for all entries. `shouldApply` is set for each entry, and `nowMs` for each iteration. */
  readonly #options: { -readonly [Key in keyof ApplyOptions]: ApplyOptions[Key] };
  readonly #batches: CommittedEntries[] = [];
  /** What the entry under way has found out that it needs. */
  readonly #fetches = new Fetches(applyReader);
  /** What the coming entries need before they begin, by index. */
  readonly #fetchesAhead = new Map<number, Fetches>();
  /** Appended entries whose rows are not fetched yet, because apply is too far behind them. */
  readonly #expected: Entry[] = [];
  #refetchedAtIndex = 0;
  /** The last change of membership whose commit is stored and sent. */
  #securedIndex = 0;
  #index: number;
  #term: number;
  #confState: ConfState;
  #bytes = 0;
  #lookedAtMs = 0;
  #beganMs = 0;
  #scheduled = false;
  #paused = false;
  #halted = false;
  #stopped = false;

  /**
   * `index` and `term` are those of the last entry that need not be applied again, with the configuration at that
   * entry.
   */
  constructor(
    ports: ApplierPorts,
    start: { readonly index: number; readonly term: number; readonly confState: ConfState },
  ) {
    this.#ports = ports;
    this.#budget = schedulerOf(ports.clock)?.budget ?? new TimeBudget(ports.clock);
    this.#options = {
      shouldApply: true,
      wantsResult: (id) => ports.wantsResult(id),
      keptRangeBudget: undefined,
      fetches: this.#fetches,
      nowMs: 0,
    };
    this.#index = start.index;
    this.#term = start.term;
    this.#confState = start.confState;
  }

  /** Index of the last entry applied. */
  get index(): number {
    return this.#index;
  }

  /** Its term, which response headers carry. */
  get term(): number {
    return this.#term;
  }

  /** When the last request was applied: monotonic milliseconds. */
  get appliedAtMs(): number {
    return this.#lookedAtMs;
  }

  get confState(): ConfState {
    return this.#confState;
  }

  get isIdle(): boolean {
    return this.#batches.length === 0;
  }

  /** Takes committed entries; calls `applied` when all of them are. Works at once, within the iteration's budget. */
  enqueue(entries: readonly Entry[], applied: () => void): void {
    this.#batches.push({ entries, next: 0, applied });
    if (this.#batches.length === 1 && !this.#scheduled) this.#run();
  }

  /** The entries are being appended to the log. The rows that they need are read while they replicate. */
  expect(entries: readonly Entry[]): void {
    // A new leader's entries may replace others.
    if (this.#fetchesAhead.size > 0) for (const { index } of entries) this.#fetchesAhead.delete(index);
    const [first] = entries;
    while (first !== undefined && (this.#expected.at(-1)?.index ?? 0) >= first.index) this.#expected.pop();
    if (this.#paused || this.#ports.backend().isCold?.() !== true) return;
    for (const entry of entries) this.#expected.push(entry);
    this.#fetchExpected();
  }

  /** The state was replaced by a snapshot. */
  jumpTo(index: number, term: number, confState: ConfState): void {
    this.#index = index;
    this.#term = term;
    this.#confState = confState;
    this.#halted = false;
    this.#fetchesAhead.clear();
    this.#expected.length = 0;
    this.resume();
  }

  /** Whether `pause` or `halt` is in force. */
  get isPaused(): boolean {
    return this.#paused;
  }

  get isHalted(): boolean {
    return this.#halted;
  }

  /** The state cannot be used: nothing is applied until `jumpTo`. */
  halt(): void {
    this.#halted = true;
    this.#paused = true;
  }

  /** Reports the waiting entries to Raft as applied, since a snapshot that includes them is being installed. */
  dropWaiting(): void {
    for (const { applied } of this.#batches.splice(0)) applied();
  }

  /** Nothing is applied until `resume`; an entry may be left under way. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = this.#halted;
    this.#schedule();
  }

  stop(): void {
    this.#stopped = true;
    this.#batches.length = 0;
  }

  #schedule(after: Fetches = this.#fetches): void {
    if (this.#scheduled || this.#stopped || this.#batches.length === 0) return;
    this.#scheduled = true;
    const run = (): void => {
      this.#scheduled = false;
      this.#run();
    };
    after.whenDone(() => this.#ports.clock.defer(run));
  }

  #run(): void {
    const nowMs = this.#ports.clock.now();
    this.#options.nowMs = nowMs;
    this.#lookedAtMs = nowMs;
    this.#applyUntil(nowMs + this.#budget.turnMs("apply"));
    this.#budget.charge("apply", this.#lookedAtMs - nowMs);
  }

  #applyUntil(endMs: number): void {
    let units = this.#ports.unitsPerIteration;
    if (this.#expected.length > 0 && !this.#paused && !this.#stopped) this.#fetchExpected();
    for (let batch = this.#batches[0]; batch !== undefined; batch = this.#batches[0]) {
      while (batch.next < batch.entries.length) {
        if (this.#stopped || this.#paused) return;
        if (units <= 0 || this.#lookedAtMs >= endMs) {
          this.#budget.measure();
          return this.#schedule();
        }
        const backend = this.#ports.backend();
        if (this.#ports.machine.busy ? backend.spill() : backend.isCongested) return this.#waitForRelief();
        const entry = batch.entries[batch.next] as Entry;
        assert(entry.index === this.#index + 1, "entries are applied once, in order");
        if (entry.type !== EntryType.normal && this.#waitsForCommit(entry)) return;
        const fetches = backend.isCold?.() === true && !this.#ports.machine.busy ? this.#fetchesOf(entry) : undefined;
        if (fetches !== undefined && fetches.pending > 0) {
          // The following entries would otherwise wait for the disk one after the other.
          this.#fetchAhead(this.#batches);
          return this.#schedule(fetches);
        }
        if (!this.#applyOrHalt(entry, units)) {
          if (this.#fetches.pending > 0) this.#fetchAheadAgain(entry);
          return this.#schedule();
        }
        if (this.#fetchesAhead.size > 0) this.#fetchesAhead.delete(entry.index);
        if (entry.type === EntryType.normal) units = this.#ports.machine.budgetLeft;
        units -= entryUnits + (entry.data?.length ?? 0) / 1024;
        batch.next++;
        this.#index = entry.index;
        this.#term = entry.term;
        this.#bytes += entry.data?.length ?? 0;
      }
      this.#batches.shift();
      const bytes = this.#bytes;
      this.#bytes = 0;
      batch.applied();
      this.#ports.progressed(this.#index, this.#term, this.#confState, bytes);
      if (this.#stopped) return;
    }
  }

  #fetchAhead(batches: readonly Pick<CommittedEntries, "entries" | "next">[]): void {
    let rows = 0;
    for (const { entries, next } of batches) {
      for (let at = next; at < entries.length; at++) {
        const entry = entries[at] as Entry;
        if (entry.index > this.#index + entriesAheadMax || rows >= rowsAheadMax) return;
        rows += this.#fetchesOf(entry).pending;
      }
    }
  }

  /**
   * The entry needs rows that were not fetched ahead, as when a watcher has arrived or caught up since. The following entries
   * probably do too, and would wait for the disk one after the other.
   */
  #fetchAheadAgain({ index }: Entry): void {
    if (index === this.#refetchedAtIndex || this.#paused) return;
    this.#refetchedAtIndex = index;
    this.#fetchesAhead.clear();
    this.#fetchAhead(this.#batches);
  }

  /** Raft hands over committed entries a megabyte at a time, so those alone would not reach far enough ahead. */
  #fetchExpected(): void {
    let count = 0;
    let rows = 0;
    for (const entry of this.#expected) {
      if (entry.index > this.#index + entriesAheadMax || rows >= rowsAheadMax) break;
      if (entry.index > this.#index) rows += this.#fetchesOf(entry).pending;
      count++;
    }
    this.#expected.splice(0, count);
  }

  /** The first call for an entry begins them. */
  #fetchesOf(entry: Entry): Fetches {
    let fetches = this.#fetchesAhead.get(entry.index);
    if (fetches === undefined) {
      fetches = new Fetches(applyReader);
      this.#fetchesAhead.set(entry.index, fetches);
      if (entry.type === EntryType.normal) this.#ports.machine.fetchAhead(entry, fetches);
    }
    return fetches;
  }

  /**
   * A member that forgot a change of membership in a crash could wait for the vote of a peer that is gone. And once a
   * leader has applied a removal, it can no longer tell the removed member of the commit.
   */
  #waitsForCommit({ index }: Entry): boolean {
    const { secureCommit, machine } = this.#ports;
    if (index <= Math.max(this.#securedIndex, machine.applied.index)) return false;
    this.#scheduled = true;
    secureCommit(index, () => {
      this.#securedIndex = index;
      this.#scheduled = false;
      this.#schedule();
    });
    return true;
  }

  /** A failed commit also ends the wait; it stops the member by itself. */
  #waitForRelief(): void {
    this.#scheduled = true;
    void this.#ports
      .backend()
      .whenRelieved()
      .then(() => {
        this.#scheduled = false;
        this.#schedule();
      });
  }

  /**
   * An entry that throws, as on a damaged row, has no result and may be applied in part. Neither it nor a later one may
   * be applied, also in a program that lives on after its member has failed.
   */
  #applyOrHalt(entry: Entry, units: number): boolean {
    try {
      return this.#apply(entry, units);
    } catch (error) {
      if (this.onFailure(error)) {
        this.halt();
        return false;
      }
      this.#stopped = true;
      throw error;
    }
  }

  /** False when the entry was begun and goes on in the next iteration. */
  #apply(entry: Entry, units: number): boolean {
    const shouldApply = entry.index > this.#ports.machine.applied.index;
    if (entry.type === EntryType.normal) return this.#applyNormal(entry, shouldApply, units);
    if (entry.type === EntryType.confChangeV2)
      throw new Error("assertion failed: etcd proposes version 1 changes only");
    this.#applyConfChange(entry, shouldApply);
    return true;
  }

  #applyNormal(entry: Entry, shouldApply: boolean, units: number): boolean {
    const { machine } = this.#ports;
    this.#options.shouldApply = shouldApply;
    // The clock is read once for each entry: one entry's end time is the next one's start time.
    if (!machine.busy) {
      this.#beganMs = this.#lookedAtMs;
      this.#options.keptRangeBudget = this.#ports.entryBegins(entry);
    } else this.resumedSlices++;
    const outcome = machine.busy ? machine.resume(units) : machine.apply(entry, this.#options, units);
    if (outcome === undefined) return false;
    this.#ports.entryEnded(entry, outcome);
    if (outcome.kind === "empty") this.#ports.termBegan();
    else if (outcome.kind !== "skipped") {
      this.#lookedAtMs = this.#ports.clock.now();
      this.#ports.applied(entry, outcome, this.#lookedAtMs - this.#beganMs);
      this.#ports.settle(machine.requestId, outcome);
    }
    return true;
  }

  #applyConfChange(entry: Entry, shouldApply: boolean): void {
    const { id, type, nodeId, context = emptyBytes } = decodeConfChange(entry.data ?? emptyBytes);
    const change = { type, nodeId, context } as ConfChange;
    if (!shouldApply) {
      // The member table is ahead of the log that is replayed: raft's configuration was made from it.
      this.#ports.applyConfChange({ ...change, nodeId: 0n });
      return;
    }
    const refusal = this.#ports.membership.refusal({ type, nodeId, context });
    const confState = this.#ports.applyConfChange(refusal === undefined ? change : { ...change, nodeId: 0n });
    if (refusal !== undefined) {
      this.#ports.machine.sealEntry(entry.index, entry.term);
      this.#ports.settleConfChange(id, { kind: "refused", reason: refusal });
      return;
    }
    const effect = this.#ports.membership.apply({ type, nodeId, context });
    this.#confState = confState;
    storeConfState(this.#ports.backend(), confState);
    this.#ports.machine.sealEntry(entry.index, entry.term);
    this.#ports.membershipChanged(effect);
    this.#ports.settleConfChange(id, { kind: "changed", effect });
  }
}
