/**
 * Whether this member's data is known to be wrong, and what follows from that. It is known when a row has failed its
 * checksum, when the majority of the cluster has other data, or while a CORRUPT alarm names this member.
 *
 * A quarantined member refuses requests for its data (rpc/rules.ts), sends no snapshots, is not ready, and hands
 * leadership to another voter. It still votes and appends, so the cluster keeps its quorum. What it finds itself raises
 * no alarm, which would stop the writes of the healthy members, and starts a repair (repair/repairer.ts).
 *
 * A member with no healthy peer raises the alarm and serves the rows that pass their checksums, unless apply has halted.
 */

import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { RepairState } from "@etcd-ts/api/internal";
import type { Status } from "@etcd-ts/raft";
import type { AlarmStore, Membership } from "@etcd-ts/store";
import type { Clock, Logger, Timer } from "../env.js";
import type { DatabaseDamagedError } from "../storage/checksums/damage.js";

export interface QuarantinePorts {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly alarms: Pick<AlarmStore, "get">;
  readonly membership: Pick<Membership, "voters">;
  isLeader(): boolean;
  /** What the leader knows of the other members. */
  progress(): Status["progress"];
  isConnected(id: bigint): boolean;
  /** Calls `done` when the transfer has succeeded or failed. */
  moveLeader(to: bigint, done: () => void): void;
  raiseCorrupt(done: () => void): void;
  /** See `RawNode.avoidLeadership`. */
  avoidLeadership?(avoids: boolean): void;
}

/** How often a quarantined member looks whether it leads. */
const checkEveryMs = 250;

export class Quarantine {
  /** Called when this member has found its data to be wrong, perhaps within a read. */
  onFinding: () => void = () => {};
  readonly #ports: QuarantinePorts;
  readonly #listeners = new Set<() => void>();
  #finding: string | undefined;
  #hasFailedChecksum = false;
  /** Rows that pass their checksums cannot be served either: they differ from the majority's, or apply has halted. */
  #isUnusable = false;
  #isWithoutDatabase = false;
  #repairState: RepairState | undefined;
  #checksumFailures = 0;
  #isActive = false;
  #timer: Timer | undefined;
  /** A transfer or an alarm is under way. */
  #isBusy = false;
  /** The voters that were asked to lead. Each is asked once before any is asked again: it may be quarantined, too. */
  readonly #asked = new Set<bigint>();
  #stopped = false;

