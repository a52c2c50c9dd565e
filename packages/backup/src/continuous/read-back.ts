/** Reads the last chain back from the store now and then, so that damage is found before a restore needs the file. */

import type { CancelSignal } from "@etcd-ts/client";
import type { BackupFile } from "../backup-file.js";
import { filesOf, type History } from "../catalogue.js";
import { MissingObjectError } from "../object-store.js";
import type { Repository } from "../repository.js";

/** Downloads may cost money. With a listing every minute this is 3 GB a day at most. */
const bytesPerListing = 2 << 20;
/** A request counts as this much, however small its file. */
const fileBytesMin = 64 << 10;

export class ReadBack {
  readonly #repository: Repository;
  #budgetBytes = 0;
  /** Of the last chain's files in the last listing, by path. */
  #sizes: ReadonlyMap<string, number> = new Map();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** As `findDamage`, from the listed sizes: files never change, so it downloads nothing while all is well. */
  async findResized(history: History | undefined, signal: CancelSignal): Promise<string | undefined> {
    const chain = history?.chains.at(-1);
    const files = chain === undefined ? [] : filesOf(chain);
    for (const file of files)
      if (await this.#isResized(file, signal)) return `${file.path} is damaged: its size has changed`;
    this.#sizes = new Map(files.map(({ path, sizeBytes }) => [path, sizeBytes]));
    return undefined;
  }

  /** Called for each listing; reads the chain when the budget covers it. Returns a sentence that names a damaged file. */
  async findDamage(history: History | undefined, signal: CancelSignal): Promise<string | undefined> {
    const chain = history?.chains.at(-1);
    if (chain === undefined) return undefined;
    const files = filesOf(chain);
    this.#budgetBytes += bytesPerListing;
    if (this.#budgetBytes < files.reduce((sum, { sizeBytes }) => sum + Math.max(sizeBytes, fileBytesMin), 0))
      return undefined;
    this.#budgetBytes = 0;
    for (const file of files) {
      const damage = await (file === chain.full
        ? this.#repository.damageOfFull(chain, signal)
        : this.#repository.damageOf(file, signal));
      // A file may have been merged meanwhile. If it is lost, the next listing shows the gap.
      if (damage !== undefined && !(damage.cause instanceof MissingObjectError)) return damage.message;
    }
    return undefined;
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
