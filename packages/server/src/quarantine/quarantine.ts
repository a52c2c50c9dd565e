/**
 * What this member may do with its data now: the table of data-state.ts, applied to their state and to the alarms. A
 * member is quarantined while it may not serve: its data are damaged, or a CORRUPT alarm names it.
 *
 * A quarantined member refuses requests for its data (rpc/rules.ts), sends no snapshots, is not ready, and hands
 * leadership to another voter. It still votes and appends, so the cluster keeps its quorum. What it finds itself raises
 * no alarm, which would stop the writes of the healthy members, and starts a repair (repair/repairer.ts).
 *
 * A member with no healthy peer raises the alarm and serves the rows that pass their checksums, unless apply has halted.
 */

import type { RepairState } from "@etcd-ts/api";
import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import type { Status } from "@etcd-ts/raft";
import type { AlarmStore, Membership } from "@etcd-ts/store";
import type { Clock, Logger, Timer } from "../env.js";
import type { DatabaseDamagedError } from "../storage/checksums/damage.js";
import type { DamageFinding } from "../storage/data-record.js";
import { type DataAction, permits } from "./data-state.js";
import type { DataStateKeeper } from "./data-state-keeper.js";

export interface QuarantinePorts {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly data: DataStateKeeper;
  readonly alarms: Pick<AlarmStore, "get">;
  readonly membership: Pick<Membership, "voters">;
  isLeader(): boolean;
  /** Returns what the leader knows of the other members. */
  progress(): Status["progress"];
  isConnected(id: bigint): boolean;
  /** See `LeadershipPorts.successor`. */
  successor(ids: readonly bigint[]): bigint | undefined;
  /** Calls `done` when the transfer has succeeded or failed. */
  moveLeader(to: bigint, done: () => void): void;
  raiseCorrupt(done: () => void): void;
  /** See `RawNode.avoidLeadership`. */
  avoidLeadership(avoids: boolean): void;
  stepDown(): void;
}

/** How often a quarantined member looks whether it leads. */
const checkEveryMs = 250;

export class Quarantine {
  /** Called when this member has found its data to be wrong, perhaps within a read. */
  onFinding: () => void = () => {};
  readonly #ports: QuarantinePorts;
  readonly #listeners = new Set<() => void>();
  #hasFailedChecksum: boolean;
  /** Apply has halted, so that not even the rows that pass their checksums can be served. */
  #isHalted = false;
  #isWithoutDatabase = false;
  #outvotedCount = 0;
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
    this.#hasFailedChecksum = ports.data.finding?.kind === "checksum";
  }

  /** The durable state of the data. */
  get data(): DataStateKeeper {
    return this.#ports.data;
  }

  may(action: DataAction): boolean {
    return permits(this.data.state, action, { isAlarmed: this.#alarmed().includes(this.#ports.memberId) });
  }

  /** `!may("serve")`, as of the last `update`. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** Whether reads of keys are refused even where the rows pass their checksums. */
  get refusesReads(): boolean {
    return this.#isActive && !this.#servesIntactRows;
  }

  /** Whether apply has halted, or a repair pauses it until its copy has arrived. */
  get holdsUpApply(): boolean {
    return this.#isHalted || this.#repairState === "waiting" || this.#repairState === "copying";
  }

  /** The member has started on a placeholder (bootstrap/placeholder.ts). */
  get isWithoutDatabase(): boolean {
    return this.#isWithoutDatabase;
  }

  get isOnlyVoter(): boolean {
    const { membership, memberId } = this.#ports;
    return !this.#isWithoutDatabase && membership.voters().every(({ id }) => id === memberId);
  }

  /** It is undefined while there is nothing to repair. */
  get repairState(): RepairState | undefined {
    return this.#repairState;
  }

  set repairState(state: RepairState | undefined) {
    this.#repairState = this.finding === undefined ? undefined : state;
    this.update();
  }

  /** What this member itself has found to be wrong with its data. */
  get finding(): string | undefined {
    return this.data.finding?.text;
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
    this.#found({ kind: "checksum", text: this.isOnlyVoter ? error.message : withoutAdvice(error) });
  }

  /** An entry or a commit has met damage, so the state in memory is incomplete. */
  halted(error: DatabaseDamagedError): void {
    if (!this.#hasFailedChecksum) this.damaged(error);
    this.#isHalted = true;
    this.#ports.logger.log("error", "apply has halted until the database is repaired", { error: withoutAdvice(error) });
    this.update();
  }

  /** The database could not be opened. */
  startedWithoutDatabase(cause: Error): void {
    this.#isWithoutDatabase = true;
    this.#isHalted = true;
    this.#found({ kind: "checksum", text: withoutAdvice(cause) });
  }

  /** Since the member's start. */
  get outvotedCount(): number {
    return this.#outvotedCount;
  }

  /** The majority of the cluster has other data. */
  outvoted(finding: string): void {
    this.#outvotedCount++;
    this.#found({ kind: "outvoted", text: finding });
  }

  /** A snapshot of the leader or a repair has replaced all data, the alarms included. */
  databaseReplaced(): void {
    this.#hasFailedChecksum = false;
    this.#isHalted = false;
    this.#isWithoutDatabase = false;
    this.#repairState = undefined;
    this.data.replaced();
    this.update();
  }

  /** Call this at the start, and whenever the alarms may have changed. */
  update(): void {
    const { clock, logger } = this.#ports;
    this.#ports.avoidLeadership(!this.may("lead") && !this.isOnlyVoter && !this.#servesIntactRows);
    const isActive = !this.may("serve");
    if (isActive === this.#isActive) return;
    this.#isActive = isActive;
    if (!isActive) logger.log("info", "quarantine ended; this member serves its data again");
    else logger.log("error", quarantined, { error: this.finding ?? "a CORRUPT alarm names this member" });
    clock.defer(() => {
      if (this.#stopped) return;
      for (const listener of this.#listeners) listener();
      this.#check();
    });
  }

  /** A copy has arrived, which a leader cannot install. With another voter, it hands over by itself. */
  stepDownIfAlone(): void {
    const { memberId, isLeader, progress, stepDown } = this.#ports;
    if (isLeader() && progress().every(({ id, isLearner }) => id === memberId || isLearner)) stepDown();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #found(finding: DamageFinding): void {
    const isFirst = this.finding === undefined;
    this.data.damaged(finding);
    // Otherwise `update` logs it.
    if (isFirst && this.#isActive) this.#ports.logger.log("error", quarantined, { error: finding.text });
    this.update();
    if (isFirst) this.onFinding();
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

  /** The connected voter with the longest log that no alarm names, or a preferred one that is as good. */
  #nextSuccessor(): bigint | undefined {
    const { memberId, progress, isConnected } = this.#ports;
    const alarmed = this.#alarmed();
    const candidates = progress()
      .filter(({ id, isLearner }) => id !== memberId && !isLearner && !alarmed.includes(id) && isConnected(id))
      .sort((left, right) => right.match - left.match);
    if (candidates.every(({ id }) => this.#asked.has(id))) this.#asked.clear();
    const ids = candidates.map(({ id }) => id).filter((id) => !this.#asked.has(id));
    const successor = this.#ports.successor(ids) ?? ids[0];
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
    return this.data.finding?.kind === "checksum" && !this.#isHalted && this.#hasNoHealthyPeer;
  }
}

/** The advice is for a member that cannot repair itself. */
function withoutAdvice({ message }: Error): string {
  return message.split(". No data was deleted.")[0] ?? message;
}

const quarantined = "this member's data is corrupt; it is quarantined";
