/** What the writer of a history does beside its backups: it shows life, watches its predecessors, and sets successors aside. */

import { setTimeout as sleep } from "node:timers/promises";
import type { CancelSignal } from "@etcd-ts/client";
import type { History } from "../catalogue.js";
import { throwIfAborted } from "../checksum.js";
import { writerOf } from "../records.js";
import type { Repository } from "../repository.js";
import { takeOver, writeFirstRecord } from "./decide.js";
import { type CurrentRecord, readSignOfLife, setAside, showLife } from "./objects.js";
import {
  beganAsCopy,
  defaultHistory,
  hasShownLife,
  isNewcomer,
  lineOf,
  markOf,
  readStanding,
  type Standing,
} from "./standing.js";

/**
 * What a restore does with the writer's history. It takes one that is `current`. It refuses while the history is `waiting` to
 * take over, and while the choice is `undecided` in a way that only the operator can end.
 */
export type Verdict = "current" | "waiting" | "undecided" | "not-current";

export interface KeeperOptions {
  readonly history: string;
  readonly writer: string;
  /** It is false for a single backup. */
  readonly isRepeated: boolean;
  /** Whether the writer has begun the history in an empty store. */
  readonly isFirst?: boolean | undefined;
  /** Resolves to the cluster's revision, or to undefined if the member has no quorum. */
  confirm(): Promise<number | undefined>;
  readonly signal: CancelSignal | undefined;
}

/** The time between two signs of life. */
export const lifeIntervalMs = 2000;
/** A predecessor that is silent for so long counts as dead. It outlasts an election and a request that has to be repeated. */
export const silenceMs = 20_000;
/** A leader ships for up to five seconds after it has stepped down. */
const handoverMs = 8000;
const reviewIntervalMs = 10_000;
/** Listings of a large store take at most this share of the time. */
const reviewShareMax = 0.1;

export class HistoryKeeper {
  readonly #repository: Repository;
  readonly #options: KeeperOptions;
  readonly #startedAt = performance.now();
  /** The predecessors as they were last seen, the current one first. */
  #marks: CurrentRecord["replaced"] = [];
  /** When the review that read the marks began. A file that the next one finds may be this old. */
  #markedAt = this.#startedAt;
  #silentMs = 0;
  /** It is undefined unless the last review has watched the predecessors, and nothing has failed since. */
  #watchedAt: number | undefined;
  /** When the last sign of life was stored, unless one has failed since. */
  #shownAt = Number.NEGATIVE_INFINITY;
  #reviewAt = Number.NEGATIVE_INFINITY;
  #wasOvertaken = false;

  constructor(repository: Repository, options: KeeperOptions) {
    this.#repository = repository;
    this.#options = options;
  }

  get isReviewDue(): boolean {
    return performance.now() >= this.#reviewAt;
  }

