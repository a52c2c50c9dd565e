/**
 * A member's live database, and everything that must follow when a snapshot or a peer's copy replaces it: the images,
 * the journal, the index checkpoint and the reports of damage. Other modules must not keep `backend` or `database`
 * across event-loop iterations.
 */

import { bytesFromLatin1, decodeUtf8 } from "@etcd-ts/api";
import type { Message } from "@etcd-ts/raft";
import type { Consensus } from "../consensus/consensus.js";
import { isQuickToHash } from "../maintenance/compaction-hashing.js";
import { defragment } from "../maintenance/defragment.js";
import { LimitLog } from "../metrics/limit-log.js";
import type { Standing } from "../quarantine/data-state.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import type { Refusal } from "../refusal.js";
import { Checkpointer } from "../storage/checkpoint/checkpointer.js";
import { type DatabaseDamagedError, isDamage } from "../storage/checksums/damage.js";
import { hashCompaction } from "../storage/snapshot/compaction-hash.js";
import { ImageMaker } from "../storage/snapshot/image-maker.js";
import type { FileSpace } from "../storage/snapshot/readers.js";
import { SnapshotRefusedError } from "../storage/snapshot/received-snapshots.js";
import { StateJournal } from "../storage/state-journal.js";
import type { Live, MemberParts } from "./member-parts.js";
import { SnapshotInstaller } from "./snapshot-installer.js";
import { VersionComparison } from "./version-comparison.js";

export interface MemberDatabasePorts {
  readonly consensus: Pick<Consensus, "applier" | "installed" | "repaired" | "holdsForGood" | "offerSnapshot">;
  readonly quarantine: Quarantine;
  /** The state has been replaced. Consensus learns of it right after this call. */
  replaced(): void;
  /** Ends the compactions that wait for watchers; undefined if there is none. */
  finishDelayedCompactions(): Promise<void> | undefined;
}

const snapshotComes: Refusal = { code: 14, message: "etcdserver: a snapshot of the leader replaces the database" };
const storageVersionKey = bytesFromLatin1("storageVersion");

export class MemberDatabase {
  readonly images: ImageMaker;
  readonly journal: StateJournal;
  readonly installer: SnapshotInstaller;
  readonly #parts: MemberParts;
  readonly #ports: MemberDatabasePorts;
  readonly #checkpointer: Checkpointer | undefined;
  readonly #whenReplaced: (() => void)[] = [];
  #live: Live;
  #isStopped = false;

  constructor(parts: MemberParts, ports: MemberDatabasePorts) {
    const { consensus, quarantine } = ports;
    this.#parts = parts;
    this.#ports = ports;
    this.#live = parts.live;
    this.images = this.#makeImages();
    this.journal = new StateJournal({
      random: parts.random,
      position: { ...parts.machine.applied, revision: parts.mvcc.currentRevision() },
      loggedIndex: parts.log.lastIndex(),
      currentRevision: () => parts.mvcc.currentRevision(),
    });
    this.installer = this.#makeInstaller();
    this.#checkpointer = this.#makeCheckpointer();
    this.#takeOverLongHashes();
    parts.live.backend.observer = this.journal;
    this.#observe(parts.live.database);
    parts.defragmentation.endReads = () => this.images.readers.freeSpace();
    parts.defragmentation.moveRecord = (directory, switchOver) => parts.data.moveTo(directory, switchOver);
    quarantine.onChange(() => {
      if (quarantine.isActive) this.images.abort();
    });
    consensus.applier.onFailure = (error) => isDamage(error) && this.halt(error);
  }

  get backend(): Live["backend"] {
    return this.#live.backend;
  }

  get database(): Live["database"] {
    return this.#live.database;
  }

  /** It is true during a defragmentation, and while the whole key index is written. */
  get isWritingLargeFile(): boolean {
    return this.#parts.defragmentation.isRunning || this.#checkpointer?.isWritingBase === true;
  }

  /** See `Member.storageVersion`. */
  get storageVersion(): string {
    try {
      const stored = this.backend.get("meta", storageVersionKey);
      return stored === undefined ? "" : (decodeUtf8(stored, 0, stored.length) ?? "");
    } catch (error) {
      // The read has quarantined the member, which must go on reporting its status.
      if (isDamage(error)) return "";
      throw error;
    }
  }

  /** See `Member.halt`. */
  halt(error: DatabaseDamagedError): boolean {
    const { consensus, quarantine } = this.#ports;
    if (quarantine.isOnlyVoter) return false;
    consensus.applier.halt();
    quarantine.halted(error);
    return true;
  }

