/** What can be restored from a directory, and what is wrong with it. */

import type { FileHeader, Uncertainty } from "@etcd-ts/api/backuppb";
import type { CancelSignal } from "@etcd-ts/client";
import { decodeRevisionKey } from "@etcd-ts/store";
import { type BackupFile, comparePlaces, covers, endOf, isLater, nameOf, totalBytesOf } from "./backup-file.js";
import { type Chain, filesOf, type History, lastFileOf, mayBeOfCluster, missingBetween } from "./catalogue.js";
import { notHashed, peekHeader } from "./changes-file.js";
import { openChecked, openUnchecked } from "./checksum.js";
import { missingEndOf } from "./current/missing-end.js";
import { readSignOfLife } from "./current/objects.js";
import { chooseHistory, readStanding } from "./current/standing.js";
import { EncryptedFileError, isUnreadable, UnreadableFileError } from "./error.js";
import { Image } from "./image.js";
import { hashOf } from "./key-hash.js";
import { OpenChain } from "./open-chain.js";
import { type ReadableHistory, withoutOtherKeys } from "./other-keys.js";
import { Pacer } from "./pacer.js";
import { firstWithUnknownBase, unpolledParts } from "./polled.js";
import { readRetention } from "./records.js";
import { type Backups, eachConcurrently, prefetch, type Repository, withStableListing } from "./repository.js";

import { stateParts } from "./unversioned-state.js";

export interface HistoryReport {
  readonly id: string;
  /** It is undefined when all its files are in backup format 1. */
  readonly clusterId: bigint | undefined;
  readonly sizeBytes: number;
  /** One for each chain, oldest first. */
  readonly ranges: readonly RestorableRange[];
  /** A restore takes the current history, unless another is undecided. The other histories have no status. */
  readonly status?: "current" | "undecided" | undefined;
  /** Names the process that last wrote the history or showed that it is alive. */
  readonly writer?: string | undefined;
  /** When the cluster was last seen alive, by the writer's clock. */
  readonly aliveAt?: Date | undefined;
  /** The cluster's revision at `aliveAt`, if the files end before it. That is no problem, because every backup lags. */
  readonly unsavedRevision?: number | undefined;
  /** The history that this one comes from by a restore, a forced start or lost proof. */
  readonly predecessor?: string | undefined;
  /** Files could not be decrypted, so the ranges come from names alone and do not say what is approximate. */
  readonly isEncrypted?: boolean | undefined;
  /** Files that are missing or damaged, as sentences. */
  readonly problems: readonly string[];
  /** The newest files are missing, but no more of them than a copy of a store in use can lack. */
  readonly warning?: string | undefined;
  /**
   * Revisions between two ranges that the cluster had compacted before they were backed up. With `afterHistory`, they lie between
   * the end of that history and the first range, until the retention removes that range. Absent when there are none.
   */
  readonly gaps?:
    | readonly { readonly firstRevision: number; readonly lastRevision: number; readonly afterHistory?: string }[]
    | undefined;
}

export interface RestorableRange {
  readonly format: 1 | 2;
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** The times at which the range's full backup and its last file were taken. */
  readonly firstTime: Date;
  readonly lastTime: Date;
  readonly fileCount: number;
  readonly sizeBytes: number;
  /** Revisions of the range at which parts of the state may be approximate. */
  readonly uncertainties: readonly Uncertainty[];
}

export interface InspectOptions {
  /** Restricts the report to this history. */
  readonly history?: string | undefined;
  readonly signal?: CancelSignal | undefined;
}

/**
 * Lists the histories from names and headers alone, so it finds missing files but not all damage. The list is empty
 * when there are no backups.
 */
export function listBackups(backups: Backups, options: InspectOptions = {}): Promise<readonly HistoryReport[]> {
  return withStableListing(backups, (repository) => inspect(repository, options, () => Promise.resolve()));
}

/**
 * Works like `listBackups`, but reads everything: each file must have its checksum, and the keys of each chain the hash
 * that was recorded when its last file was written. Ranges end before the first file that is damaged.
 */
