/** Whether the `--restore-*` flags of a member would bring back the history that it writes. */

import type { CancelSignal } from "@etcd-ts/client";
import { isLater, type NamedFile } from "../backup-file.js";
import { Repository } from "../repository.js";
import { defaultHistory, readStanding } from "./standing.js";

export interface RestoreSettings {
  /** The value of `--restore-from`, if it is not the location of the backups. It may be a copy of the store or another path to them. */
  readonly otherLocation: string | undefined;
  readonly history: string | undefined;
  /** Whether a revision or a time is set. */
  readonly isEarlierState: boolean;
  readonly identityFile: string | undefined;
}

export type SettingsFault = "restore-choice" | "restore-store" | "restore-identity";

/** A copy of the store may be as far behind as `doctor` lets the backup be. */
export const copyLagMsMax = 60_000;

export class SettingsCheck {
  readonly #repository: Repository;
  readonly #history: string;
  readonly #settings: RestoreSettings;
  /** A file of the writer's store whose state the other location has yet to reach. */
  #awaited: { readonly file: NamedFile; readonly since: number } | undefined;

  constructor(repository: Repository, history: string, settings: RestoreSettings) {
    this.#repository = repository;
    this.#history = history;
    this.#settings = settings;
  }

  /** Call this while the history is the current one. Returns undefined when nothing is wrong. */
  async fault(signal: CancelSignal): Promise<SettingsFault | undefined> {
    const { otherLocation, identityFile, isEarlierState, history = this.#history } = this.#settings;
    if (isEarlierState || history !== this.#history) return "restore-choice";
    // Without the flag, the operator keeps the private key away from the members until it is needed.
    if (identityFile !== undefined && !(await this.#repository.isReadableWith(identityFile))) return "restore-identity";
    return otherLocation === undefined || (await this.#keepsUp(otherLocation, signal)) ? undefined : "restore-store";
  }

  /** A store that was copied once, as for a move to another location, has the same history but stays behind. */
  async #keepsUp(location: string, signal: CancelSignal): Promise<boolean> {
    const own = (await this.#repository.histories(signal)).find(({ id }) => id === this.#history);
    const [read] = await Promise.allSettled([Repository.use(location, {}, (from) => readStanding(from, signal))]);
    const other = read.status === "fulfilled" ? defaultHistory(read.value) : undefined;
    if (other?.id !== this.#history) return false;
    const now = performance.now();
    if (this.#awaited === undefined || !isLater(this.#awaited.file, other.newest))
      this.#awaited = own && { file: own.newest, since: now };
    return now - (this.#awaited?.since ?? now) <= copyLagMsMax;
  }
}