  constructor(ports: QuarantinePorts) {
    this.#ports = ports;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  /** Whether reads of keys are refused even where the rows pass their checksums. */
  get refusesReads(): boolean {
    return this.#isActive && !this.#servesIntactRows;
  }

  /** The member has started on a placeholder (bootstrap/placeholder.ts). */
  get isWithoutDatabase(): boolean {
    return this.#isWithoutDatabase;
  }

  get isOnlyVoter(): boolean {
    const { membership, memberId } = this.#ports;
    return !this.#isWithoutDatabase && membership.voters().every(({ id }) => id === memberId);
  }

  /** Undefined while there is nothing to repair. */
  get repairState(): RepairState | undefined {
    return this.#repairState;
  }

  set repairState(state: RepairState | undefined) {
    this.#repairState = this.#finding === undefined ? undefined : state;
    this.update();
  }

  /** What this member itself has found to be wrong with its data. */
  get finding(): string | undefined {
    return this.#finding;
  }

  /** Whether a row of the live database has failed its checksum. */
  get hasFailedChecksum(): boolean {
    return this.#hasFailedChecksum;
  }

  /** Reads that have found damage since the start. */
  get checksumFailures(): number {
    return this.#checksumFailures;
  }

  /** Called soon after `isActive` has changed, outside of the read that found the damage. Returns what ends that. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A read of the database has failed its check. */
  damaged(error: DatabaseDamagedError): void {
    this.#checksumFailures++;
    this.#hasFailedChecksum = true;
    this.#found(this.isOnlyVoter ? error.message : withoutAdvice(error));
  }

  /** An entry or a commit has met damage, so the state in memory is incomplete. */
  halted(error: DatabaseDamagedError): void {
    if (!this.#hasFailedChecksum) this.damaged(error);
    this.#isUnusable = true;
    this.#ports.logger.log("error", "apply has halted until the database is repaired", { error: withoutAdvice(error) });
    this.update();
  }

  /** The database could not be opened. */
  startedWithoutDatabase(cause: Error): void {
    this.#isWithoutDatabase = true;
    this.#isUnusable = true;
    this.#found(withoutAdvice(cause));
  }

  /** The majority of the cluster has other data. */
  outvoted(finding: string): void {
    this.#isUnusable = true;
    this.#found(finding);
  }

  /** A snapshot of the leader or a repair has replaced all data, the alarms included. */
  databaseReplaced(): void {
    this.#finding = undefined;
    this.#hasFailedChecksum = false;
    this.#isUnusable = false;
    this.#isWithoutDatabase = false;
    this.#repairState = undefined;
    this.update();
  }

  /** To be called at the start, and whenever the alarms may have changed. */
  update(): void {
    const { memberId, clock, logger } = this.#ports;
    this.#ports.avoidLeadership?.(this.#finding !== undefined && !this.isOnlyVoter && !this.#servesIntactRows);
    const isActive = this.#finding !== undefined || this.#alarmed().includes(memberId);
    if (isActive === this.#isActive) return;
    this.#isActive = isActive;
    if (!isActive) logger.log("info", "quarantine ended; this member serves its data again");
    else if (this.#finding === undefined)
      logger.log("error", quarantined, { error: "a CORRUPT alarm names this member" });
    clock.defer(() => {
      if (this.#stopped) return;
      for (const listener of this.#listeners) listener();
      this.#check();
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #found(finding: string): void {
    if (this.#finding !== undefined) return;
    this.#finding = finding;
    this.#ports.logger.log("error", quarantined, { error: finding });
    this.update();
    this.onFinding();
  }

  #check(): void {
    this.#timer?.cancel();
    if (!this.#isActive) return;
    const { memberId, clock, isLeader, raiseCorrupt, moveLeader } = this.#ports;
    this.#timer = clock.setTimer(checkEveryMs, () => this.#check());
    if (this.#isBusy || !isLeader()) return;
    const done = (): void => {
      this.#isBusy = false;
    };
    const successor = this.#servesIntactRows ? undefined : this.#nextSuccessor();
    if (successor !== undefined) {
      this.#isBusy = true;
      moveLeader(successor, done);
    } else if (this.#hasNoHealthyPeer && !this.#isWithoutDatabase && !this.#alarmed().includes(memberId)) {
      this.#isBusy = true;
      raiseCorrupt(done);
    }
  }

  /** The connected voter with the longest log that no alarm names. */
  #nextSuccessor(): bigint | undefined {
    const { memberId, progress, isConnected } = this.#ports;
    const alarmed = this.#alarmed();
    const candidates = progress()
      .filter(({ id, isLearner }) => id !== memberId && !isLearner && !alarmed.includes(id) && isConnected(id))
      .sort((left, right) => right.match - left.match);
    if (candidates.every(({ id }) => this.#asked.has(id))) this.#asked.clear();
    const successor = candidates.find(({ id }) => !this.#asked.has(id))?.id;
    if (successor !== undefined) this.#asked.add(successor);
    return successor;
  }

  #alarmed(): readonly bigint[] {
    return this.#ports.alarms.get(AlarmType.CORRUPT).map(({ memberId }) => memberId);
  }

  get #hasNoHealthyPeer(): boolean {
    return this.#repairState === "no-healthy-peer" || this.isOnlyVoter;
  }

  get #servesIntactRows(): boolean {
    return this.#hasFailedChecksum && !this.#isUnusable && this.#hasNoHealthyPeer;
  }
}

/** The advice is for a member that cannot repair itself. */
function withoutAdvice({ message }: Error): string {
  return message.split(". No data was deleted.")[0] ?? message;
}

const quarantined = "this member's data is corrupt; it is quarantined";