export function verifyBackups(backups: Backups, options: InspectOptions = {}): Promise<readonly HistoryReport[]> {
  const check = async (file: BackupFile): Promise<void> => (await openChecked(file, options.signal)).close();
  const checkChain: ChainCheck = (chain, header) => verifyKeys(chain, header, options.signal);
  return withStableListing(backups, (repository) => inspect(repository, options, check, checkChain));
}

type FileCheck = (file: BackupFile) => Promise<void>;
type ChainCheck = (chain: Chain, lastHeader: FileHeader | undefined) => Promise<void>;

async function inspect(
  backups: Repository,
  { history: id, signal }: InspectOptions,
  checkFile: FileCheck,
  checkChain?: ChainCheck,
): Promise<readonly HistoryReport[]> {
  const standing = await readStanding(backups, signal);
  const { histories: all, current, undecided } = standing;
  const { store } = backups;
  const reports: HistoryReport[] = [];
  for (const history of id === undefined ? all : [chooseHistory(store.location, standing, id)]) {
    if (checkChain !== undefined) await prefetch(history.files, signal);
    const before = historyBefore(history, all);
    // Files that the retention has removed do not count as a gap.
    const hasBeginning =
      before !== undefined && (await readRetention(store, history.id, signal)).hasExpiredFiles !== true;
    const inspection = new Inspection(
      backups,
      await withoutOtherKeys(history, signal),
      hasBeginning ? before : undefined,
    );
    const report = await inspection.run(checkFile, checkChain);
    const status = history === current ? "current" : undecided.includes(history) ? "undecided" : undefined;
    const writer = await writerIn(backups, history, signal);
    const missingEnd = await missingEndOf(backups, history, signal);
    const problems =
      missingEnd === undefined || missingEnd.mayBeLag ? report.problems : [...report.problems, missingEnd.text];
    const lag = missingEnd?.mayBeLag === true && { warning: missingEnd.text };
    reports.push({
      ...report,
      ...lag,
      problems,
      sizeBytes: totalBytesOf(history.files),
      ...(status && { status }),
      ...writer,
    });
  }
  return reports;
}

/** Where there is no sign of life, the last file names the member that it was taken from. */
async function writerIn(
  backups: Repository,
  { id, files, newest }: History,
  signal: CancelSignal | undefined,
): Promise<Pick<HistoryReport, "writer" | "aliveAt" | "unsavedRevision">> {
  const sign = await readSignOfLife(backups.store, id, signal);
  // A copy of the store may have kept an old sign of life.
  if (sign !== undefined) {
    const aliveAt = sign.revision < newest.last ? newest.takenAt : new Date(sign.timeMs);
    return { writer: sign.writer, aliveAt, ...(sign.revision > newest.last && { unsavedRevision: sign.revision }) };
  }
  const last = files.findLast(({ kind }) => kind !== "full");
  const header = last && (await backups.headerOf(last, signal));
  return header === undefined ? {} : { writer: `member ${header.memberId.toString(16)} or a client of it` };
}

/** The history that the cluster was backed up into when this one began, unless it has been wiped or restored in between. */
function historyBefore(history: History, all: readonly History[]): History | undefined {
  const [first] = history.files;
  if (first?.origin === undefined) return undefined;
  const lastTimeOf = ({ files }: History): number =>
    files.reduce((time, { takenAt }) => (takenAt <= first.takenAt ? Math.max(time, +takenAt) : time), 0);
  const before = all
    .filter((other) => other !== history && mayBeOfCluster(other, history.clusterId) && lastTimeOf(other) > 0)
    .sort((left, right) => lastTimeOf(left) - lastTimeOf(right))
    .at(-1);
  if (before === undefined) return undefined;
  // Each revision takes an entry, so fewer entries mean a new Raft log or a bumped revision.
  const entries = first.origin.index - (before.newest.origin?.index ?? 0);
  return entries >= first.last - before.newest.last ? before : undefined;
}

class Inspection {
  readonly #backups: Repository;
  readonly #history: History;
  readonly #before: History | undefined;
  readonly #problems: string[];
  readonly #unreadable = new Set<BackupFile>();
  readonly #headers = new Map<BackupFile, FileHeader | undefined>();
  readonly #encrypted = new Set<BackupFile>();
  readonly #undecrypted: string[] = [];

