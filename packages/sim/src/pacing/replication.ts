/** What Raft costs and waits for, without elections: batches, links, the syncs of a quorum, and apply in its share of the time. */

import { costs } from "./costs.js";
import type { EventLoop } from "./event-loop.js";

export interface Entry {
  readonly proposer: number;
  readonly bytes: number;
  /** The CPU time that applying it takes. */
  readonly applyMs: number;
  /** Called on its proposer. */
  applied(): void;
}

/** They may change during a run. */
export interface Hardware {
  syncMs(): number;
  diskBytesPerMs: number;
  peerLinkMs: number;
}

/** See `writeBytesMax` of the WAL, and `applyUnitsPerTurn`. */
const walWriteBytesMax = 4 << 20;
const applySliceMs = 12;

export class Replica {
  committed = 0;
  applied = 0;
  /** Of the entry that was applied last. */
  applyMs = 0;
  onApplied: (entry: Entry) => void = () => {};
  readonly #index: number;
  readonly #loop: EventLoop;
  /** The first is the leader. */
  readonly #all: readonly Replica[];
  readonly #hardware: Hardware;
  readonly #log: Entry[] = [];
  readonly #proposed: Entry[] = [];
  #stable = 0;
  #isSyncing = false;
  #isApplying = false;
  /** On the leader: what each member has synced, and what the followers have been sent. */
  readonly #matched = [0, 0, 0];
  readonly #sent = { length: 0, committed: 0, isDue: false };
  readonly #unconfirmed: (() => void)[] = [];
  #isConfirming = false;
  readonly #confirmed: { readonly index: number; readonly reads: readonly (() => void)[] }[] = [];

  constructor(index: number, loop: EventLoop, all: readonly Replica[], hardware: Hardware) {
    this.#index = index;
    this.#loop = loop;
    this.#all = all;
    this.#hardware = hardware;
  }

  propose(entry: Entry): void {
    if (this.#proposed.push(entry) > 1) return;
    this.#loop.defer(() => {
      const entries = this.#proposed.splice(0);
      this.#send(this.#leader, entries, () => this.#leader.#append(entries));
    });
  }

  /** ReadIndex, for one batch of reads at a time. */
  confirm(read: () => void): void {
    this.#unconfirmed.push(read);
    if (!this.#isConfirming) this.#loop.defer(() => this.#confirmNext());
    this.#isConfirming = true;
  }

  get #leader(): Replica {
    return this.#all[0] as Replica;
  }

  #confirmNext(): void {
    const reads = this.#unconfirmed.splice(0);
    this.#isConfirming = reads.length > 0;
    if (reads.length === 0) return;
    const leader = this.#leader;
    this.#send(leader, [], () => {
      const index = leader.committed;
      let acks = 0;
      const respond = (): void => {
        if (++acks > 1) return;
        leader.#send(this, [], () => {
          this.#confirmed.push({ index, reads });
          this.#releaseReads();
          this.#confirmNext();
        });
      };
      for (const follower of this.#all.slice(1)) leader.#send(follower, [], () => follower.#send(leader, [], respond));
    });
  }

  #releaseReads(): void {
    while ((this.#confirmed[0]?.index ?? Number.POSITIVE_INFINITY) <= this.applied)
      for (const read of this.#confirmed.shift()?.reads ?? []) read();
  }

  #send(to: Replica, entries: readonly Entry[], receive: () => void): void {
    if (to === this) return receive();
    const cpuMs = entries.reduce<number>((ms, { bytes }) => ms + costs.entry + bytes * costs.entryByte, costs.message);
    this.#loop.spend(cpuMs);
    const arrive = (): void => {
      to.#loop.spend(cpuMs);
      receive();
    };
    this.#loop.emit(this.#hardware.peerLinkMs, () => to.#loop.post(arrive));
  }

  #append(entries: readonly Entry[]): void {
    for (const entry of entries) this.#log.push(entry);
    if (this.#index === 0) this.#broadcast();
    this.#loop.defer(() => this.#sync());
  }

  #broadcast(): void {
    const sent = this.#sent;
    if (sent.isDue) return;
    sent.isDue = true;
    this.#loop.defer(() => {
      const [entries, committed] = [this.#log.slice(sent.length), this.committed];
      Object.assign(sent, { length: this.#log.length, committed, isDue: false });
      for (const follower of this.#all.slice(1)) {
        this.#send(follower, entries, () => {
          follower.#append(entries);
          follower.#commit(committed);
        });
      }
    });
  }

  #sync(): void {
    if (this.#isSyncing || this.#stable === this.#log.length) return;
    this.#isSyncing = true;
    let [index, bytes] = [this.#stable, 0];
    while (index < this.#log.length && bytes < walWriteBytesMax) bytes += (this.#log[index++] as Entry).bytes;
    this.#loop.spend(costs.message + bytes * costs.walByte);
    this.#loop.setTimer(this.#hardware.syncMs() + bytes / this.#hardware.diskBytesPerMs, () => {
      this.#isSyncing = false;
      this.#stable = index;
      this.#send(this.#leader, [], () => this.#leader.#acknowledged(this.#index, index));
      this.#sync();
      this.#commit(this.committed);
    });
  }

  #acknowledged(member: number, index: number): void {
    this.#matched[member] = index;
    const committed = this.#matched.toSorted((a, b) => a - b)[1] as number;
    if (committed <= this.committed) return;
    this.#broadcast();
    this.#commit(committed);
  }

  #commit(index: number): void {
    this.committed = index;
    if (this.#isApplying || !this.#mayApply) return;
    this.#isApplying = true;
    this.#loop.defer(() => this.#apply());
  }

  get #mayApply(): boolean {
    return this.applied < Math.min(this.committed, this.#stable);
  }

  /** As `Applier` does. */
  #apply(): void {
    const loop = this.#loop;
    const beganMs = loop.now();
    const endMs = beganMs + loop.budget.turnMs("apply");
    for (let sliceMs = 0; this.#mayApply && loop.now() < endMs && sliceMs < applySliceMs;) {
      const entry = this.#log[this.applied++] as Entry;
      const entryBeganMs = loop.now();
      loop.spend(entry.applyMs);
      sliceMs += entry.applyMs;
      this.applyMs = loop.now() - entryBeganMs;
      this.onApplied(entry);
    }
    loop.budget.charge("apply", loop.now() - beganMs);
    this.#releaseReads();
    this.#isApplying = this.#mayApply;
    if (!this.#isApplying) return;
    loop.budget.measure();
    loop.defer(() => this.#apply());
  }
}
