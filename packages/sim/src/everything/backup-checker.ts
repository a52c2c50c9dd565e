/**
 * What must hold of the backup store. Whatever it offers, by revision or by time, restores to a state that a cluster
 * had then, and all states of one history are of one cluster. It holds nothing in clear beside encrypted files, loses no backup within the retention, and has all that
 * the leader's lag says.
 */

import { emptyBytes } from "@etcd-ts/api";
import type { FoundRestorePoint, HistoryReport, Repository, RestoreChoice } from "@etcd-ts/backup";
import type { Env, Member } from "@etcd-ts/server/internal";
import type { SimRandom } from "../random.js";
import { BackupOverlaps } from "./backup-overlaps.js";
import { Bucket, bucketUrl, isFullBackup } from "./bucket.js";
import { canaryKey } from "./canary.js";
import { CompactedEvidence } from "./compacted-evidence.js";
import { deadlines } from "./guarantees.js";
import type { Entries } from "./loader.js";
import { ageKey } from "./node-host.js";
import type { Site } from "./site.js";
import { type Moment, StoredState, type Timeline } from "./timeline.js";

/** What one member had at one moment. */
interface Sample {
  readonly atMs: number;
  readonly wallMs: number;
  readonly member: Member;
  readonly timeline: Timeline;
  readonly revision: number;
  readonly isLeader: boolean;
  readonly isPaused: boolean;
}

type Backup = Entries["backup"];

/** Members note the time once a second, and samples are taken more often. */
const timeToleranceMs = 1500;

export class BackupChecker {
  readonly bucket: Bucket;
  /** When a file was last taken from the bucket. */
  lostAtMs: number = Number.NEGATIVE_INFINITY;
  /** Set when the operator wants an earlier state than the latest. */
  chosenRevision: number | undefined;
  /** The history that the last leader has reported as not current. The operator knows it from doctor. */
  unusedHistory: string | undefined;
  readonly overlaps: BackupOverlaps = new BackupOverlaps();
  readonly compactedEvidence: CompactedEvidence = new CompactedEvidence();
  /** How many states were restored and compared. */
  restores = 0;
  readonly #site: Site;
  readonly #samples: Sample[] = [];
  /** By history: the clusters that never had one of its states. */
  readonly #strangers = new Map<string, Set<Timeline>>();
  readonly #manualWriters = new WeakSet<Env>();
  readonly #listedAtMs = new WeakMap<Env, number>();
  #isEncrypted = false;

  constructor(site: Site) {
    this.#site = site;
    this.bucket = new Bucket({
      listed: (writer) => void this.#listedAtMs.set(writer, site.world.now),
      uploading: (name, writer) =>
        this.overlaps.uploading(name, this.#manualWriters.has(writer), this.#listedAtMs.get(writer) ?? site.world.now),
      stored: (name) => {
        this.overlaps.stored(name, site.world.now);
        this.compactedEvidence.stored(name, site.timeline?.model);
        site.note(`the bucket gets ${name}`);
        if (this.#isEncrypted && !name.endsWith(".age") && /\.[dp]b\b/.test(name))
          site.report(`${name} is in clear, in an encrypted store`);
        this.#isEncrypted ||= name.endsWith(".age");
      },
      // No run lasts as long as the retention.
      removed: (name) => site.report(isFullBackup(name) ? `${name} was deleted within the retention` : undefined),
    });
  }

  noteManualBackup(writer: Env): void {
    this.#manualWriters.add(writer);
  }

  /** To be called several times a second. */
  sample(): void {
    const { timeline, world, cluster, expected } = this.#site;
    for (const { member, running } of cluster.serving) {
      if (member === undefined || timeline === undefined || expected !== undefined) continue;
      const { isLeader, clock, mvcc, metrics } = member;
      this.#samples.push({
        atMs: world.now,
        wallMs: clock.wallTime(),
        member,
        timeline,
        revision: mvcc.currentRevision(),
        isLeader,
        isPaused: running?.incarnation.paused === true,
      });
      const { kind, history } = metrics.backupState?.obstacle ?? {};
      if (kind === "not-current" || kind === "undecided") this.unusedHistory = history;
      timeline.shippedRevision = Math.max(timeline.shippedRevision, metrics.backup.revision);
    }
  }

