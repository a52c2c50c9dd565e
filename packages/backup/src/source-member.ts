/** The member that a backup is taken from. Every call to it has a time limit, and none needs a quorum. */

import type { KeyRecord, Position, StateChange, Timestamp } from "@etcd-ts/api/backuppb";
import { type CancelSignal, type EtcdClient, isEtcdError } from "@etcd-ts/client";
import { type RecordVisitor, recordOfEvent } from "./changes-file.js";
import { BackupError } from "./error.js";
import { rm } from "./files.js";
import { roomCheck } from "./free-space.js";
import type { KeyHash } from "./key-hash.js";
import { type ReceiveOptions, receiveSnapshot } from "./receive-snapshot.js";
import { createFile } from "./scratch.js";
import { withTimeLimit } from "./time-limit.js";
import type { Journal } from "./timeline.js";
import { watchMember } from "./watch-member.js";

/** Identifies the source of a backup. */
export interface BackupSource {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** False for a replica, which serves what a voter serves. */
  readonly isLearner: boolean;
  /**
   * Whether a quorum confirmed that the member had every acknowledged write. If not, the backup is of a state that the
   * cluster has had, but perhaps not of the latest.
   */
  readonly isCurrent: boolean;
}

export interface MemberJournal extends Journal {
  readonly id: bigint;
  /** The ids that the journal had before the member's orderly restarts. */
  readonly earlierIds?: readonly bigint[] | undefined;
  readonly memberId: bigint;
  /** The last index that the member found in its database or its log when it started. */
  readonly openedIndex: number;
  readonly end: Position;
  readonly timestamps: readonly Timestamp[];
}

export interface SourceOptions extends Pick<ReceiveOptions, "onProgress" | "signal"> {
  /** How long the member may take to respond. Work on the whole database gets more, by its size. */
  readonly timeoutMs: number;
}

/** gRPC status codes. */
const Code = { unknown: 2, deadlineExceeded: 4, unimplemented: 12, unavailable: 14 } as const;
const quorumWaitMsMax = 5000;
/** A member reads its database at least this fast. */
const scannedBytesPerMsMin = 5000;
const nowhere: Position = { index: 0, term: 0, revision: 0 };

export class SourceMember {
  readonly source: BackupSource;
  readonly #client: EtcdClient;
  readonly #options: SourceOptions;
  readonly #scanTimeoutMs: number;

  private constructor(client: EtcdClient, source: BackupSource, options: SourceOptions, sizeBytes: number) {
    this.source = source;
    this.#client = client;
    this.#options = options;
    this.#scanTimeoutMs = options.timeoutMs + Math.ceil(sizeBytes / scannedBytesPerMsMin);
  }

  /** The client has one endpoint. */
  static async open(client: EtcdClient, options: SourceOptions): Promise<SourceMember> {
    const { signal, timeoutMs } = options;
    const { header, dbSize, ...status } = await client.maintenance.status({ signal, timeoutMs });
    const isLearner = status.isLearner && !(await client.servesClients({ signal, timeoutMs }));
    const isCurrent = !isLearner && (await catchUp(client, Math.min(quorumWaitMsMax, timeoutMs / 3), signal));
    const source = { clusterId: header.clusterId, memberId: header.memberId, isLearner, isCurrent };
    return new SourceMember(client, source, options, dbSize);
  }

