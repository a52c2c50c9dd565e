/**
 * What a member without a vote checks about itself. It raises no alarm, because that would stop the writes of the whole
 * cluster. It warns above its storage quota, and a replica also measures its lag and decides whether it can serve. See
 * docs/internals/replicas.md.
 */

import type { ReplicaView } from "@etcd-ts/api";
import type { ReadDone } from "../consensus/read-index.js";
import type { Clock, Logger } from "../env.js";

export interface LearnerPorts {
  readonly clock: Pick<Clock, "now">;
  readonly logger: Logger;
  /** The value of `--replica`. */
  readonly hasFlag: boolean;
  /** Below so many free bytes, the disk is short. */
  readonly diskReserveBytes: number;
  /** Undefined until a new member has applied the entry that added it. */
  isLearner(): boolean | undefined;
  isCutOff(): boolean;
  isOverQuota(): boolean;
  isOutOfMemory(): boolean;
  /** A replica that was out of memory serves again only once this is false, so that its clients do not come and go. */
  isNearlyOutOfMemory(): boolean;
  /** The least that is free on the disks of the log and the database; Infinity if that is unknown. */
  diskFreeBytes(): number;
  linearizableRead(done: ReadDone): void;
}

const checkIntervalMs = 1000;
/** A replica serves again only with this multiple of the reserve, so that its clients do not come and go with each commit. */
const resumeFactor = 1.5;

const shortageTexts = {
  disk: "this replica serves no clients because it is short of disk space",
  memory: "this replica serves no clients because it is short of memory",
} as const;

export class LearnerMonitor {
  readonly #ports: LearnerPorts;
  readonly #listeners: (() => void)[] = [];
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #hasWarnedOfVote = false;
  #isOverQuota = false;
  #isCutOff = false;
  #shortage: ReplicaView["shortage"];
  #isReading = false;
  /** When the first read began that has not succeeded yet. */
  #readingSinceMs: number | undefined;
  #lastReadMs = 0;

  constructor(ports: LearnerPorts) {
    this.#ports = ports;
  }

  get isReplica(): boolean {
    return this.#ports.hasFlag && this.#ports.isLearner() === true;
  }

  /** Undefined unless the member is a replica. */
  get view(): ReplicaView | undefined {
    if (!this.isReplica) return undefined;
    const waitedMs = this.#readingSinceMs === undefined ? 0 : this.#ports.clock.now() - this.#readingSinceMs;
    return { lagSeconds: Math.round(Math.max(this.#lastReadMs, waitedMs)) / 1000, shortage: this.#shortage };
  }

  /** Why the replica turns its clients away; undefined while it does not. */
  get refusal(): string | undefined {
    return this.#shortage && shortageTexts[this.#shortage];
  }

  /** Whether the member is a replica that has heard from no leader for an election timeout. */
  get isCutOff(): boolean {
    return this.isReplica && this.#isCutOff;
  }

  /** Whether the member is a replica that has a leader, and enough disk space and memory. */
  get isServing(): boolean {
    return this.isReplica && !this.#isCutOff && this.#shortage === undefined;
  }

  /** Calls `listener` when a replica is cut off or short of something, and when that ends. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  tick(nowMs: number): void {
    const [wasCutOff, shortageBefore] = [this.#isCutOff, this.#shortage];
    this.#isCutOff = this.#ports.isCutOff();
    if (nowMs - this.#checkedAtMs >= checkIntervalMs) {
      this.#checkedAtMs = nowMs;
      this.#checkRole();
      this.#checkQuota();
      this.#checkResources();
      if (this.isReplica) this.#measureLag();
    }
    if (wasCutOff === this.#isCutOff && shortageBefore === this.#shortage) return;
    for (const listener of this.#listeners) listener();
  }

  #checkRole(): void {
    const { logger, hasFlag, isLearner } = this.#ports;
    if (!hasFlag || this.#hasWarnedOfVote || isLearner() !== false) return;
    this.#hasWarnedOfVote = true;
    logger.log("warn", "--replica has no effect, because this member is a voter and counts towards the quorum", {
      advice: "remove the flag, or remove the member and add it again with `etcdctl member add --learner`",
    });
  }

  #checkQuota(): void {
    const { logger, isLearner, isOverQuota } = this.#ports;
    const wasOver = this.#isOverQuota;
    this.#isOverQuota = isLearner() === true && isOverQuota();
    if (!this.#isOverQuota || wasOver) return;
    logger.log("warn", "the database exceeds this learner's storage quota; it goes on, and raises no alarm", {
      advice: "give it the --quota-backend-bytes of the voters",
    });
  }

  #checkResources(): void {
    const shortage = this.isReplica ? this.#findShortage() : undefined;
    if (shortage === this.#shortage) return;
    this.#shortage = shortage;
    if (shortage === undefined) this.#ports.logger.log("info", "this member serves clients again");
    else this.#ports.logger.log("warn", shortageTexts[shortage]);
  }

  #findShortage(): ReplicaView["shortage"] {
    const { diskFreeBytes, diskReserveBytes, isOutOfMemory, isNearlyOutOfMemory } = this.#ports;
    if (diskFreeBytes() < diskReserveBytes * (this.#shortage === "disk" ? resumeFactor : 1)) return "disk";
    return isOutOfMemory() || (this.#shortage === "memory" && isNearlyOutOfMemory()) ? "memory" : undefined;
  }

  /** A heartbeat gives the commit index only up to the end of the replica's own log, so the lag takes a read to find. */
  #measureLag(): void {
    if (this.#isReading) return;
    const { clock, linearizableRead } = this.#ports;
    const beganMs = clock.now();
    this.#readingSinceMs ??= beganMs;
    // Without a leader the read would only time out, and the reads of clients would wait behind it.
    if (this.#isCutOff) return;
    this.#isReading = true;
    linearizableRead((refusal) => {
      this.#isReading = false;
      if (refusal !== undefined) return;
      this.#lastReadMs = clock.now() - beganMs;
      this.#readingSinceMs = undefined;
    });
  }
}
