/** Runs the continuous backup of `--backup-url` for as long as this member is the leader. */

import type { BackupView } from "@etcd-ts/api";
import type { ContinuousBackup, ContinuousListener } from "@etcd-ts/backup";
import { Backlog } from "../consensus/backlog.js";
import type { Clock, Logger, Timer } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { backupErrorCode } from "./backup-error-code.js";
import type { Miss } from "./backup-peers.js";

export interface ShipperPorts {
  readonly member: {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly metrics: MemberMetrics;
    readonly isLeader: boolean;
    readonly appliedIndex: number;
    raftStatus(): { readonly hardState: { readonly commit: number } };
    onLeaderChange(listener: () => void): () => void;
  };
  /** Called for each period of leadership, after the backup of the last one has been closed. */
  create(listener: ContinuousListener): Pick<ContinuousBackup, "start" | "finish" | "requestFull">;
  journalId(): bigint;
  /** All members have to agree on these settings. */
  readonly settings?: BackupView["settings"];
  /** Called when the store has a history of this cluster. */
  started?(history: string): void;
  /** It is called last. */
  close(): Promise<void>;
}

const lagIntervalMs = 1000;
/** A store that is absent fails once a second. */
const failureLogIntervalMs = 60_000;
/** A backup can be slow without failing. It is reported from this lag on, at this interval. */
const lagLogMs = 60_000;
/** No other member may be left to ship the changes of the last second, so a member that stops leading ships once more. */
const finalShipmentMs = 5000;
/** A directory on a file system that hangs cannot be cancelled, and must not keep the member from stopping. */
const stopMsMax = finalShipmentMs + 2000;

export class BackupShipper {
  readonly #ports: ShipperPorts;
  #backup: ReturnType<ShipperPorts["create"]> | undefined;
  #switching: Promise<void> | undefined;
  #isStopped = false;
  #unsubscribe: (() => void) | undefined;
  #timer: Timer | undefined;
  /** The monotonic time since which this member leads and has changes that the store may lack. */
  #behindSince: number | undefined;
  /** A backup has only what the member has applied, and the other members may have acknowledged more. */
  readonly #unapplied = new Backlog();
  /** The longest that a committed entry was seen to wait for apply since the last shipment. */
  #applyLagMsMax = 0;
  #isInDoubt = false;
  #obstacle: BackupView["obstacle"];
  #writer: BackupView["writer"];
  #miss: Miss | undefined;
  #errorCode: string | undefined;
  #failureLoggedAt = Number.NEGATIVE_INFINITY;
  #lagLoggedAt = Number.NEGATIVE_INFINITY;

  constructor(ports: ShipperPorts) {
    this.#ports = ports;
  }

  start(): void {
    this.#unsubscribe = this.#ports.member.onLeaderChange(() => this.#update());
    this.#tick();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#unsubscribe?.();
    this.#timer?.cancel();
    this.#update();
    await new Promise<void>((resolve) => {
      this.#timer = this.#ports.member.clock.setTimer(stopMsMax, resolve);
      void Promise.resolve(this.#switching)
        .then(() => this.#ports.close())
        .catch((error: unknown) => this.#fail(error))
        .then(resolve);
    });
    this.#timer?.cancel();
  }

  /** It does nothing unless this member leads. */
  takeFull(reason: string): void {
    this.#backup?.requestFull(reason);
  }

  /** See `BackupPeersPorts.missed`. */
  noteMiss(miss: Miss | undefined): void {
    if (miss !== undefined && this.#miss === undefined) {
      this.#ports.member.logger.log("error", "the leader's backups do not arrive in this member's store", {
        history: miss.history,
        advice: "make --backup-url lead to the same storage on every machine; a directory may not be mounted",
      });
    }
    this.#miss = miss;
  }

  #tick(): void {
    this.#update();
    this.#logLag();
    this.#timer = this.#ports.member.clock.setTimer(lagIntervalMs, () => this.#tick());
  }

