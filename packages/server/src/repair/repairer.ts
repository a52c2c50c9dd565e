/**
 * Replaces the database of a member that has found it to be wrong (quarantine/quarantine.ts) with a healthy peer's copy.
 *
 * Raft ignores a snapshot at or below the commit index, so the copy is fetched outside it, and the log, the term and
 * the vote stay as they are. Apply is paused from the request on, and the copy is at least as new as what was applied.
 * It is installed only when the durable log holds its last entry for good. The result is the state of a member that has
 * just restarted: a database that the log reaches, and entries that apply skips up to the database's index.
 */

import { damageAdvice, type RepairState } from "@etcd-ts/api";
import type { Timer } from "../env.js";
import type { Member } from "../member/member.js";
import type { CopyPosition } from "../member/snapshot-installer.js";
import { counted } from "../peers/body.js";
import { hexId } from "../peers/identity.js";
import type { CopyFetcher, Fetched, WantedCopy } from "./copy-fetcher.js";
import { type RepairPeer, textOf } from "./protocol.js";

export interface RepairerPorts {
  readonly member: Pick<
    Member,
    "clock" | "installer" | "isLeader" | "leader" | "logger" | "memberId" | "membership" | "metrics" | "quarantine"
  >;
  readonly fetcher: Pick<CopyFetcher, "fetch" | "abort">;
  /** The other members. One whose address is not known yet has no URLs. */
  peers(): readonly RepairPeer[];
  /** The member cannot go on. */
  failed(error: Error): void;
}

const retryMsMin = 100;
const retryMsMax = 5000;
/** A transfer that failed adds its own duration to the wait, up to this, so that a bad disk does not keep peers busy. */
const penaltyMsMax = 300_000;
/** More repairs than this, each within `relapseMs` of the one before, are delayed more and more. */
const promptRepairsMax = 3;
const relapseMs = 600_000;
/** How long a complete copy waits for the log to reach it, and how often that is checked. */
const installMsMax = 60_000;
const pollMs = 20;
/** Peers that are only starting or dialling are not worth a warning. */
const quietMs = 5000;
/** The same failure is logged again after this long. */
const repeatLogMs = 60_000;
/** Entries that are not applied stay in memory. A member that has appended this much without applying stops. */
const backlogBytesMax = 2 * 2 ** 30;
const backlogCheckMs = 1000;

export class Repairer {
  readonly #ports: RepairerPorts;
  readonly #member: RepairerPorts["member"];
  #running: Promise<void> | undefined;
  #wake: () => void = () => {};
  #backlogTimer: Timer | undefined;
  #waiting: { resolve(): void; reject(error: Error): void }[] = [];
  #recent = { repairs: 0, endedMs: Number.NEGATIVE_INFINITY };
  #logged = { text: "", atMs: 0 };
  #rounds = 0;
  #beganMs = 0;
  #stopped = false;

  constructor(ports: RepairerPorts) {
    this.#ports = ports;
    this.#member = ports.member;
  }

