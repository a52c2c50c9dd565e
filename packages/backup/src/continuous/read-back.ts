/**
 * Reads the last chain back from the store, so that damage is found before a restore needs the file. Files that another process has
 * stored are read at once, because nothing is known of them. After that all are read again now and then.
 */

import type { CancelSignal } from "@etcd-ts/client";
import type { BackupFile } from "../backup-file.js";
import { type Chain, filesOf, type History } from "../catalogue.js";
import { MissingObjectError } from "../object-store.js";
import type { Repository } from "../repository.js";

/** Downloads may cost money. With a listing every minute this is 3 GB a day at most. */
const bytesPerListing = 2 << 20;
/** A request counts as this much, however small its file. */
const fileBytesMin = 64 << 10;

export class ReadBack {
  readonly #repository: Repository;
  #budgetBytes = 0;
  /** Maps the path of each file in the last chain to its size in the last listing. */
  #sizes: ReadonlyMap<string, number> = new Map();
  /** Paths of the last chain's files that a reading has been begun of. */
  #read = new Set<string>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /**
   * Works like `findDamage`, but compares the listed sizes. Files never change, so it downloads nothing while all is
   * well.
   */
  async findResized(history: History | undefined, signal: CancelSignal): Promise<string | undefined> {
    const chain = history?.chains.at(-1);
    const files = chain === undefined ? [] : filesOf(chain);
    for (const file of files)
      if (await this.#isResized(file, signal)) return `${file.path} is damaged: its size has changed`;
    this.#sizes = new Map(files.map(({ path, sizeBytes }) => [path, sizeBytes]));
    return undefined;
  }

  /** Called for each listing; reads the whole chain when the budget covers it. Returns a sentence that names a damaged file. */
  async findDamage(history: History | undefined, signal: CancelSignal): Promise<string | undefined> {
    const chain = history?.chains.at(-1);
    if (chain === undefined) return undefined;
    // The full backup takes longest, so it comes last.
    for (const file of this.#dueFiles(chain).toReversed()) {
      // A file that the store refuses to return must not end the maintenance at every listing.
      this.#read.add(file.path);
      const damage = await (file === chain.full
        ? this.#repository.damageOfFull(chain, signal)
        : this.#repository.damageOf(file, signal));
      // A file may have been merged meanwhile. If it is lost, the next listing shows the gap.
      if (damage !== undefined && !(damage.cause instanceof MissingObjectError)) return damage.message;
    }
    return undefined;
  }

  #dueFiles(chain: Chain): readonly BackupFile[] {
    const files = filesOf(chain);
    this.#read = new Set(files.map(({ path }) => path).filter((path) => this.#read.has(path)));
    this.#budgetBytes += bytesPerListing;
    if (this.#budgetBytes < files.reduce((sum, { sizeBytes }) => sum + Math.max(sizeBytes, fileBytesMin), 0))
      return files.filter((file) => !this.#read.has(file.path) && !this.#repository.hasUploaded(file));
    this.#budgetBytes = 0;
    return files;
  }

  async #isResized(file: BackupFile, signal: CancelSignal): Promise<boolean> {
    const uploadedBytes = this.#repository.uploadedSizeOf(file);
    if ((this.#sizes.get(file.path) ?? uploadedBytes ?? file.sizeBytes) === file.sizeBytes) return false;
    if (uploadedBytes === undefined) return true;
    // A store may list another size than it was sent, so the digest decides where there is one.
    const damage = await this.#repository.damageOf(file, signal);
    return damage !== undefined && !(damage.cause instanceof MissingObjectError);
  }
}
