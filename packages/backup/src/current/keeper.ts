/**
 * What the writer of a history does beside its backups. It stores signs of life, and reviews the store. The writer of the current
 * history sets newer histories aside, so that they block no restore. A successor's writer takes over when its predecessors are silent.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "@etcd-ts/api";
import type { CancelSignal } from "@etcd-ts/client";
import type { History } from "../catalogue.js";
import { throwIfAborted } from "../checksum.js";
import { writerOf } from "../records.js";
import type { Repository } from "../repository.js";
import { type Verdict, verdict } from "../verdict.js";
import { hasShownLife, marksOf } from "./marks.js";
import { type HistoryMark, readSignOfLife, setAside, showLife } from "./objects.js";
import {
  causeOf,
  defaultHistory,
  isInLine,
  isRestoredOrForced,
  lineOf,
  readStanding,
  type Standing,
} from "./standing.js";
import { takeOver, writeFirstRecord } from "./write-record.js";

/**
 * A restore takes the writer's history if it is `current`, and another one if it is `not-current`. It refuses while the history is
 * `waiting` to take over, and while the choice is `undecided` until the operator makes it.
 */
export type Status = "current" | "waiting" | "undecided" | "not-current";

export interface KeeperOptions {
  readonly history: string;
  readonly writer: string;
  /** The writer goes on backing up, as a member or `--follow` does. It is false for a single backup. */
  readonly isRepeated: boolean;
  /** Whether the writer has begun the history in an empty store. */
  readonly isFirst?: boolean | undefined;
  /** The last revision that the writer has stored. */
  readonly storedRevision?: number | undefined;
  /** Resolves to the cluster's revision, or to undefined if the member has no quorum. */
  confirm(): Promise<number | undefined>;
  readonly signal: CancelSignal | undefined;
}

/** The time between two signs of life. */
export const lifeIntervalMs = 2000;
/** A predecessor that is silent for so long counts as dead. It outlasts an election and a request that has to be repeated. */
export const silenceMs = 20_000;
/** A leader ships for up to five seconds after it has stepped down, so its successor tolerates life for this long. */
const handoverMs = 8000;
const reviewIntervalMs = 10_000;
/** Listings of a large store take at most this share of the time. */
const reviewShareMax = 0.1;

type Step = "claim" | "infer" | "set-aside" | "watch" | "nothing";

/** Decides what the writer of `own` does after it has listed the store. */
export function judgeReview(standing: Standing, own: History, { isFirst }: KeeperOptions): Verdict<Step> {
  const { histories, records, record, current, newcomers } = standing;
  const isAlone = histories.length === 1;
  if (records.length === 0 && isFirst === true) return verdict("claim", "it is the store's first history");
  if (records.length === 0) return verdict("infer", "release 1.0.0 or a copy command has filled the store");
  if (isAlone && record === undefined) return verdict("claim", "the record is damaged");
  if (isAlone && newcomers.includes(own)) return verdict("claim", "the record is left over from deleted backups");
  if (own === current) return verdict("set-aside", "the current history is alive");
  if (isInLine(standing, own.id)) return verdict("watch", "it may succeed the current history");
  return verdict("nothing", "only the operator can make it current");
}

/** Decides what the writer of the current history does about another one. */
export function judgeRival(standing: Standing, rival: History, writer: KeeperOptions): Verdict<"set-aside" | "leave"> {
  const { record, current, newcomers, origins, aside } = standing;
  const origin = origins.get(rival.id);
  const mayBeOfLeader = origin === undefined && rival.clusterId === current?.clusterId;
  if (record?.known.includes(rival.id) !== false || aside.has(rival.id)) return verdict("leave", "it is not new");
  // It is set aside even if the original's sign of life has settled it, because a copy of the store can miss that overwrite.
  if (isRestoredOrForced(origin)) return verdict("set-aside", "the original is alive");
  if (!newcomers.includes(rival)) return verdict("leave", "it is settled");
  if (origin?.cause === "fork") return verdict("leave", "nothing shows which of the two clusters is the original");
  if (mayBeOfLeader && !writer.isRepeated) return verdict("leave", "a leader of release 1.0.0 may have begun it");
  return verdict("set-aside", "the current history has outlived its beginning");
}

