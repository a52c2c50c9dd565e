/** What has happened in a member since a position, apart from its keys. */

import { emptyBytes } from "@etcd-ts/api";
import type { FileHeader, Position, StateChange, Timestamp } from "@etcd-ts/api/backuppb";
import type { CallOptions, EtcdClient } from "@etcd-ts/client";
import { encodeLeaseRow, leaseRowKey } from "@etcd-ts/store";
import { BackupError } from "../error.js";
import { unpolledParts } from "../polled.js";
import type { SourceMember } from "../source-member.js";

export interface Advance extends Pick<FileHeader, "uncertainties" | "timestamps"> {
  readonly firstTimestamp?: Timestamp | undefined;
  readonly end: Position;
  readonly changes: readonly StateChange[];
}

export interface ChangeSource {
  /** It is 0 if the member has no journal. */
  readonly journalId: bigint;
  /** Resolves with undefined when nothing has changed. Rejects with `FullBackupNeeded` when the changes are not known. */
  after(position: Position): Promise<Advance | undefined>;
}

/** The member continues the history, but only a full backup can say how. */
export class FullBackupNeeded extends BackupError {}

/** The journal of an etcd-ts member has every change. `first` is its first timestamp, if it has one yet. */
export function journalSource(member: SourceMember, journalId: bigint, first: Timestamp | undefined): ChangeSource {
  const firstTimestamp = first ?? { timeMs: Date.now(), position: undefined, isLate: false };
  return {
    journalId,
    after: async (position) => {
      const journal = await member.journalAfter(position.index);
      if (journal?.id !== journalId) throw new BackupError("the member was restarted or replaced");
      const { start, end, changes, timestamps } = journal;
      if (start.index > position.index)
        throw new FullBackupNeeded("the member's journal does not reach the last backup");
      if (end.revision <= position.revision && changes.length === 0) return undefined;
      return { end, changes, timestamps, firstTimestamp, uncertainties: [] };
    },
  };
}

const knownLeasesMax = 100_000;

/**
 * Polls the changes of Go etcd, which reports only keys. The lease of a new key is looked up, and a change to users or
 * roles causes a full backup. The Raft index of a revision is not known, so files carry a lower bound: each revision
 * takes an entry.
 */
export class PolledSource implements ChangeSource {
  readonly journalId = 0n;
  readonly #client: EtcdClient;
  readonly #clusterId: bigint;
  readonly #call: CallOptions;
  readonly #knownLeases = new Set<bigint>();
  #auth: string | undefined;

  constructor(client: EtcdClient, clusterId: bigint, call: CallOptions) {
    this.#client = client;
    this.#clusterId = clusterId;
    this.#call = call;
  }

  /** Call this before each snapshot. */
  async noteAuth(): Promise<void> {
    this.#auth = await this.#currentAuth();
  }

  async after(position: Position): Promise<Advance | undefined> {
    const { clusterId, revision } = (await this.#client.maintenance.status(this.#call)).header;
    if (clusterId !== this.#clusterId || revision < position.revision) throw new BackupError("the member was replaced");
    // Read after the revision, so that no revision is shipped with older users than it had.
    if ((await this.#currentAuth()) !== this.#auth) throw new FullBackupNeeded("users or roles have changed");
    if (revision === position.revision) return undefined;
    const end = { index: position.index + revision - position.revision, term: 0, revision };
    const uncertainties = [{ firstRevision: position.revision, endRevision: revision + 1, parts: unpolledParts }];
    return { end, changes: [], timestamps: [], uncertainties };
  }

  /** `leases` has the first revision after `from` at which a key has each lease. */
  async leaseChanges(leases: ReadonlyMap<bigint, number>, from: Position): Promise<readonly StateChange[]> {
    const changes: StateChange[] = [];
    if (this.#knownLeases.size > knownLeasesMax) this.#knownLeases.clear();
    for (const [id, revision] of leases) {
      if (this.#knownLeases.has(id)) continue;
      const { grantedTtl: ttl } = await this.#client.lease.timeToLive(id, this.#call);
      this.#knownLeases.add(id);
      if (ttl <= 0) continue;
      const row = { bucket: "lease", key: leaseRowKey(id), value: encodeLeaseRow({ id, ttl, remainingTtl: 0 }) };
      const index = from.index + revision - from.revision;
      changes.push({ ...row, index, revision, existed: false, oldValue: emptyBytes, exists: true });
    }
    return changes;
  }

  async #currentAuth(): Promise<string> {
    const { enabled, authRevision } = await this.#client.auth.status(this.#call);
    return `${enabled} ${authRevision}`;
  }
}
