/**
 * Gives Raft the entries that a lagging follower needs and that have left memory, from the WAL. Raft's calls do not
 * block: what is not loaded yet is read in the background, and Raft is then told to send again. One extent of the log
 * is kept per follower, and Raft limits how many are in flight.
 *  A follower gets a snapshot instead if it has missed more bytes than `bytesMax`, if it is new, or if the entries are
 *  purged or damaged. A leader with damaged data has no snapshot to send, so it does not compare sizes: the follower may
 *  be the only member that can repair it.
 */

import type { ArchiveRefusal, Entry, LogArchive, MemoryStorage, NodeId } from "@etcd-ts/raft";
import { DiskError, type Logger } from "../env.js";
import type { WalHistory } from "../storage/wal/history.js";

export interface WalCatchUpPorts {
  readonly history: WalHistory;
  readonly log: Pick<MemoryStorage, "firstIndex" | "term">;
  readonly logger: Logger;
  /** How many bytes of entries are cheaper than a snapshot now. */
  bytesMax(): number;
  maySendSnapshot(): boolean;
  /** Called when a result that was "pending" for this follower is available. */
  resume(follower: NodeId): void;
}

/** A smaller database is always sent as a snapshot, which can be faster than scanning a segment. */
const databaseBytesMin = 4 * 1024 * 1024;
/** Loaded entries are dropped when no follower has needed any for this long. */
const idleMsMax = 10_000;

/** A byte costs about the same to send and to store in an entry as in a snapshot. */
export function catchUpBytesMax(databaseBytes: number): number {
  return databaseBytes < databaseBytesMin ? 0 : databaseBytes;
}

export class WalCatchUp implements LogArchive {
  readonly #ports: WalCatchUpPorts;
  /** The entries that were read last for each follower. */
  readonly #loaded = new Map<NodeId, readonly Entry[] | "pending">();
  /** Followers that wait for the scan; not empty while one runs. */
  readonly #awaitingScan = new Set<NodeId>();
  /** A follower whose last entry is at or below this index gets a snapshot. */
  #unavailableThrough = 0;
  #maySendSnapshot = true;
  #wasAsked = false;
  #askedAtMs = 0;
  #stopped = false;

  constructor(ports: WalCatchUpPorts) {
    this.#ports = ports;
  }

  term(follower: NodeId, index: number): number | ArchiveRefusal {
    const { history } = this.#ports;
    const maySendSnapshot = this.#ports.maySendSnapshot();
    // An earlier scan may have given up only because a snapshot was cheaper.
    if (this.#maySendSnapshot && !maySendSnapshot) this.#unavailableThrough = 0;
    this.#maySendSnapshot = maySendSnapshot;
    const bytesMax = maySendSnapshot ? this.#ports.bytesMax() : Number.POSITIVE_INFINITY;
    if (bytesMax === 0 || index <= this.#unavailableThrough) return "unavailable";
    this.#wasAsked = true;
    const term = history.term(index);
    if (term !== undefined) return history.bytesAfter(index) > bytesMax ? "unavailable" : term;
    const isScanning = this.#awaitingScan.size > 0;
    this.#awaitingScan.add(follower);
    if (!isScanning) void this.#scan(index, bytesMax);
    return "pending";
  }

  entries(follower: NodeId, index: number): readonly Entry[] | "pending" {
    const loaded = this.#loaded.get(follower);
    if (loaded === "pending") return loaded;
    const at = index - (loaded?.[0]?.index ?? 0);
    if (loaded?.[at] !== undefined) return loaded.slice(at);
    if (loaded === undefined) {
      const fields = { "remote-peer-id": follower.toString(16), "first-index": index };
      this.#ports.logger.log("info", "sending entries from the write-ahead log to a lagging follower", fields);
    }
    this.#loaded.set(follower, "pending");
    void this.#load(follower, index);
    return "pending";
  }

  lastIndexWithTermAtMost(index: number, term: number): number {
    return this.#ports.history.lastIndexWithTermAtMost(index, term);
  }

  tick(nowMs: number): void {
    if (this.#wasAsked || this.#awaitingScan.size > 0) this.#askedAtMs = nowMs;
    this.#wasAsked = false;
    if (nowMs - this.#askedAtMs < idleMsMax) return;
    for (const [follower, loaded] of this.#loaded) if (loaded !== "pending") this.#loaded.delete(follower);
    this.#ports.history.forget();
  }

  stop(): void {
    this.#stopped = true;
  }

  async #scan(from: number, bytesMax: number): Promise<void> {
    const { history, log } = this.#ports;
    const index = log.firstIndex() - 1;
    const term = log.term(index);
    try {
      if (typeof term === "number") await history.scan(from, { index, term }, bytesMax);
    } catch (error) {
      this.#failed(error, index - 1);
    }
    if (history.term(from) === undefined) this.#giveUpThrough(from);
    const followers = [...this.#awaitingScan];
    this.#awaitingScan.clear();
    for (const follower of followers) this.#resume(follower);
  }

  async #load(follower: NodeId, index: number): Promise<void> {
    let entries: readonly Entry[] = [];
    try {
      entries = await this.#ports.history.read(index);
    } catch (error) {
      this.#failed(error, index - 1);
    }
    if (entries.length === 0) this.#giveUpThrough(index - 1);
    this.#loaded.set(follower, entries);
    this.#resume(follower);
  }

  #failed(error: unknown, throughIndex: number): void {
    const wasPurged = error instanceof DiskError && error.code === "ENOENT";
    if (this.#stopped || wasPurged) return;
    this.#giveUpThrough(throughIndex);
    const message = "failed to read entries for a lagging follower from the write-ahead log; sending a snapshot";
    this.#ports.logger.log("warn", message, { error: String(error) });
  }

  #giveUpThrough(index: number): void {
    this.#unavailableThrough = Math.max(this.#unavailableThrough, index);
  }

  #resume(follower: NodeId): void {
    if (!this.#stopped) this.#ports.resume(follower);
  }
}