/** What the writer of a successor has seen of its predecessors. */
export interface WatchFacts {
  /** One of them has shown life since the last review. */
  readonly isAlive: boolean;
  /** A sign of life has changed. A leader that has stepped down still ships files, but stores no more signs of life. */
  readonly hasNewToken: boolean;
  /** How long after this writer's start that life was shown. */
  readonly aliveAfterMs: number;
  readonly silentMs: number;
  readonly hasLostProof: boolean;
  readonly isRepeated: boolean;
  /** A history outside the line of succession is undecided too. */
  readonly hasRival: boolean;
  /** The writer is a single backup that has lost the proof, and only single backups of its cluster wrote the predecessors. */
  readonly isSameTimer: boolean;
}

export function judgeWatch(facts: WatchFacts): Verdict<"give-way" | "wait" | "take-over"> {
  const { isAlive } = facts;
  if (isAlive && !facts.hasLostProof) return verdict("give-way", "the original is alive");
  if (isAlive && facts.hasNewToken && !facts.isRepeated) return verdict("give-way", "another writer is alive");
  if (isAlive && facts.aliveAfterMs >= handoverMs) return verdict("give-way", "it is too late for a change of leader");
  if (facts.hasRival) return verdict("wait", "only the operator can choose between two successors");
  if (facts.isSameTimer) return verdict("take-over", "there is no other writer to wait for");
  if (facts.silentMs >= silenceMs) return verdict("take-over", "the predecessors are silent");
  return verdict("wait", "a predecessor may be alive");
}

export class HistoryKeeper {
  readonly #repository: Repository;
  readonly #options: KeeperOptions;
  readonly #startedAt = performance.now();
  /** The predecessors as they were last seen, the current one first. */
  #marks: readonly HistoryMark[] = [];
  /** When the review that read the marks began. A file that the next one finds may be this old. */
  #markedAt = this.#startedAt;
  #silentMs = 0;
  /** It is undefined unless the last review has watched the predecessors, and nothing has failed since. */
  #watchedAt: number | undefined;
  /** When the last sign of life was stored, unless one has failed since. */
  #shownAt = Number.NEGATIVE_INFINITY;
  #reviewAt = Number.NEGATIVE_INFINITY;
  #wasOvertaken = false;
  #storedRevision: number;

  constructor(repository: Repository, options: KeeperOptions) {
    this.#repository = repository;
    this.#options = options;
    this.#storedRevision = options.storedRevision ?? 0;
  }

  get isReviewDue(): boolean {
    return performance.now() >= this.#reviewAt;
  }

