/**
 * Removes the files that merging and retention have made obsolete. A store may forbid that, as a bucket does that is protected
 * against deletion. The backup is complete all the same, so that is one warning, and the attempts become rare.
 */

import type { CancelSignal } from "@etcd-ts/client";
import type { NamedFile } from "../backup-file.js";
import { throwIfAborted } from "../checksum.js";
import { eachConcurrently, type Repository } from "../repository.js";

const pauseMsMin = 10_000;
const pauseMsMax = 3_600_000;
/** Replaced files beyond it stay in the store until the retention removes them. */
const replacedCountMax = 100_000;

export class Remover {
  readonly #repository: Pick<Repository, "remove">;
  readonly #warn: (message: string) => void;
  readonly #replaced = new Set<NamedFile>();
  /** It is 0 while removals succeed. */
  #pauseMs = 0;
  #pausedUntil = 0;

  constructor(repository: Pick<Repository, "remove">, warn: (message: string) => void) {
    this.#repository = repository;
    this.#warn = warn;
  }

  get isPaused(): boolean {
    return performance.now() < this.#pausedUntil;
  }

  /** A merged file in the store has all that these files have. */
  addReplaced(files: readonly NamedFile[]): void {
    for (const file of files) if (this.#replaced.size < replacedCountMax) this.#replaced.add(file);
  }

  async removeReplaced(signal: CancelSignal | undefined): Promise<void> {
    const removeOne = async (file: NamedFile): Promise<void> => {
      if (await this.remove(file, signal)) this.#replaced.delete(file);
    };
    // One request finds out whether the store allows it.
    const [first] = this.#replaced;
    if (first !== undefined) await removeOne(first);
    if (!this.isPaused) await eachConcurrently([...this.#replaced], removeOne);
  }

  /** Resolves with false when the file is still there. Rejects only with the signal's reason. */
  async remove(file: NamedFile, signal: CancelSignal | undefined): Promise<boolean> {
    if (this.isPaused) return false;
    try {
      await this.#repository.remove(file, signal);
      if (!this.isPaused) this.#pauseMs = 0;
      return true;
    } catch (error) {
      throwIfAborted(signal);
      if (!this.isPaused) this.#pause(error);
      return false;
    }
  }

  #pause(error: unknown): void {
    if (this.#pauseMs === 0) {
      const cause = error instanceof Error ? error.message : String(error);
      this.#warn(`the backup goes on, but the store grows until merged and expired files can be removed: ${cause}`);
    }
    this.#pauseMs = Math.min(pauseMsMax, Math.max(pauseMsMin, 2 * this.#pauseMs));
    this.#pausedUntil = performance.now() + this.#pauseMs;
  }
}