  /** A founder has restored the latest backup. Returns the moment whose state it has. */
  checkRestored(member: Member, revision: number): Moment | undefined {
    const site = this.#site;
    const state = new StoredState();
    for (const bucket of ["key", "lease", "alarm", "auth"] as const) {
      member.backend.scan(bucket, emptyBytes, undefined, (key, value) => state.add(bucket, key, value) ?? true);
    }
    const moment = this.#find(state, revision, true, undefined);
    const shipped = site.timeline?.shippedRevision ?? 0;
    if (revision !== (this.chosenRevision ?? revision))
      site.report(`a founder has restored revision ${revision} instead of ${this.chosenRevision}`);
    else if (this.chosenRevision === undefined && revision < shipped)
      site.report(`a founder has restored revision ${revision}, although ${shipped} was backed up`);
    return moment;
  }

  /** Those that can be restored, the one that has got a file last at the end. */
  async histories(): Promise<readonly HistoryReport[]> {
    const names = [...this.bucket.objects.keys()];
    const written = ({ id }: HistoryReport): number => names.findLastIndex((name) => name.includes(`-${id}-`));
    const reports = await this.#withCopy((backup, repository) => backup.listBackups(repository));
    return reports.filter(({ ranges }) => ranges.length > 0).sort((a, b) => written(a) - written(b));
  }

  historyIds(): Promise<readonly string[]> {
    return this.#withCopy(async (_, repository) => (await repository.histories()).map(({ id }) => id));
  }