  /** See `Member.putMeta`. */
  putMeta(key: Uint8Array, value: Uint8Array): void {
    // Sealing would commit the part of an entry that has met damage.
    if (this.#ports.consensus.applier.isHalted) return;
    this.backend.put("meta", key, value);
    const { machine } = this.#parts;
    const { index, term } = machine.applied;
    if (!machine.busy) this.backend.sealEntry(index, term);
  }

  /** Resolves when everything applied so far is durable. */
  commit(): Promise<void> {
    return this.backend.whenDurable(this.#parts.machine.applied.index);
  }

  /** If the commit meets damage, this waits for the repair, whose database holds at least as much. */
  async commitDespiteDamage(): Promise<void> {
    const { backend } = this;
    try {
      await this.commit();
    } catch (error) {
      if (!isDamage(error) || this.#ports.quarantine.isOnlyVoter) throw error;
      if (this.backend === backend) await new Promise<void>((resolve) => this.#whenReplaced.push(resolve));
    }
  }

  /** Begins a checkpoint of the key index if one is due. */
  updateCheckpoint(): void {
    this.#checkpointer?.update();
  }

  /** See `Member.receiveSnapshot`. */
  async receiveSnapshot(message: Message, body: AsyncIterable<Uint8Array>, standing?: Standing): Promise<void> {
    const index = message.snapshot?.metadata.index ?? 0;
    if (index === 0) throw new SnapshotRefusedError("the message has no snapshot");
    const offer = (): boolean => this.#ports.consensus.offerSnapshot(message);
    const { data, membership, mvcc } = this.#parts;
    // A sole voter confirms its own data, so they count as unconfirmed where this member has another version.
    const isFromSoleVoter = membership.members().every(({ id, isLearner }) => isLearner || id === message.from);
    const isCompared = (isFromSoleVoter || standing?.state !== "confirmed") && data.state !== "damaged";
    const observer = isCompared ? new VersionComparison(() => this.backend, mvcc.currentRevision()) : undefined;
    const recordState = (directory: string): Promise<void> => {
      const differs = observer?.differs === true;
      const isDoubted = isFromSoleVoter && (differs || data.isDisputed);
      const source = { id: message.from, standing: isDoubted ? undefined : standing };
      return data.recordCopy(directory, source, { hasKeys: mvcc.currentRevision() > 1, differs });
    };
    await this.installer.receive(body, { term: message.term, index, observer, recordState, offer });
  }

  /** See `Member.defragment`. */
  async defragment(): Promise<Refusal | undefined> {
    // The copy would otherwise keep rows that a client has compacted a while ago.
    const compactions = this.#ports.finishDelayedCompactions();
    if (compactions !== undefined) {
      await compactions;
      if (this.#isStopped) return "stopped";
    }
    const refusal = this.installer.isReplacing ? snapshotComes : await defragment(this.#live, this.#parts);
    if (refusal === undefined) this.#checkpointer?.discard();
    return refusal;
  }

  /** Ends the work that reads or replaces the database, and leaves the backend open. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.installer.stop();
    this.#parts.mvcc.hashRunner = undefined;
    this.images.abort();
    await this.#parts.received.stop();
    await this.#parts.defragmentation.stop();
    await this.#checkpointer?.stop();
    await this.#parts.data.stop();
  }

  #observe(database: Live["database"]): void {
    const { diskSpace } = this.#parts;
    database.onDamage = (error) => this.#ports.quarantine.damaged(error);
    database.beforeCommit = (batchBytes) => this.images.readers.beforeCommit(batchBytes);
    database.makeRoom = () => diskSpace.reclaim();
  }

  #takeOverLongHashes(): void {
    const { clock, logger, mvcc, settings } = this.#parts;
    const isLong = (): boolean =>
      settings.detachesAllHashes === true || !isQuickToHash(this.backend, mvcc.revisionCount);
    mvcc.hashRunner = {
      wantsHash: () => this.database.format === 2 && isLong(),
      run: (hash) => void hashCompaction({ clock, logger, readers: this.images.readers, backend: this.backend }, hash),
    };
  }

  #fileSpace(): FileSpace | undefined {
    const freeBytes = this.database.diskFreeBytes();
    if (freeBytes === undefined) return undefined;
    const { sizeBytes, fileBytes = sizeBytes, unusedBytes = 0 } = this.database.size();
    return { fileBytes, unusedBytes, freeBytes };
  }

  #makeImages(): ImageMaker {
    const { clock, digest, machine, metrics, mvcc } = this.#parts;
    return new ImageMaker({
      clock,
      digest,
      counts: metrics,
      limits: new LimitLog(this.#parts, metrics),
      fileSpace: () => this.#fileSpace(),
      mvcc,
      backend: () => this.backend,
      appliedIndex: () => machine.applied.index,
      quarantine: this.#ports.quarantine,
    });
  }

  #makeInstaller(): SnapshotInstaller {
    const { clock, logger, received, defragmentation, machine, mvcc, metrics, makeLive, failed } = this.#parts;
    const { consensus, quarantine } = this.#ports;
    return new SnapshotInstaller({
      clock,
      logger,
      received,
      defragmentation,
      machine,
      mvcc,
      applier: consensus.applier,
      counts: metrics,
      makeLive,
      installed: (live, index) => this.#replace(live, () => consensus.installed(index)),
      repaired: (live) => this.#replace(live, () => consensus.repaired()),
      files: this.#parts.repairFiles,
      data: this.#parts.data,
      isDamaged: () => quarantine.finding !== undefined,
      logHolds: (copy) => consensus.holdsForGood(copy),
      failed,
    });
  }

  #makeCheckpointer(): Checkpointer | undefined {
    const { checkpoints, mvcc, machine } = this.#parts;
    const isUsable = (): boolean => !this.installer.isReplacing && this.#ports.quarantine.finding === undefined;
    return checkpoints && new Checkpointer(checkpoints, { mvcc, machine, backend: () => this.backend, isUsable });
  }

  /** Makes `live` the live database, and returns the previous one. */
  #replace(live: Live, notifyConsensus: () => void): Live {
    const { quarantine } = this.#ports;
    const { machine, mvcc } = this.#parts;
    // The entries that are skipped may have changed a password or deleted a user.
    if (quarantine.finding !== undefined) this.#parts.forgetTokens();
    const previous = this.#live;
    this.#live = live;
    previous.database.onDamage = () => {};
    this.#observe(live.database);
    quarantine.databaseReplaced();
    this.journal.restartAt({ ...machine.applied, revision: mvcc.currentRevision() });
    live.backend.observer = this.journal;
    this.#ports.replaced();
    notifyConsensus();
    for (const resolve of this.#whenReplaced.splice(0)) resolve();
    this.images.abort();
    return previous;
  }
}