  /** Call this once the member runs. */
  start(): void {
    this.#member.quarantine.onFinding = () => this.#member.clock.defer(() => this.#begin());
    this.#begin();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#backlogTimer?.cancel();
    this.#wake();
    this.#ports.fetcher.abort();
    if (this.#running === undefined) return;
    await this.#member.installer.files.stop();
    await this.#running;
  }

  /**
   * Resolves when the member knows of no damage, or has no healthy peer and serves its intact rows. Rejects when it stops,
   * or cannot serve and is the only voter. Any other member waits, because the quorum may need its vote.
   */
  whenWhole(): Promise<void> {
    if (this.#member.quarantine.finding === undefined) return Promise.resolve();
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  /** There is a new peer to ask. */
  retryNow(): void {
    this.#wake();
  }

  get #isNeeded(): boolean {
    return !this.#stopped && this.#member.quarantine.finding !== undefined;
  }

  #begin(): void {
    if (this.#running !== undefined || !this.#isNeeded) return;
    this.#running = this.#run()
      .catch((error: unknown) => this.#ports.failed(error instanceof Error ? error : new Error(String(error))))
      .finally(() => {
        this.#running = undefined;
        this.#backlogTimer?.cancel();
        const stopped = this.#member.quarantine.finding === undefined ? undefined : "stopped before it was repaired";
        if (stopped === undefined || this.#stopped) this.#settleWaiting(stopped);
        this.#begin();
      });
  }

  async #run(): Promise<void> {
    const { clock, logger, metrics } = this.#member;
    const beganMs = clock.now();
    this.#beganMs = beganMs;
    this.#watchBacklog(metrics.walWriteBytes);
    const repairs = beganMs - this.#recent.endedMs < relapseMs ? this.#recent.repairs : 0;
    this.#setState("waiting");
    if (repairs >= promptRepairsMax) {
      const delayMs = Math.min(1000 * 2 ** (repairs - promptRepairsMax), penaltyMsMax);
      logger.log("warn", "the database is damaged again and again; check the disk", { repairs, "delay-ms": delayMs });
      await this.#sleep(delayMs);
    }
    for (let failures = 0; this.#isNeeded; failures++) {
      const penaltyMs = await this.#round();
      if (this.#isNeeded) await this.#sleep(Math.min(retryMsMin * 2 ** failures, retryMsMax) + penaltyMs);
    }
    if (this.#stopped) return;
    this.#setState(undefined);
    metrics.repair.completed++;
    this.#recent = { repairs: repairs + 1, endedMs: clock.now() };
    logger.log("info", "repaired the database", { took: `${((clock.now() - beganMs) / 1000).toFixed(3)}s` });
  }

  /**
   * Asks each peer for confirmed data, until the member is repaired. Then it asks those with unconfirmed data, unless it
   * was outvoted. Returns the milliseconds to add to the next wait.
   */
  async #round(): Promise<number> {
    const { clock, metrics, quarantine } = this.#member;
    const outcomes = new Map<bigint, Exclude<Fetched, CopyPosition>>();
    let penaltyMs = 0;
    const requests = (quarantine.isOnlyVoter ? [] : this.#sources()).map((peer) => ({ peer, needsConfirmed: true }));
    for (const { peer, needsConfirmed } of requests) {
      if (!needsConfirmed && quarantine.data.finding?.kind === "outvoted") break;
      const beganMs = clock.now();
      const outcome = await this.#repairFrom(peer, { needsConfirmed });
      if (outcome === undefined || !this.#isNeeded) return 0;
      outcomes.set(peer.id, outcome);
      if (outcome.kind === "unconfirmed" && needsConfirmed) requests.push({ peer, needsConfirmed: false });
      if (outcome.kind !== "failed") continue;
      metrics.repair.failures++;
      penaltyMs += clock.now() - beganMs;
    }
    this.#report(outcomes);
    return Math.min(penaltyMs, penaltyMsMax);
  }

  /**
   * Followers come first, since the leader has more to do, and each round begins with another one. Learners come last,
   * since they may be slow or far away.
   */
  #sources(): readonly RepairPeer[] {
    const { leader, membership } = this.#member;
    const peers = this.#ports.peers();
    const learners = peers.filter(({ id }) => id !== leader && membership.member(id)?.isLearner === true);
    const followers = peers.filter((peer) => peer.id !== leader && !learners.includes(peer));
    const first = this.#rounds++ % Math.max(followers.length, 1);
    const leaders = peers.filter(({ id }) => id === leader);
    return [...followers.slice(first), ...followers.slice(0, first), ...leaders, ...learners];
  }

  /** Resolves with undefined when the copy was installed. */
  async #repairFrom(
    peer: RepairPeer,
    { needsConfirmed }: Pick<WantedCopy, "needsConfirmed">,
  ): Promise<Exclude<Fetched, CopyPosition> | undefined> {
    const { installer, logger, metrics, quarantine } = this.#member;
    const { indexMin, rows } = installer.pauseForCopy();
    let hasBegun = false;
    try {
      const fetched = await this.#ports.fetcher.fetch(peer, { indexMin, needsConfirmed }, (body, index, source) => {
        hasBegun = true;
        this.#setState("copying");
        logger.log("info", "receiving a copy of the database", { "remote-peer-id": hexId(peer.id), index });
        const pieces = counted(body, (bytes) => {
          metrics.repair.receivedBytes += bytes;
        });
        return installer.files.receive(pieces, index, rows, (directory) =>
          quarantine.data.recordCopy(directory, source, { hasKeys: false }),
        );
      });
      if (fetched.kind !== "copy") return fetched;
      const obstacle = await this.#awaitInstallable(fetched);
      if (obstacle !== undefined) return { kind: "failed", error: obstacle };
      await installer.installCopy(fetched.index, rows);
      return undefined;
    } finally {
      installer.resume();
      // The next transfer or start removes what is left.
      if (hasBegun) await installer.files.discard().catch((error: unknown) => this.#log("warn", textOf(error), {}));
    }
  }

  /** Why the copy cannot be installed; undefined when it can be, in this event-loop iteration. */
  async #awaitInstallable(copy: CopyPosition): Promise<string | undefined> {
    const { clock, installer, quarantine } = this.#member;
    for (const deadline = clock.now() + installMsMax; this.#isNeeded; await this.#sleep(pollMs)) {
      quarantine.stepDownIfAlone();
      const obstacle = this.#member.isLeader ? "this member still leads" : installer.obstacleTo(copy);
      if (obstacle === undefined || clock.now() >= deadline) return obstacle;
    }
    return "it is not needed any more";
  }

  /** No peer gave a copy. */
  #report(outcomes: ReadonlyMap<bigint, Exclude<Fetched, CopyPosition>>): void {
    const { clock, quarantine } = this.#member;
    const kinds = [...outcomes.values()].map(({ kind }) => kind);
    const fields = { peers: [...outcomes].map(([id, { error }]) => `${hexId(id)}: ${error}`) };
    if (kinds.every((kind) => kind === "damaged")) {
      this.#setState("no-healthy-peer");
      const text = "this member cannot be repaired, since no other member has intact data";
      this.#log("error", `${text}; ${damageAdvice["no-healthy-peer"].message}`, fields);
      if (!quarantine.refusesReads) this.#settleWaiting(undefined);
      else if (quarantine.isOnlyVoter)
        this.#settleWaiting(`${quarantine.finding}; ${damageAdvice["only-voter"].message}`);
    } else if (kinds.every((kind) => kind === "damaged" || kind === "unsupported")) {
      this.#setState("unsupported");
      const text = "this member cannot be repaired, since its healthy peers are Go etcd or an earlier release";
      this.#log("error", `${text}; ${damageAdvice.unsupported.message}`, fields);
    } else {
      const hasFailed = kinds.includes("failed");
      const isOverdue = clock.now() - this.#beganMs >= quietMs;
      // Members that have all started without their databases cannot ask each other, and so only ever wait.
      this.#setState("waiting", { isBlocked: isOverdue && !hasFailed });
      if (!isOverdue && !hasFailed) return;
      const advice = `if none will, ${damageAdvice.waiting.message}`;
      this.#log("warn", `no member has sent a copy of the database yet; ${advice}`, fields);
    }
  }

  #watchBacklog(bytesWhenApplying: number): void {
    const { clock, installer, metrics, quarantine } = this.#member;
    this.#backlogTimer = clock.setTimer(backlogCheckMs, () => {
      if (!installer.isPaused) return this.#watchBacklog(metrics.walWriteBytes);
      if (metrics.walWriteBytes - bytesWhenApplying <= backlogBytesMax) return this.#watchBacklog(bytesWhenApplying);
      const reason = `${backlogBytesMax} bytes of entries wait for a repair that has not finished`;
      this.#ports.failed(
        new RepairOverdueError(`${quarantine.finding}; ${reason}; see docs/incidents/damaged-data.md`),
      );
    });
  }

  #setState(state: RepairState | undefined, { isBlocked = false } = {}): void {
    this.#member.quarantine.repairState = state;
    this.#member.metrics.repair.blocked = isBlocked || state === "unsupported" || state === "no-healthy-peer" ? 1 : 0;
  }

  #settleWaiting(error: string | undefined): void {
    for (const { resolve, reject } of this.#waiting.splice(0)) {
      if (error === undefined) resolve();
      else reject(new Error(error));
    }
  }

  #log(level: "warn" | "error", text: string, fields: Readonly<Record<string, unknown>>): void {
    const { clock, logger } = this.#member;
    if (text === this.#logged.text && clock.now() - this.#logged.atMs < repeatLogMs) return;
    this.#logged = { text, atMs: clock.now() };
    logger.log(level, text, fields);
  }

  /** Ends early when the repairer is stopped. */
  #sleep(delayMs: number): Promise<void> {
    if (this.#stopped) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = this.#member.clock.setTimer(delayMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}

/** The member cannot keep any more entries while it waits for its repair. */
export class RepairOverdueError extends Error {}
