/** Runs a `HistoryKeeper` for a writer that stays, and says why a restore would not give that writer's state. */

import { setTimeout as sleep } from "node:timers/promises";
import type { EtcdClient } from "@etcd-ts/client";
import { DirectoryStore } from "../directory-store.js";
import { Repository } from "../repository.js";
import { type BackupSource, SourceMember, type SourceOptions } from "../source-member.js";
import { HistoryKeeper, type KeeperOptions, lifeIntervalMs, type Status, silenceMs } from "./keeper.js";
import { type RestoreSettings, SettingsCheck, type SettingsFault } from "./restore-settings.js";

/** Why a restore would not give a writer's state, although its files are intact. */
export interface Obstacle {
  readonly kind: Exclude<Status, "current"> | SettingsFault;
  readonly history: string;
}

export interface PresenceOptions extends Pick<KeeperOptions, "history" | "writer" | "confirm" | "isFirst"> {
  readonly restoreSettings?: RestoreSettings | undefined;
  /** No review begins while this is true: the writer may be beginning a history, which must not be set aside. */
  isBusy?(): boolean;
  /** It is called whenever `doubt` or `obstacle` may have changed. */
  changed(): void;
}

export class Presence {
  readonly history: string;
  readonly #settings: SettingsCheck | undefined;
  readonly #options: PresenceOptions;
  readonly #keeper: HistoryKeeper;
  readonly #stopping = new AbortController();
  readonly #failures = new Map<"life" | "review", string>();
  #obstacle: Obstacle | undefined;
  #running: Promise<unknown> | undefined;

  constructor(repository: Repository, options: PresenceOptions) {
    this.history = options.history;
    this.#settings = options.restoreSettings && new SettingsCheck(repository, options.history, options.restoreSettings);
    this.#options = options;
    this.#keeper = new HistoryKeeper(repository, { ...options, isRepeated: true, signal: this.#stopping.signal });
  }

  get obstacle(): Obstacle | undefined {
    return this.#obstacle;
  }

  /** A sentence for the log. Undefined when the last round has confirmed that a restore takes the history. */
  get doubt(): string | undefined {
    const [failure] = this.#failures.values();
    return failure ?? (this.#obstacle && obstacleText(this.#obstacle));
  }

  noteStored(revision: number): void {
    this.#keeper.noteStored(revision);
  }

  /** Does one round, unless `start` has been called. It never rejects. */
  async step(): Promise<void> {
    if (this.#running !== undefined) return;
    await this.#showLife();
    await this.#review();
  }

  /** Repeats the rounds until `stop`. A slow listing does not hold up the signs of life. */
  start(): void {
    this.#running ??= Promise.all([this.#repeat(() => this.#showLife()), this.#repeat(() => this.#review())]);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await Promise.allSettled([sleep(lifeIntervalMs, undefined, { signal })]);
      await work();
    }
  }

  #showLife(): Promise<void> {
    return this.#attempt("life", () => this.#keeper.showLife());
  }

  async #review(): Promise<void> {
    if (!this.#keeper.isReviewDue || this.#options.isBusy?.() === true) return;
    const { history } = this.#options;
    await this.#attempt("review", async () => {
      const status = await this.#keeper.review();
      const kind = status === "current" ? await this.#settings?.fault(this.#stopping.signal) : status;
      this.#obstacle = kind && { kind, history };
    });
  }

  async #attempt(task: "life" | "review", work: () => Promise<unknown>): Promise<void> {
    const { signal } = this.#stopping;
    if (signal.aborted) return;
    try {
      await work();
      this.#failures.delete(task);
    } catch (error) {
      if (!signal.aborted) this.#failures.set(task, error instanceof Error ? error.message : String(error));
    }
    if (!signal.aborted) this.#options.changed();
  }
}

/** Creates the presence of a member that backs itself up into a directory on a schedule. The caller starts it. */
export async function presenceAfter(
  client: EtcdClient,
  directory: string,
  { history, source }: { readonly history: string; readonly source: BackupSource },
  {
    member,
    signal,
    ...options
  }: Pick<PresenceOptions, "changed" | "isBusy"> & { readonly member: string; readonly signal: AbortSignal },
): Promise<Presence> {
  const confirm = (): Promise<number | undefined> => confirmedRevision(client, { signal, timeoutMs: silenceMs });
  // Nothing is downloaded, so the repository needs no closing.
  const repository = await Repository.open(new DirectoryStore(directory));
  return new Presence(repository, { history, writer: writerText(member, source), confirm, ...options });
}

/** The cluster's revision, or undefined if the member has no quorum. A learner cannot ask one, so it only needs a leader. */
export async function confirmedRevision(client: EtcdClient, options: SourceOptions): Promise<number | undefined> {
  const { isCurrent, isLearner } = (await SourceMember.open(client, options)).source;
  const { header, leader } = await client.maintenance.status(options);
  return isCurrent || (isLearner && leader !== 0n) ? header.revision : undefined;
}

/** Describes a writer for `etcdctl backup list`. A member gives its own description. */
export function writerText(member: string | undefined, { memberId }: BackupSource): string {
  return member === undefined ? `a client of member ${memberId.toString(16)}` : `member ${member}`;
}

export function obstacleText({ kind, history }: Obstacle): string {
  const step = `if this cluster has the data that you want to keep, run "etcdctl backup set-current STORE ${history}"`;
  const texts: Readonly<Record<Obstacle["kind"], string>> = {
    waiting: `history ${history} is not the current one until its predecessor has shown no life for ${silenceMs / 1000} s`,
    undecided: `a restore refuses to choose between history ${history} and another; ${step}`,
    "not-current": `history ${history} is not the current one, so a restore takes other backups; ${step}`,
    "restore-choice": "--restore-history, --restore-revision or --restore-time chooses another state; remove them",
    "restore-store": `--restore-from names a store that does not restore history ${history}; correct or remove it`,
    "restore-identity": "--restore-identity-file does not decrypt the backups; correct or remove it",
  };
  return texts[kind];
}
