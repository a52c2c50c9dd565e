/**
 * A snapshot of another member takes the place of this one's state: the database received with it replaces the live
 * one, and everything that is kept in memory of it. Until the last step reads see the old state. The copy that repairs
 * a damaged database (repair/repairer.ts) is installed the same way, but leaves Raft's log as it is.
 *  Source: etcd server/etcdserver/server.go applySnapshot.
 */

import { assert } from "@etcd-ts/api";
import type { Snapshot } from "@etcd-ts/raft";
import type { Mvcc, RestoringIndex, StateMachine } from "@etcd-ts/store";
import type { Applier } from "../consensus/applier.js";
import type { Database } from "../database.js";
import type { Clock, Logger } from "../env.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import type { DataStateKeeper } from "../quarantine/data-state-keeper.js";
import { unitSlices, whenDone } from "../scheduler/slices.js";
import type { Defragmentation } from "../storage/snapshot/defragmentation.js";
import {
  type ReceivedMessage,
  type ReceivedSnapshots,
  SnapshotRefusedError,
} from "../storage/snapshot/received-snapshots.js";
import type { RepairFiles } from "../storage/snapshot/repair-files.js";
import type { Live } from "./member-parts.js";

/** Says where a copy stands in the log. */
export interface CopyPosition {
  readonly index: number;
  readonly term: number;
  /** See `senderTermHeader`. */
  readonly senderTerm: number;
}

export interface SnapshotInstallerPorts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly received: ReceivedSnapshots;
  readonly defragmentation: Defragmentation;
  readonly machine: StateMachine;
  readonly mvcc: Pick<Mvcc, "startRestore">;
  readonly applier: Applier;
  readonly counts: Pick<MemberMetrics, "snapDbFsyncSeconds" | "snapDbSaveSeconds" | "snapshotApplyInProgress">;
  makeLive(database: Database): Live;
  /** The state is in force: makes `live` the live database and returns the one before. */
  installed(live: Live, index: number): Live;
  failed(error: Error): void;
  readonly files: RepairFiles | undefined;
  readonly data: Pick<DataStateKeeper, "loadReplacement" | "releaseReplaced">;
  /** Whether the live database is known to be wrong. */
  isDamaged(): boolean;
  /** Whether the durable log has the copy's last entry, and no leader can replace it. */
  logHolds(copy: CopyPosition): boolean;
  /** Works like `installed`, for a copy that repairs the database. */
  repaired(live: Live): Live;
}

export class SnapshotInstaller {
  readonly #ports: SnapshotInstallerPorts;
  readonly #listeners = new Set<() => void>();
  /** Snapshots that other members are sending. */
  #receiving = 0;
  #installing = false;
  #installingCopy = false;
  #stopped = false;

