/** Reads the last chain back from the store now and then, so that damage is found before a restore needs the file. */

import type { CancelSignal } from "@etcd-ts/client";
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

  constructor(repository: Repository) {
    this.#repository = repository;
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
}