  isExact(history: string, revision: number): Promise<boolean> {
    return this.#withCopy(async (backup, repository) => {
      const point = await this.#restore(backup, repository, revision, { history });
      return typeof point !== "string" && point.approximate.length === 0;
    });
  }

  /** Restores some revisions and times that the store offers now. */
  checkOffers(random: SimRandom): Promise<void> {
    return this.#withCopy(async (backup, repository) => {
      for (const { id: history, ranges, problems } of await backup.listBackups(repository)) {
        if (ranges.length === 0) continue;
        const { firstRevision, lastRevision } = random.pick(ranges);
        // Another cluster may have written another range.
        const others = this.#site.timelines.slice(1).map(() => random.pick(ranges).lastRevision);
        for (const revision of new Set([lastRevision, random.between(firstRevision, lastRevision), ...others])) {
          const point = await this.#restore(backup, repository, revision, { history });
          if (typeof point === "string" && problems.length === 0)
            this.#site.report(`history ${history} offers revision ${revision}, but: ${point}`);
        }
      }
      await this.#checkTime(backup, repository, random);
    });
  }

  /** Checks the leader's metric. No fault may keep it from being up to date. */
  checkReportedLag(): Promise<void> {
    const lagSeconds = this.#site.cluster.leader?.member?.metrics.backup.lagSeconds ?? 0;
    return this.checkLag(lagSeconds * 1000, `the backup lag is ${lagSeconds} s`);
  }

  /** Without faults the store must get all that is committed now. */
  async awaitCaughtUp(): Promise<void> {
    const site = this.#site;
    const revision = site.timeline?.model.revision ?? 0;
    const isCaughtUp = (): boolean => {
      const { backup, backupState } = site.cluster.leader?.member?.metrics ?? {};
      const needsOperator = (backupState?.obstacle?.kind ?? "waiting") !== "waiting";
      return (
        backup !== undefined &&
        backup.revision >= revision &&
        (backupState?.obstacle === undefined ? backup.lagSeconds < 2 : needsOperator)
      );
    };
    if (!(await site.until(2 * deadlines.listingMs, isCaughtUp)))
      return site.report(`the backup does not reach revision ${revision}`);
    await this.checkReportedLag();
  }

  /** The store must have all that the leader had applied `lagMs` ago, if it has led since then. Unless it reports a doubt, a restore must take that by default. */
  async checkLag(lagMs: number, claim: string): Promise<void> {
    const { cluster, world, timeline } = this.#site;
    const member = cluster.leader?.member;
    const sinceMs = world.now - lagMs - deadlines.reportMs;
    const own = this.#samples.filter((sample) => sample.member === member);
    const due = own.findLast(({ atMs }) => atMs <= sinceMs);
    if (due === undefined || own.some(({ atMs, isLeader }) => atMs >= due.atMs && !isLeader)) return;
    if (world.now < this.lostAtMs + deadlines.listingMs + lagMs) return;
    const isConfirmed = member?.metrics.backupState?.isFailing === false;
    await this.#withCopy(async (backup, repository) => {
      const found: string[] = [];
      for (const { id, clusterId } of await repository.histories()) {
        if (clusterId !== timeline?.clusterId) continue;
        const point = await this.#restore(backup, repository, undefined, { history: isConfirmed ? undefined : id });
        if (typeof point !== "string" && point.history.id === id && point.revision >= due.revision) return;
        found.push(typeof point === "string" ? point : `revision ${point.revision}`);
      }
      this.#site.report(
        `${claim}, but revision ${due.revision} of ${due.atMs.toFixed(0)} ms cannot be restored: ${found.join("; ")}`,
      );
    });
  }

  /** A time that the clock of a shipping leader has shown must not restore a state that came later on every clock that showed it. */
  async #checkTime(backup: Backup, repository: Repository, random: SimRandom): Promise<void> {
    const { timelines } = this.#site;
    const shipped = this.#samples.filter(
      ({ isLeader, member, revision }) => isLeader && member.metrics.backup.revision > revision,
    );
    const [history, ...others] = await repository.histories();
    if (shipped.length === 0 || history === undefined || others.length > 0 || timelines.length > 1) return;
    for (let i = 0; i < 3; i++) {
      const sample = random.pick(shipped);
      if (!this.#isOfNotedSetting(sample)) continue;
      const { wallMs } = sample;
      const point = await this.#restore(backup, repository, undefined, { time: new Date(wallMs) });
      const shownAtMs = Math.max(
        ...this.#samples.filter((each) => Math.abs(each.wallMs - wallMs) < timeToleranceMs).map(({ atMs }) => atMs),
      );
      const latest = Math.max(
        ...this.#samples.filter(({ atMs }) => atMs <= shownAtMs + timeToleranceMs).map(({ revision }) => revision),
      );
      if (typeof point !== "string" && point.revision > latest)
        this.#site.report(
          `the time ${new Date(wallMs).toISOString()} restores revision ${point.revision}, but the cluster had at most ${latest} then`,
        );
    }
  }

  /**
   * A member notes the time within a second of its start or of a change. A setting of the clock under which the process has
   * not run for that second may leave no time in the backups.
   */
  #isOfNotedSetting({ member, atMs, wallMs }: Sample): boolean {
    const own = this.#samples.filter((each) => each.member === member && !each.isPaused);
    const isSame = (each: Sample): boolean => Math.abs(each.wallMs - wallMs - (each.atMs - atMs)) < timeToleranceMs;
    const due = own.find((each, i) => isSame(each) && each.revision !== own[i - 1]?.revision);
    return due !== undefined && own.some((each) => isSame(each) && each.atMs - due.atMs >= 1000);
  }

  /** Compares what is restored with the model. Returns the words of a refusal. */
  async #restore(
    backup: Backup,
    repository: Repository,
    revision: number | undefined,
    choice: RestoreChoice,
  ): Promise<FoundRestorePoint | string> {
    const state = new StoredState();
    try {
      const point = await backup.findRestorePoint(repository, revision, choice);
      await backup.eachRow(point, state.add);
      this.#find(state, point.revision, point.approximate.length === 0, point.history.id);
      return point;
    } catch (error) {
      if (error instanceof backup.BackupError) return error.message;
      throw error;
    }
  }

  /** Without a `history`, the state is what a founder has restored. */
  #find(state: StoredState, revision: number, isExact: boolean, history: string | undefined): Moment | undefined {
    const { timelines, canary } = this.#site;
    const options = { isExact, except: canary.wasFlipped ? canaryKey : "" };
    const results = timelines.map((timeline) => timeline.find(state, revision, options));
    const moment = results.findLast((result) => typeof result !== "string");
    const subject = history === undefined ? "a founder has restored" : `history ${history} restores`;
    if (moment === undefined)
      this.#site.report(`${subject} a state that revision ${revision} never had: ${results.join("; ")}`);
    // A history that has never had a key fits every cluster.
    if (history !== undefined && revision > 1) {
      const others = timelines.filter((_, at) => typeof results[at] === "string");
      const strangers = new Set([...(this.#strangers.get(history) ?? []), ...others]);
      this.#strangers.set(history, strangers);
      if (strangers.size === timelines.length) this.#site.report(`history ${history} has states of two clusters`);
    }
    this.restores++;
    return moment;
  }

  #withCopy<T>(use: (backup: Backup, repository: Repository) => Promise<T>): Promise<T> {
    const backup = this.#site.tool().load(this.bucket.copy())("backup");
    return backup.Repository.use(bucketUrl, { identityFile: ageKey.path }, (repository) => use(backup, repository));
  }
}