  constructor(ports: SnapshotInstallerPorts) {
    this.#ports = ports;
    ports.received.onKept = (ms) => ports.counts.snapDbFsyncSeconds.observe(ms / 1000);
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Calls `listener` whenever a snapshot of the leader has replaced the state. Returns a function that unsubscribes. */
  onInstalled(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Whether the database is going to be replaced as a whole. */
  get isReplacing(): boolean {
    return this.#receiving > 0 || this.#ports.received.isWaiting || this.#installing || this.#installingCopy;
  }

  get files(): RepairFiles {
    assert(this.#ports.files !== undefined, "a member that is repaired has a data directory");
    return this.#ports.files;
  }

  /** Whether committed entries wait for a repair. */
  get isPaused(): boolean {
    return this.#ports.applier.isPaused;
  }

  /** Pauses apply. Returns the lowest index that a copy may have, and the empty key index to build with it. */
  pauseForCopy(): { readonly indexMin: number; readonly rows: RestoringIndex } {
    const { applier, machine, mvcc } = this.#ports;
    applier.pause();
    return { indexMin: Math.max(applier.index, machine.applied.index, 1), rows: mvcc.startRestore() };
  }

  /** Apply goes on, unless it has met damage. */
  resume(): void {
    this.#ports.applier.resume();
  }

  /** Returns why a copy cannot be installed now. */
  obstacleTo(copy: CopyPosition): string | undefined {
    if (this.isReplacing) return "a snapshot of the leader is being received";
    if (copy.index < this.#ports.machine.applied.index) return "this member has applied more than the copy holds";
    return this.#ports.logHolds(copy) ? undefined : `the log has not reached index ${copy.index} of term ${copy.term}`;
  }

  /** Installs the copy in `files`, to which there is no obstacle. If this rejects, the member cannot go on. */
  async installCopy(index: number, rows: RestoringIndex): Promise<void> {
    const { applier, defragmentation, logger, repaired } = this.#ports;
    this.#installingCopy = true;
    applier.halt();
    logger.log("info", "installing the copy of the database", { index, "applied-index": applier.index });
    await defragmentation.abort("the database is being repaired");
    const keep = await this.files.prepareToKeep();
    const live = await this.#restore(await this.files.switchToCopy(), rows);
    if (live === undefined) return;
    await repaired(live).backend.close();
    await this.#ports.data.releaseReplaced();
    await keep();
    this.#installingCopy = false;
  }

  /** See `ReceivedSnapshots.receive`. */
  async receive(body: AsyncIterable<Uint8Array>, message: Omit<ReceivedMessage, "rows">): Promise<void> {
    const { clock, counts } = this.#ports;
    if (this.#installingCopy) throw new SnapshotRefusedError("a copy of the database is being installed");
    // Raft takes no other snapshot until the state is loaded, which is long after the switch of the databases.
    if (this.#installing) throw new SnapshotRefusedError("another snapshot is being installed");
    const startedAt = clock.now();
    this.#receiving++;
    try {
      await this.#ports.defragmentation.abort("a snapshot of the leader is being received");
      const rows = this.#ports.mvcc.startRestore();
      rows.observer = message.observer;
      await this.#ports.received.receive(body, { ...message, rows });
      counts.snapDbSaveSeconds.observe((clock.now() - startedAt) / 1000);
    } finally {
      this.#receiving--;
    }
  }

  /** Raft has taken the snapshot and the log says so; `installed` is called once it is in force. */
  install(snapshot: Snapshot, installed: () => void): void {
    this.#install(snapshot).then(installed, (error: unknown) => {
      this.#ports.failed(error instanceof Error ? error : new Error(String(error)));
    });
  }

  async #install({ metadata }: Snapshot): Promise<void> {
    const { clock, logger, received, defragmentation, applier } = this.#ports;
    const { index, term, confState } = metadata;
    this.#ports.counts.snapshotApplyInProgress = 1;
    logger.log("info", "applying snapshot", { "snapshot-index": index, "applied-index": applier.index });
    // Entries before the snapshot may still be applied; raft hands out no others until it is installed.
    while (!applier.isIdle && !this.#stopped) {
      if (applier.isPaused) {
        applier.halt();
        applier.dropWaiting();
      } else await new Promise<void>((next) => clock.defer(next));
    }
    if (this.#stopped) return;
    assert(index > applier.index, "raft takes snapshots that are ahead only");
    this.#installing = true;
    await defragmentation.abort("a snapshot of the leader is being installed");
    const keep = this.#ports.isDamaged() ? await this.#ports.files?.prepareToKeep() : undefined;
    const { database, rows, removePrevious } = await received.take(index);
    const live = await this.#restore(database, rows);
    if (live === undefined) return;
    applier.jumpTo(index, term, confState);
    const previous = this.#ports.installed(live, index);
    for (const listener of this.#listeners) listener();
    await previous.backend.close();
    await this.#ports.data.releaseReplaced();
    await (keep ?? removePrevious)();
    this.#installing = false;
    this.#ports.counts.snapshotApplyInProgress = 0;
    logger.log("info", "applied snapshot", { "snapshot-index": index, term });
  }

  /** Loads the state from `database`; undefined, with the database closed, when the member has stopped meanwhile. */
  async #restore(database: Database, rows: RestoringIndex): Promise<Live | undefined> {
    const { clock, isDamaged, machine, makeLive } = this.#ports;
    const live = makeLive(database);
    await this.#ports.data.loadReplacement();
    if (isDamaged()) machine.abandon();
    const restore = unitSlices(function* (budget) {
      yield* machine.restoreTask(live.backend, budget, rows);
      return true;
    });
    await whenDone(clock, () => this.#stopped || restore());
    if (!this.#stopped) return live;
    await live.backend.close();
    return undefined;
  }
}
