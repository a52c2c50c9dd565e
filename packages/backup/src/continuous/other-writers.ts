/**
 * Notices that another cluster writes to a shipper's history. Two clusters with the same id and the same data both prove that
 * they continue it, and differ only with their next write.
 *
 * A writer therefore puts a token into the store before its first file, and reads it before each file. When it finds another
 * token, and at each listing, it compares the files of others with its member. Those of its own cluster pass. Two writers can
 * still miss each other for the duration of one upload; the proofs then keep a restore from joining their files.
 */

import type { Position } from "@etcd-ts/api/backuppb";
import type { BackupFile } from "../backup-file.js";
import { positionOf } from "../candidates.js";
import type { History } from "../catalogue.js";
import { BackupError } from "../error.js";
import type { Pacer } from "../pacer.js";
import { claimHistory, writerOf } from "../records.js";
import type { Repository } from "../repository.js";
import type { SourceMember } from "../source-member.js";
import { replay, replayedCountMax } from "./takeover.js";

/** The history has a file that the member's data contradicts. */
export class ForeignFileError extends BackupError {}

export class OtherWriters {
  readonly #repository: Repository;
  readonly #history: string;
  readonly #openMember: () => Promise<SourceMember>;
  /** Paths of the files that the member is known to agree with. */
  #checked: ReadonlySet<string>;
  #token: string | undefined;
  #hasMetOthers = false;

  /** The member has proved that it continues the history with these files. */
  constructor(
    repository: Repository,
    history: string,
    paths: readonly string[],
    openMember: () => Promise<SourceMember>,
  ) {
    this.#repository = repository;
    this.#history = history;
    this.#checked = new Set(paths);
    this.#openMember = openMember;
  }

  /** Whether files of others were found since the last call. */
  takeHasMetOthers(): boolean {
    const hasMetOthers = this.#hasMetOthers;
    this.#hasMetOthers = false;
    return hasMetOthers;
  }

  /** Whether another writer has stored a later state than `shipped`, which `check` has not seen yet. */
  hasOvertaken({ newest }: History, shipped: Position): boolean {
    const { index, revision } = positionOf(newest);
    return this.#isUnchecked(newest) && (index > shipped.index || revision > shipped.revision);
  }

  /** Call this before each upload. Rejects with `ForeignFileError`. */
  async announce(pacer: Pacer): Promise<void> {
    const { store } = this.#repository;
    if (this.#token !== undefined && this.#token === (await writerOf(store, this.#history, pacer.signal))) return;
    this.#token = undefined;
    const token = await claimHistory(store, this.#history, pacer.signal);
    await this.check(
      (await this.#repository.histories(pacer.signal)).find(({ id }) => id === this.#history),
      pacer,
    );
    this.#token = token;
  }

  /** Rejects with `ForeignFileError`. */
  async check(history: History | undefined, pacer: Pacer): Promise<void> {
    const files = history?.files ?? [];
    const others = files.filter((file) => this.#isUnchecked(file));
    const [first, last] = [others[0], others.at(-1)];
    if (first !== undefined && last !== undefined) {
      this.#hasMetOthers = true;
      const header = await this.#repository.headerOf(last, pacer.signal);
      await this.#repository.removeDownload(last);
      const end = header?.end ?? positionOf(last);
      const member = await this.#openMember();
      // The last file's proof covers the others too, if twice their range is compared.
      const revision = end.revision - Math.min(replayedCountMax, 2 * (end.revision - first.first + 2));
      const index = Math.max(0, 2 * (first.origin?.previousIndex ?? 0) - end.index);
      const journal = await member.journalAfter(index);
      const position = journal?.end ?? { index: 0, term: 0, revision: await member.revision() };
      const { finding } = await replay({ member, position, journal }, end, header, { index, revision }, pacer);
      if (finding.kind === "contradicts") {
        throw new ForeignFileError(`another cluster with the same id has written ${last.path}: ${finding.reason}`);
      }
    }
    this.#checked = new Set(files.map(({ path }) => path));
  }

  #isUnchecked(file: BackupFile): boolean {
    return !this.#repository.hasUploaded(file) && !this.#checked.has(file.path);
  }
}
