/**
 * A snapshot that a new shipper takes when it cannot reach the store. By the time the store is back, a compaction may have removed
 * all that proves the history. The snapshot still has that, and it can be the full backup that the buffered changes (standby.ts) follow.
 */

import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import type { EtcdClient } from "@etcd-ts/client";
import type { SavedSnapshot } from "../backup-run.js";
import { rm } from "../files.js";
import { roomBytes } from "../free-space.js";
import { SourceMember } from "../source-member.js";

export interface Saved extends SavedSnapshot {
  /** The snapshot has at least this revision. */
  readonly revision: number;
  readonly journalId: bigint;
}

/** The backup goes on without the snapshot, so a disk that is too small is not filled again and again. */
const attemptsMax = 3;

export class StandbySnapshot {
  readonly #client: EtcdClient;
  readonly #timeoutMs: number;
  #closing = new AbortController();
  #saving: Promise<Saved | undefined> | undefined;
  #saved: Saved | undefined;
  #attempts = 0;

  constructor(client: EtcdClient, timeoutMs: number) {
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  /** Whether there is a snapshot, or one is being saved. */
  get isStarted(): boolean {
    return this.#saving !== undefined;
  }

  /** Does nothing if it is started. Never rejects. */
  async save(directory: string): Promise<void> {
    if (this.#saving !== undefined || this.#attempts >= attemptsMax) return;
    this.#attempts++;
    this.#saving = this.#save(directory, this.#closing.signal).catch(() => undefined);
    this.#saved = await this.#saving;
    if (this.#saved === undefined) this.#saving = undefined;
  }

  /** Resolves with undefined unless the process with this journal gave it: another one may have other data. */
  async of(journalId: bigint | undefined): Promise<Saved | undefined> {
    const saved = await this.#saving;
    return saved?.journalId === journalId ? saved : undefined;
  }

  /** The member needs its disk more than the backup does. */
  async discardIfDiskIsFull(): Promise<void> {
    if (this.#saved === undefined || roomBytes(dirname(this.#saved.path)) > 0) return;
    await this.close();
    this.#attempts = attemptsMax;
  }

  /** Removes the snapshot. Another one can be saved afterwards. */
  async close(): Promise<void> {
    this.#closing.abort();
    const saved = await this.#saving;
    this.#closing = new AbortController();
    this.#saving = undefined;
    this.#saved = undefined;
    this.#attempts = 0;
    if (saved !== undefined) await rm(saved.path, { force: true });
  }

  async #save(directory: string, signal: AbortSignal): Promise<Saved | undefined> {
    const member = await SourceMember.open(this.#client, { signal, timeoutMs: this.#timeoutMs });
    const journal = await member.journalAfter(0);
    // Nothing would show later that a member of Go etcd is still the same process.
    if (journal === undefined) return undefined;
    const path = join(directory, `snapshot-${randomBytes(8).toString("hex")}`);
    await member.saveSnapshot(path);
    return { path, takenAt: new Date(), revision: journal.end.revision, journalId: journal.id };
  }
}