  constructor(backups: Repository, { history, skipped }: ReadableHistory, before: History | undefined) {
    this.#backups = backups;
    this.#history = history;
    this.#before = before;
    this.#problems = [...history.gaps.map(({ message }) => message), ...skipped];
  }

  async run(checkFile: FileCheck, checkChain: ChainCheck | undefined): Promise<HistoryReport> {
    const { id, clusterId, files, chains } = this.#history;
    await eachConcurrently(files, (file) =>
      this.#attempt(file, async () => {
        await checkFile(file);
        if (file.kind !== "full") await this.#readHeader(file);
      }),
    );
    this.#problems.sort();
    const ranges: RestorableRange[] = [];
    const gaps: NonNullable<HistoryReport["gaps"]>[number][] = [];
    for (const [i, whole] of chains.entries()) {
      this.#checkStateFile(whole, chains[i - 1]);
      const damagedAt = whole.changes.findIndex((file) => this.#unreadable.has(file));
      const chain = damagedAt < 0 ? whole : { ...whole, changes: whole.changes.slice(0, damagedAt) };
      if (this.#unreadable.has(chain.full)) continue;
      await this.#attempt(chain.full, async () => {
        await checkChain?.(chain, this.#headers.get(chain.changes.at(-1) ?? chain.state ?? chain.full));
        const oldest = await this.#oldestRevisionOf(chain);
        ranges.push(this.#rangeOf(chain, oldest ?? chain.full.last, ranges.at(-1)));
        // A merged file may begin before the full backup and end after it.
        const own = files.findLast((file) => isLater(chain.full, file) || file === chains[i - 1]?.changes.at(-1));
        const other = own === undefined ? this.#before : undefined;
        const before = own ?? other?.newest;
        if (before !== undefined && oldest !== undefined && before.last + 1 < oldest) {
          gaps.push({
            firstRevision: before.last + 1,
            lastRevision: oldest - 1,
            ...(other && { afterHistory: other.id }),
          });
        }
      });
    }
    const [undecrypted, ...more] = this.#undecrypted.sort();
    if (undecrypted !== undefined) {
      this.#problems.push(
        more.length === 0 ? undecrypted : `${undecrypted}, and so are ${more.length} of the later files`,
      );
    }
    const { predecessor } = this.#history;
    return {
      ...{ id, clusterId, sizeBytes: totalBytesOf(files), ranges, problems: this.#problems },
      ...(gaps.length === 0 ? {} : { gaps }),
      ...(predecessor === undefined ? {} : { predecessor }),
      ...(this.#encrypted.size === 0 ? {} : { isEncrypted: true }),
    };
  }

  async #readHeader(file: BackupFile): Promise<void> {
    try {
      this.#headers.set(file, await peekHeader(file));
    } catch (error) {
      if (!(error instanceof EncryptedFileError)) throw error;
      this.#encrypted.add(file);
    }
  }

  /** A remote full backup is not downloaded for this: its state file has the revision too. */
  async #oldestRevisionOf({ full, state }: Chain): Promise<number | undefined> {
    if (full.content === undefined) return oldestRevisionOf(full);
    if (state !== undefined && this.#encrypted.has(state)) {
      const clear = await this.#backups.headerOf({ ...state, kind: "state" });
      return (clear?.proof ?? clear?.keyedProof)?.records?.after;
    }
    const header = state && this.#headers.get(state);
    return header && Math.max(1, header.hashCompactRevision);
  }

  async #attempt(file: BackupFile, read: () => Promise<void>): Promise<void> {
    try {
      await read();
    } catch (error) {
      if (!isUnreadable(error) || (error instanceof EncryptedFileError && !error.hasIdentity)) throw error;
      // A wrong identity fails on every file.
      if (error instanceof EncryptedFileError) this.#undecrypted.push(error.message);
      else this.#problems.push(error.message);
      this.#unreadable.add(file);
    }
  }

  /** The loss of a chain's last files shows only in the state file of the next full backup. */
  #checkStateFile({ full, state }: Chain, before: Chain | undefined): void {
    if (full.origin === undefined) return;
    if (state === undefined) this.#problems.push(`the state file of ${nameOf(full)} is missing`);
    const previous = state === undefined ? undefined : this.#headers.get(state)?.previous;
    if (previous === undefined || before === undefined) return;
    if (this.#history.files.some((file) => covers(file, previous))) return;
    const last = this.#history.files.findLast(
      (file) => file.origin === undefined || comparePlaces(endOf(file), previous) < 0,
    );
    if (last !== undefined) {
      this.#problems.push(`${missingBetween(last.last, previous.revision)} is missing before ${nameOf(full)}`);
    }
  }

  /** A range begins after the one before it, unless it is needed for the same revision. */
  #rangeOf(chain: Chain, oldest: number, before: RestorableRange | undefined): RestorableRange {
    const { full, state } = chain;
    const last = lastFileOf(chain);
    const firstRevision = Math.min(full.last, Math.max(oldest, (before?.lastRevision ?? 0) + 1));
    const unknown = (firstRevision: number, endRevision: number): Uncertainty[] => [
      { firstRevision, endRevision, parts: stateParts },
    ];
    const isEncrypted = state !== undefined && this.#encrypted.has(state);
    const recorded = [
      ...((state && this.#headers.get(state))?.uncertainties ?? (isEncrypted ? [] : unknown(1, full.last))),
      ...chain.changes
        .filter((file) => !this.#encrypted.has(file))
        .flatMap((file) => this.#headers.get(file)?.uncertainties ?? unknown(file.first - 1, file.last + 1)),
    ];
    const unbased = firstWithUnknownBase(chain, this.#history.files, this.#headers);
    if (unbased !== undefined) {
      recorded.push({ firstRevision: unbased.first - 1, endRevision: last.last + 1, parts: unpolledParts });
      recorded.sort((left, right) => left.firstRevision - right.firstRevision);
    }
    const files = filesOf(chain);
    return {
      format: full.origin === undefined ? 1 : 2,
      ...{ firstRevision, lastRevision: last.last, firstTime: full.takenAt, lastTime: last.takenAt },
      ...{ fileCount: files.length, sizeBytes: totalBytesOf(files) },
      uncertainties: merged(recorded, firstRevision),
    };
  }
}

/** Keeps the uncertainties from a revision on, and merges neighbors that have the same parts. */
function merged(uncertainties: readonly Uncertainty[], from: number): readonly Uncertainty[] {
  const result: Uncertainty[] = [];
  for (const { firstRevision, endRevision, parts } of uncertainties) {
    const next = { firstRevision: Math.max(firstRevision, from), endRevision, parts };
    if (next.firstRevision >= endRevision) continue;
    const last = result.at(-1);
    if (last === undefined || last.endRevision < next.firstRevision || `${last.parts}` !== `${parts}`)
      result.push(next);
    else result[result.length - 1] = { ...last, endRevision: Math.max(last.endRevision, endRevision) };
  }
  return result;
}

/** The revision at which a full backup was compacted, or 1. */
async function oldestRevisionOf({ path }: BackupFile): Promise<number> {
  const file = await openUnchecked({ path });
  try {
    let oldest = 1;
    await (await Image.open(file)).eachRow("meta", (key, value) => {
      if (Buffer.from(key).toString() === "scheduledCompactRev") oldest = Math.max(1, decodeRevisionKey(value).main);
      return undefined;
    });
    return oldest;
  } catch (cause) {
    throw new UnreadableFileError(`${path} is damaged: ${(cause as Error).message}`, { cause });
  } finally {
    await file.close();
  }
}

/** Continuous backup records a proof but no hash. Backup format 1 records neither, so its keys are only read. */
async function verifyKeys(
  chain: Chain,
  header: FileHeader | undefined,
  signal: CancelSignal | undefined,
): Promise<void> {
  const last = lastFileOf(chain);
  const bounds = { revision: last.last, compactRevision: Math.max(0, header?.hashCompactRevision ?? 0) };
  const hash = await OpenChain.use(chain, new Pacer(signal), async (backup) => {
    if (last !== chain.full) await backup.checkProof(last, (await backup.fullState()).compactRevision);
    return hashOf(backup, bounds);
  });
  if (header !== undefined && header.hashCompactRevision !== notHashed && hash !== header.hash) {
    throw new UnreadableFileError(`the keys up to ${last.path} do not have the hash that the cluster gave them`);
  }
}
