/**
 * Elections: candidates put a key each below the election's name, and the oldest of them leads. Programs that use `etcd3`
 * see the same candidates.
 */

import { EventEmitter, once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { foreignKeyError } from "../../concurrency/errors.js";
import { isCompactedError } from "../../errors.js";
import { HistoryChangedError } from "../../history-check.js";
import { backoffMs, isTransient } from "../../retry.js";
import { emitError } from "./emit.js";
import { ClientClosedError, EtcdLeaseInvalidError, NotCampaigningError } from "./errors.js";
import type { IKeyValue } from "./gen/rpc.js";
import { toBuffer } from "./keys.js";
import type { Lease } from "./lease.js";
import type { Namespace } from "./namespace.js";
import type { Watcher } from "./watch.js";

const defaultTtl = 60;

interface CampaignEvents {
  elected: () => void;
  /** The campaign is over, e.g. because its lease is lost: a leader has lost its leadership. */
  error: (error: Error) => void;
}

interface ObserverEvents {
  /** The leader's value; undefined when there is no leader. */
  change: (value: string | undefined) => void;
  /** The connection is lost; the election is observed again from where it was. */
  disconnected: (error: Error) => void;
  /** The election is observed no longer. */
  error: (error: Error) => void;
}

/** An election by its name. */
export class Election {
  /** The key prefix of all elections. */
  static readonly prefix = "election";
  readonly name: string;
  readonly #ttl: number;
  readonly #namespace: Namespace;

  /** Another candidate can lead `ttl` seconds after the leader's process is gone. The default is 60. */
  constructor(parent: Namespace, name: string, ttl: number = defaultTtl) {
    this.name = name;
    this.#ttl = ttl;
    this.#namespace = parent.namespace(`${Election.prefix}/${name}/`);
  }

  /** Becomes a candidate. The value is what others see of the leader. */
  campaign(value: string): Campaign {
    return new Campaign(this.#namespace, value, this.#ttl);
  }

  /** The leader's value; undefined when there is no leader. */
  leader(encoding?: BufferEncoding): Promise<string | undefined>;
  leader(encoding: "buffer"): Promise<Buffer | undefined>;
  async leader(encoding: BufferEncoding | "buffer" = "utf8"): Promise<string | Buffer | undefined> {
    const { leader } = await oldest(this.#namespace);
    return encoding === "buffer" ? leader?.value : leader?.value.toString(encoding);
  }

  /** Observes the leader. Resolves when the first state is known. */
  async observe(): Promise<ElectionObserver> {
    const observer = new ElectionObserver(this.#namespace);
    await once(observer, "change");
    return observer;
  }
}

/** Observes the leader until `cancel` is called. */
export class ElectionObserver extends EventEmitter {
  readonly #namespace: Namespace;
  readonly #done: Promise<void>;
  /** The current watch. */
  #watcher: Watcher | undefined;
  #isCancelled = false;
  #leader: Buffer | undefined;
  #isKnown = false;

  constructor(namespace: Namespace) {
    super();
    this.#namespace = namespace;
    this.#done = this.#follow().catch((error: unknown) => emitError(this, error));
  }

  get hasLeader(): boolean {
    return this.#leader !== undefined;
  }

  override on<E extends keyof ObserverEvents>(event: E, handler: ObserverEvents[E]): this {
    return super.on(event, handler);
  }

  /** Stops observing. */
  async cancel(): Promise<void> {
    this.#isCancelled = true;
    await this.#watcher?.cancel();
    await this.#done;
  }

  /** The leader's value; undefined when there is no leader. */
  leader(encoding?: BufferEncoding): string | undefined;
  leader(encoding: "buffer"): Buffer | undefined;
  leader(encoding: BufferEncoding | "buffer" = "utf8"): string | Buffer | undefined {
    return encoding === "buffer" ? this.#leader : this.#leader?.toString(encoding);
  }

  async #follow(): Promise<void> {
    for (let failures = 0; !this.#isCancelled;) {
      const read = oldest(this.#namespace);
      const state = await (this.#isKnown ? read.catch((error: unknown) => unlessOutage(error, failures++)) : read);
      if (this.#isCancelled) return;
      if (state === undefined) continue;
      failures = 0;
      const { leader, revision } = state;
      this.#setLeader(leader?.value);
      const watch = this.#namespace.watch().startRevision(revision + 1);
      const watcher = (leader === undefined ? watch.prefix("").only("put") : watch.key(leader.key)).watcher();
      this.#watcher = watcher;
      watcher.on("disconnected", (error) => this.emit("disconnected", error));
      watcher.on("put", ({ value }) => {
        if (leader !== undefined) this.#setLeader(value);
      });
      await firstOf(watcher, leader === undefined ? "put" : "delete");
    }
  }

  #setLeader(value: Buffer | undefined): void {
    const isSame = value === undefined ? this.#leader === undefined : this.#leader?.equals(value) === true;
    if (isSame && this.#isKnown) return;
    this.#isKnown = true;
    this.#leader = value;
    this.emit("change", value?.toString());
  }
}

/** One candidate. */
export class Campaign extends EventEmitter {
  readonly #namespace: Namespace;
  readonly #lease: Lease;
  /** Revision at which the candidate's key was created. */
  readonly #registered: Promise<string>;
  #value: Buffer;
  #watchers: readonly Watcher[] = [];
  #isElected = false;
  #isOver = false;
  #failure: unknown;

  constructor(namespace: Namespace, value: string | Buffer, ttl: number) {
    super();
    this.#namespace = namespace;
    this.#value = toBuffer(value);
    this.#lease = namespace.lease(ttl);
    this.#lease.on("lost", (error) => this.#fail(error));
    this.#registered = this.#register(this.#value);
    this.#run().catch((error: unknown) => this.#fail(error));
  }

  override on<E extends keyof CampaignEvents>(event: E, handler: CampaignEvents[E]): this {
    return super.on(event, handler);
  }

  /** Resolves when this candidate leads; rejects when the campaign fails. */
  async wait(): Promise<this> {
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.#isElected) await once(this, "elected");
    return this;
  }

  /** Changes the value that others see. Rejects with `NotCampaigningError` when the campaign is over. */
  async proclaim(value: string | Buffer): Promise<void> {
    if (this.#isOver) throw new NotCampaigningError();
    const revision = await this.#registered;
    const bytes = toBuffer(value);
    if (bytes.equals(this.#value)) return;
    const key = await this.#lease.grant();
    const { succeeded } = await this.#namespace
      .if(key, "Create", "==", revision)
      .then(this.#namespace.put(key).value(bytes).lease(key))
      .commit();
    if (succeeded) {
      this.#value = bytes;
      return;
    }
    await this.resign().catch(() => {});
    throw new NotCampaigningError();
  }

  /** The key that holds the value. */
  async getCampaignKey(): Promise<string> {
    return this.#namespace.prefix.toString() + (await this.#lease.grant());
  }

  /** Ends the campaign, and the leadership. */
  async resign(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    await this.#cancelWatches();
    await this.#lease.revoke();
  }

  async #register(value: Buffer): Promise<string> {
    const key = await this.#lease.grant();
    const { header } = await this.#namespace.put(key).value(value).lease(key);
    return header.revision;
  }

  /** Follows the candidate's place until the campaign is over: it leads while its own key exists and is the oldest. */
  async #run(): Promise<void> {
    const created = await this.#registered;
    const key = await this.#lease.grant();
    for (let failures = 0; !this.#isOver;) {
      const position = await this.#position(key, created).catch((error: unknown) => unlessOutage(error, failures++));
      if (this.#isOver) return;
      if (position === undefined) continue;
      failures = 0;
      const { exists, previous, revision } = position;
      if (!exists || (this.#isElected && previous !== undefined)) return this.#lose(new EtcdLeaseInvalidError(key));
      if (previous?.lease === "0") {
        const { prefix } = this.#namespace;
        throw foreignKeyError(prefix, Buffer.concat([prefix, previous.key]));
      }
      this.#watchers = (previous === undefined ? [key] : [previous.key, key]).map((watched) =>
        this.#namespace
          .watch()
          .key(watched)
          .only("delete")
          .startRevision(revision + 1)
          .watcher(),
      );
      const changed = Promise.race(this.#watchers.map((watcher) => firstOf(watcher, "delete")));
      // Undocumented; the tests of programs wait for it.
      if (previous !== undefined) this.emit("_isWaiting");
      else if (!this.#isElected) {
        this.#isElected = true;
        this.emit("elected");
      }
      await changed.finally(() => this.#cancelWatches());
    }
  }

  /** Whether the candidate's key exists, and the candidate just ahead of it. */
  async #position(key: string, created: string) {
    const before = this.#namespace.getAll().maxCreateRevision(String(BigInt(created) - 1n));
    const { kvs, header } = await before.sort("Create", "Descend").limit(1).exec();
    // A key that exists now with this create revision existed at the first read too.
    const [own] = (await this.#namespace.get(key).exec()).kvs;
    return { exists: own?.create_revision === created, previous: kvs[0], revision: Number(header.revision) };
  }

  async #cancelWatches(): Promise<void> {
    await Promise.all(this.#watchers.map((watcher) => watcher.cancel()));
  }

  /** An `error` event without a listener would end the process; a leader without one finds out by `wait` or `proclaim`. */
  #lose(error: Error): void {
    if (this.#isElected && this.listenerCount("error") === 0) this.#failure = error;
    else this.#fail(error);
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.resign().catch(() => {});
    // A leader whose client was closed has given up its term itself.
    if (this.#isElected && error instanceof ClientClosedError) return;
    this.#failure = error;
    emitError(this, error);
  }
}

/** The leader's pair, and the revision at which it was read. */
async function oldest(
  namespace: Namespace,
): Promise<{ readonly leader: IKeyValue | undefined; readonly revision: number }> {
  const { kvs, header } = await namespace.getAll().sort("Create", "Ascend").limit(1).exec();
  return { leader: kvs[0], revision: Number(header.revision) };
}

/** Pauses and resolves with undefined for an error that an outage causes; throws any other. */
async function unlessOutage(error: unknown, failures: number): Promise<undefined> {
  if (!(error instanceof Error) || error instanceof ClientClosedError || !isTransient(error.cause)) throw error;
  return sleep(backoffMs(failures, Math.random()), undefined);
}

/** Waits for the first such event, or for the end of the watch. After a compaction or a restore the caller reads again. */
async function firstOf(watcher: Watcher, event: "put" | "delete"): Promise<void> {
  const over = new Promise<void>((resolve, reject) => {
    watcher.on(event, () => resolve());
    watcher.on("end", resolve);
    watcher.on("error", (error) =>
      isCompactedError(error.cause) || error.cause instanceof HistoryChangedError ? resolve() : reject(error),
    );
  });
  try {
    await over;
  } finally {
    await watcher.cancel();
  }
}