  #logLag(): void {
    if (this.#behindSince === undefined || this.#isInDoubt) return;
    const { clock, logger } = this.#ports.member;
    const now = clock.now();
    if (now - Math.max(this.#behindSince, this.#lagLoggedAt) < lagLogMs) return;
    // The errors of a store that keeps failing say more.
    if (now - this.#failureLoggedAt < 2 * failureLogIntervalMs) return;
    this.#lagLoggedAt = now;
    logger.log("warn", "the continuous backup is behind", {
      "lag-seconds": Math.floor((now - this.#behindSince) / 1000),
    });
  }

  #update(): void {
    const { isLeader, clock, metrics } = this.#ports.member;
    const shouldShip = isLeader && !this.#isStopped;
    const now = clock.now();
    if (shouldShip) this.#sampleApplyLag();
    else this.#applyLagMsMax = 0;
    this.#behindSince = shouldShip ? (this.#behindSince ?? now) : undefined;
    if (shouldShip) this.#miss = undefined;
    else this.#writer = undefined;
    metrics.backup.lagSeconds = (this.#miss?.ms ?? Math.max(0, now - (this.#behindSince ?? now))) / 1000;
    this.#isInDoubt &&= shouldShip;
    if (!this.#isInDoubt) this.#obstacle = undefined;
    if (!shouldShip) this.#errorCode = undefined;
    metrics.backupState = {
      kind: "continuous",
      isFailing: this.#isInDoubt,
      errorCode: this.#errorCode,
      obstacle: this.#miss === undefined ? this.#obstacle : { kind: "other-store", history: this.#miss.history },
      writer: this.#writer,
      settings: this.#ports.settings,
    };
    if (this.#switching !== undefined || shouldShip === (this.#backup !== undefined)) return;
    if (this.#backup === undefined) {
      this.#backup = this.#ports.create(this.#listener());
      this.#backup.start();
      return;
    }
    this.#switching = this.#backup
      .finish(finalShipmentMs)
      .catch((error: unknown) => this.#fail(error))
      .then(() => {
        this.#backup = undefined;
        this.#switching = undefined;
        this.#update();
      });
  }

  #sampleApplyLag(): void {
    const { member } = this.#ports;
    const ends = { last: member.raftStatus().hardState.commit, finished: member.appliedIndex };
    this.#applyLagMsMax = Math.max(this.#applyLagMsMax, this.#unapplied.sample(ends, member.clock.now()));
  }

  #listener(): ContinuousListener {
    const { clock, logger, metrics } = this.#ports.member;
    return {
      started: (history, revision, reason) => {
        this.#ports.started?.(history);
        this.#writer = { history, journalId: String(this.#ports.journalId()) };
        logger.log("info", "started the continuous backup", { history, revision });
        const message = "the backup begins a new history; earlier ones are kept";
        if (reason !== undefined) logger.log("warn", message, { history, reason });
      },
      caughtUp: (timeMs, revision, ageMs = 0) => {
        this.#sampleApplyLag();
        if (this.#behindSince !== undefined) this.#behindSince = clock.now() - ageMs - this.#applyLagMsMax;
        this.#applyLagMsMax = 0;
        metrics.backup.lastSuccessSeconds = Math.floor(timeMs / 1000);
        metrics.backup.revision = revision;
        if (!this.#isInDoubt) this.#errorCode = undefined;
        this.#update();
      },
      stored: ({ path, last: revision, sizeBytes: size }, reason) => {
        if (reason === undefined) return;
        logger.log("info", "took a backup", { path, revision, size, "full-backup-reason": reason });
      },
      unused: (revision) => {
        metrics.backup.revision = revision;
      },
      listed: (totalBytes) => {
        metrics.backup.bytes = totalBytes;
      },
      doubted: (reason, obstacle) => {
        const isNew = reason !== undefined && (!this.#isInDoubt || obstacle?.kind !== this.#obstacle?.kind);
        this.#obstacle = obstacle;
        this.#isInDoubt = reason !== undefined;
        const level = obstacle?.kind === "waiting" ? "warn" : "error";
        if (isNew) logger.log(level, "the latest state may not be restorable from the backup", { reason });
        this.#update();
      },
      warned: (message) => logger.log("warn", message),
      failed: (error) => this.#fail(error),
    };
  }

  #fail(error: unknown): void {
    const { clock, logger, metrics } = this.#ports.member;
    metrics.backup.failures++;
    this.#errorCode = backupErrorCode(error);
    if (clock.now() - this.#failureLoggedAt < failureLogIntervalMs) return;
    this.#failureLoggedAt = clock.now();
    logger.log("error", "failed to take a backup", { error: error instanceof Error ? error.message : String(error) });
  }
}