  async revision(): Promise<number> {
    const { signal, timeoutMs } = this.#options;
    return (await this.#client.maintenance.status({ signal, timeoutMs })).header.revision;
  }

  /** The changes after an entry, or as many of them as the member still has. Undefined when it keeps no journal. */
  async journalAfter(index: number): Promise<MemberJournal | undefined> {
    const { signal, timeoutMs } = this.#options;
    let journal: (MemberJournal & { readonly changes: StateChange[]; readonly timestamps: Timestamp[] }) | undefined;
    for (let afterIndex = index; ;) {
      const page = await this.#client.maintenance.journal({ afterIndex, signal, timeoutMs }).catch((error: unknown) => {
        if (!isEtcdError(error) || error.code !== Code.unimplemented) throw error;
      });
      if (page === undefined) return undefined;
      const { header, journalId: id, openedIndex, start = nowhere, end = nowhere } = page;
      if (header.clusterId !== this.source.clusterId || (journal !== undefined && journal.id !== id)) {
        throw new BackupError("the member was restarted or replaced during the backup");
      }
      // The member may have dropped pages since the last one was read.
      const isContinued = journal !== undefined && start.index <= afterIndex;
      const kept = journal !== undefined && isContinued ? journal : { start, changes: [], timestamps: [] };
      journal = { ...kept, id, earlierIds: page.earlierJournalIds, memberId: header.memberId, openedIndex, end };
      for (const change of page.changes) journal.changes.push(change);
      journal.timestamps.push(...page.timestamps);
      if (!page.more) return journal;
      const last = Math.max(page.changes.at(-1)?.index ?? 0, page.timestamps.at(-1)?.position?.index ?? 0);
      if (last <= afterIndex) throw new BackupError("the member's journal does not advance");
      afterIndex = last;
    }
  }

  /** The file must not be there yet; it is durable when the promise resolves. */
  async saveSnapshot(path: string): Promise<void> {
    const file = await createFile(path);
    const checkRoom = roomCheck(path);
    let savedBytes = 0;
    const appendFile = async (bytes: Uint8Array): Promise<void> => {
      await file.appendFile(bytes);
      savedBytes += bytes.length;
      await checkRoom(savedBytes);
    };
    try {
      await this.#whileResponding("its snapshot", (signal, progressed) => {
        const onProgress = (sizeBytes: number, totalBytes: number): void => {
          progressed();
          this.#options.onProgress?.(sizeBytes, totalBytes);
        };
        return receiveSnapshot(this.#client, { appendFile }, { onProgress, signal });
      });
      await file.sync();
    } catch (error) {
      await rm(path, { force: true });
      throw error;
    } finally {
      await file.close();
    }
  }

  /** The records of the revisions from `first` to `last`, as a watch reports them. Rejects when they are compacted. */
  eachRecord(first: number, last: number, visit: RecordVisitor): Promise<void> {
    return this.#whileResponding("its changes", async (signal, progressed) => {
      let record: KeyRecord | undefined;
      // Responses have whole revisions, and each revision has an event.
      for await (const { events } of watchMember(this.#client, { startRevision: first, signal })) {
        for (const event of events) {
          progressed();
          record = recordOfEvent(event, record);
          if (record.main <= last) await visit(record);
        }
        if (record !== undefined && record.main >= last) return;
      }
    });
  }

  /**
   * The member's hash of its keys at a revision, for a store compacted at `compactRevision` or later. Undefined when it
   * cannot give one: it is a learner, or has compacted the revision.
   */
  async hashAt(revision: number, compactRevision: number): Promise<KeyHash | undefined> {
    if (this.source.isLearner) return undefined;
    const options = { signal: this.#options.signal, timeoutMs: this.#scanTimeoutMs };
    try {
      let response = await this.#client.maintenance.hashKv({ revision, ...options });
      // For a revision that it compacted at, the member remembers the hash from before the compaction.
      if (Math.max(response.compactRevision, 0) < compactRevision) {
        response = await this.#client.maintenance.hashKv(options);
        if (response.header.revision !== revision) return undefined;
      }
      return { revision, compactRevision: Math.max(response.compactRevision, 0), hash: response.hash };
    } catch (error) {
      if (isEtcdError(error) && error.reason === "compacted") return undefined;
      throw error;
    }
  }

  #whileResponding<Result>(
    what: string,
    run: (signal: AbortSignal, progressed: () => void) => Promise<Result>,
  ): Promise<Result> {
    const limitMs = this.#scanTimeoutMs;
    const message = `the member sent nothing of ${what} for ${Math.round(limitMs / 1000)} s`;
    return withTimeLimit({ limitMs, message, signal: this.#options.signal }, run);
  }
}

/** A linearizable read waits until the member has applied every committed write. False when no quorum confirms it. */
async function catchUp(client: EtcdClient, timeoutMs: number, signal: CancelSignal | undefined): Promise<boolean> {
  try {
    await client.kv.get("\0", { countOnly: true, signal, timeoutMs: Math.ceil(timeoutMs) });
    return true;
  } catch (error) {
    if (!isEtcdError(error)) throw error;
    // Go etcd reports its own deadline without a code.
    if (error.code === Code.unknown && error.message.includes("deadline exceeded")) return false;
    if (error.code === Code.unavailable || error.code === Code.deadlineExceeded) return false;
    throw error;
  }
}