  /** Returns false, and writes nothing, when the member has no quorum. */
  async showLife(): Promise<boolean> {
    const { history, writer, isRepeated, confirm, signal } = this.#options;
    const timeMs = Date.now();
    let isShown = false;
    try {
      const revision = await confirm();
      throwIfAborted(signal);
      if (revision === undefined) return false;
      await showLife(this.#repository.store, history, { writer, isRepeated, revision, timeMs }, signal);
      isShown = true;
      return true;
    } finally {
      this.#shownAt = isShown ? performance.now() : Number.NEGATIVE_INFINITY;
      // What keeps this writer from the store may silence its predecessor too.
      if (!isShown) this.#watchedAt = undefined;
    }
  }

  /** Lists the store and does what is due. One call at a time. */
  async review(): Promise<Verdict> {
    const { history, signal } = this.#options;
    const startedAt = performance.now();
    try {
      let standing = await readStanding(this.#repository, signal);
      const pauseMs = Math.max(reviewIntervalMs, (performance.now() - startedAt) / reviewShareMax);
      if (await this.#act(standing, startedAt)) standing = await readStanding(this.#repository, signal);
      const verdict = verdictOn(standing, history);
      if (verdict !== "waiting") this.#watchedAt = undefined;
      // A timer's history is ahead of the leader's only until the next shipment, so one more review follows at once.
      const isOvertaken = standing.current?.id === history && standing.ahead.length > 0;
      const isUrgent = verdict === "waiting" || (isOvertaken && !this.#wasOvertaken);
      this.#wasOvertaken = isOvertaken;
      // The pause is limited, because the listing may have been slow only for an outage.
      this.#reviewAt = startedAt + (isUrgent ? 0 : Math.min(pauseMs, 6 * reviewIntervalMs));
      return verdict;
    } catch (error) {
      this.#watchedAt = undefined;
      throw error;
    }
  }

  /**
   * Finishes a single backup. It writes a sign of life and reviews the store, until the history no longer waits or the
   * write fails.
   */
  async settle(): Promise<Verdict> {
    for (;;) {
      // The backup is stored, and must not fail because the store lets nobody overwrite an object.
      const isShown = await this.showLife().catch(() => false);
      throwIfAborted(this.#options.signal);
      const verdict = await this.review();
      if (verdict !== "waiting" || !isShown) return verdict;
      await sleep(lifeIntervalMs);
    }
  }

  /** Returns whether it has changed the standing. */
  async #act(standing: Standing, listedAt: number): Promise<boolean> {
    const { history: id, signal } = this.#options;
    const { histories, records, record, current } = standing;
    const own = histories.find((history) => history.id === id);
    if (own === undefined) return false;
    if (records.length === 0 && this.#options.isFirst === true) {
      // Another writer may have begun a history at the same time. The record leaves it out, so it is undecided.
      await takeOver(this.#repository, { ...standing, histories: [own] }, own, [], signal);
      if (histories.length > 1) await this.#setNewcomersAside(await readStanding(this.#repository, signal));
    } else if (records.length === 0) await writeFirstRecord(this.#repository, standing, signal);
    else if (histories.length === 1 && (record === undefined || (own !== current && isNewcomer(standing, own)))) {
      // The record is damaged, or is all that was left in an emptied store.
      await takeOver(this.#repository, standing, own, [], signal);
    } else return own === current ? this.#setNewcomersAside(standing) : this.#watch(standing, own, listedAt);
    return true;
  }

  async #setNewcomersAside(standing: Standing): Promise<boolean> {
    const { histories, record, current, origins, aside } = standing;
    if (current?.id !== this.#options.history) return false;
    // A history without an origin may be this cluster's continuous backup, which a single backup must not displace.
    const isInDoubt = ({ id, clusterId }: History): boolean =>
      origins.get(id)?.cause === "fork" ||
      (!this.#options.isRepeated && !origins.has(id) && clusterId === current.clusterId);
    // The sign of life that has settled a drill may never reach a copy of the store, but a new object does.
    const isNewCopy = ({ id }: History): boolean =>
      beganAsCopy(origins.get(id)) && record?.known.includes(id) === false && !aside.has(id);
    const newcomers = histories.filter((each) => (isNewcomer(standing, each) && !isInDoubt(each)) || isNewCopy(each));
    // Only life after the listing shows that this history has outlived their beginning.
    if (newcomers.length === 0 || !(await this.showLife())) return false;
    for (const { id } of newcomers) await setAside(this.#repository.store, id, this.#options.signal);
    return true;
  }

  async #watch(standing: Standing, own: History, listedAt: number): Promise<boolean> {
    const { store } = this.#repository;
    const { isRepeated, signal } = this.#options;
    const predecessors = lineOf(standing, own.id).slice(1).reverse();
    // Some services refuse to overwrite an object twice within a second.
    const isShown = performance.now() - this.#shownAt < 2 * lifeIntervalMs;
    if (predecessors.length === 0 || !(isShown || (await this.showLife()))) return false;
    const marks: CurrentRecord["replaced"][number][] = [];
    for (const history of predecessors) marks.push({ id: history.id, ...(await markOf(store, history, signal)) });
    const isAlive = marks.some((mark) => this.#marks.some((seen) => seen.id === mark.id && hasShownLife(seen, mark)));
    const now = performance.now();
    const hasLostProof = (standing.origins.get(own.id)?.cause ?? "proof") === "proof";
    // A leader that has stepped down still ships files, but writes no more tokens.
    const hasNewToken = marks.some(({ id, token }) =>
      this.#marks.some((seen) => seen.id === id && seen.token !== token),
    );
    const aliveAt = hasNewToken ? now : this.#markedAt;
    const mayBeHandover = hasLostProof && (isRepeated || !hasNewToken) && aliveAt - this.#startedAt < handoverMs;
    if (isAlive && !mayBeHandover) {
      await setAside(store, own.id, signal);
      return true;
    }
    // A long pause between two reviews may be a store that hung for everybody.
    const watchedMs = Math.min(2 * lifeIntervalMs, now - (this.#watchedAt ?? now));
    this.#silentMs = isAlive || this.#watchedAt === undefined ? 0 : this.#silentMs + watchedMs;
    this.#watchedAt = now;
    this.#marks = marks;
    this.#markedAt = listedAt;
    const isTimer = !isRepeated && hasLostProof && (await this.#haveOnlyTimers(predecessors, own));
    if (verdictOn(standing, own.id) !== "waiting" || (this.#silentMs < silenceMs && !isTimer)) return false;
    await takeOver(this.#repository, standing, own, marks, signal);
    return true;
  }

  /** Whether the histories are of the same cluster, and have never had a writer whose life is worth waiting for. */
  async #haveOnlyTimers(histories: readonly History[], own: History): Promise<boolean> {
    const { store } = this.#repository;
    const { signal } = this.#options;
    for (const { id, clusterId } of histories) {
      if (clusterId !== own.clusterId || (await writerOf(store, id, signal)) !== undefined) return false;
      if ((await readSignOfLife(store, id, signal))?.isRepeated === true) return false;
    }
    return true;
  }
}

function verdictOn(standing: Standing, id: string): Verdict {
  const chosen = defaultHistory(standing);
  if (chosen !== undefined) return chosen.id === id ? "current" : "not-current";
  const line = lineOf(standing, id);
  return line.length > 1 && standing.undecided.every((history) => line.includes(history)) ? "waiting" : "undecided";
}