  /** The store has the history up to this revision. The next sign of life says so. */
  noteStored(revision: number): void {
    this.#storedRevision = Math.max(this.#storedRevision, revision);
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
      const sign = { writer, isRepeated, revision, timeMs, storedRevision: this.#storedRevision };
      await showLife(this.#repository.store, history, sign, signal);
      isShown = true;
      return true;
    } finally {
      this.#shownAt = isShown ? performance.now() : Number.NEGATIVE_INFINITY;
      // Whatever keeps this writer from the store may keep its predecessor from it too, so the silence counts from 0 again.
      if (!isShown) this.#watchedAt = undefined;
    }
  }

  /** Lists the store and does what is due. One call at a time. */
  async review(): Promise<Status> {
    const { history, signal } = this.#options;
    const startedAt = performance.now();
    try {
      let standing = await readStanding(this.#repository, signal);
      const pauseMs = Math.max(reviewIntervalMs, (performance.now() - startedAt) / reviewShareMax);
      if (await this.#act(standing, startedAt)) standing = await readStanding(this.#repository, signal);
      const status = statusOf(standing, history);
      if (status !== "waiting") this.#watchedAt = undefined;
      // A single backup into another history is ahead only until the leader's next shipment, so look once more at once.
      const isOvertaken = standing.current?.id === history && standing.ahead.length > 0;
      const isUrgent = status === "waiting" || (isOvertaken && !this.#wasOvertaken);
      this.#wasOvertaken = isOvertaken;
      // The pause is limited, because the listing may have been slow only for an outage.
      this.#reviewAt = startedAt + (isUrgent ? 0 : Math.min(pauseMs, 6 * reviewIntervalMs));
      return status;
    } catch (error) {
      this.#watchedAt = undefined;
      throw error;
    }
  }

  /**
   * Finishes a single backup. It writes a sign of life and reviews the store, until the history no longer waits or the
   * write fails.
   */
  async settle(): Promise<Status> {
    for (;;) {
      // The backup is stored, and must not fail because the store lets nobody overwrite an object.
      const isShown = await this.showLife().catch(() => false);
      throwIfAborted(this.#options.signal);
      const status = await this.review();
      if (status !== "waiting" || !isShown) return status;
      await sleep(lifeIntervalMs);
    }
  }

  /** Returns whether it has written anything that changes the standing. */
  async #act(standing: Standing, listedAt: number): Promise<boolean> {
    const { history: id, signal } = this.#options;
    const own = standing.histories.find((history) => history.id === id);
    if (own === undefined) return false;
    this.noteStored(own.newest.last);
    const { kind } = judgeReview(standing, own, this.#options);
    if (kind === "nothing") return false;
    if (kind === "set-aside") return this.#setRivalsAside(standing);
    if (kind === "watch") return this.#watch(standing, own, listedAt);
    if (kind === "infer") await writeFirstRecord(this.#repository, standing, signal);
    else {
      // Another writer may have begun a history at the same time. The record leaves that out, which makes it a newcomer.
      await takeOver(this.#repository, { ...standing, histories: [own] }, own, [], signal);
      if (standing.histories.length > 1) await this.#setRivalsAside(await readStanding(this.#repository, signal));
    }
    return true;
  }

  async #setRivalsAside(standing: Standing): Promise<boolean> {
    const { histories, current } = standing;
    if (current?.id !== this.#options.history) return false;
    const others = histories.filter((history) => history !== current);
    const rivals = others.filter((history) => judgeRival(standing, history, this.#options).kind === "set-aside");
    // Only a sign of life after the listing shows that this history has outlived their beginning.
    if (rivals.length === 0 || !(await this.showLife())) return false;
    assert(!rivals.includes(current), "the current history is never set aside");
    for (const { id } of rivals) await setAside(this.#repository.store, id, this.#options.signal);
    return true;
  }

  async #watch(standing: Standing, own: History, listedAt: number): Promise<boolean> {
    const { store } = this.#repository;
    const { isRepeated, signal } = this.#options;
    const predecessors = lineOf(standing, own.id).slice(1).reverse();
    assert(predecessors[0] === standing.current, "a successor watches the current history");
    // Some services refuse to overwrite an object twice within a second.
    const isShown = performance.now() - this.#shownAt < 2 * lifeIntervalMs;
    if (!(isShown || (await this.showLife()))) return false;
    const marks = await marksOf(store, predecessors, signal);
    const hasAny = (test: (seen: HistoryMark, mark: HistoryMark) => boolean): boolean =>
      marks.some((mark) => this.#marks.some((seen) => seen.id === mark.id && test(seen, mark)));
    const [isAlive, hasNewToken] = [hasAny(hasShownLife), hasAny((seen, mark) => seen.token !== mark.token)];
    const now = performance.now();
    // A long pause between two reviews may be a store that hung for everybody, so it counts only in part.
    const watchedMs = Math.min(2 * lifeIntervalMs, now - (this.#watchedAt ?? now));
    const silentMs = isAlive || this.#watchedAt === undefined ? 0 : this.#silentMs + watchedMs;
    const hasLostProof = causeOf(standing, own.id) === "proof";
    const { kind } = judgeWatch({
      ...{ isAlive, hasNewToken, silentMs, hasLostProof, isRepeated },
      aliveAfterMs: (hasNewToken ? now : this.#markedAt) - this.#startedAt,
      hasRival: statusOf(standing, own.id) !== "waiting",
      isSameTimer: !isRepeated && hasLostProof && (await this.#haveOnlyTimers(predecessors, own)),
    });
    // The old marks stay if the writer gives way, so that it sees the same life again should the write fail.
    if (kind === "give-way") await setAside(store, own.id, signal);
    else [this.#marks, this.#markedAt, this.#watchedAt, this.#silentMs] = [marks, listedAt, now, silentMs];
    if (kind === "take-over") await takeOver(this.#repository, standing, own, marks, signal);
    return kind !== "wait";
  }

  /** Whether the histories are of the same cluster, and no member or `--follow` has written them. */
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

function statusOf(standing: Standing, id: string): Status {
  const chosen = defaultHistory(standing);
  if (chosen !== undefined) return chosen.id === id ? "current" : "not-current";
  const line = lineOf(standing, id);
  return line.length > 1 && standing.undecided.every((history) => line.includes(history)) ? "waiting" : "undecided";
}
