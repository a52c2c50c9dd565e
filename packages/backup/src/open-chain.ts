/** A full backup and its changes files, opened to be read. Each file's checksum is verified when it is first used. */

import { latin1FromBytes } from "@etcd-ts/api";
import type { Position } from "@etcd-ts/api/backuppb";
import { type BucketName, bucketNames, decodeRevisionKey, statePartOf } from "@etcd-ts/store";
import type { BackupFile } from "./backup-file.js";
import type { Chain } from "./catalogue.js";
import { type FileState, type RecordVisitor, readRecords, readState } from "./changes-file.js";
import { type CheckedFile, openChecked, openUnchecked } from "./checksum.js";
import { UnreadableFileError } from "./error.js";
import { Image } from "./image.js";
import type { Pacer } from "./pacer.js";
import { ProofCheck } from "./proof-check.js";
import { UnversionedState } from "./unversioned-state.js";

/** A promise is waited for before the next row. */
export type BucketVisitor = (bucket: BucketName, key: Uint8Array, value: Uint8Array) => Promise<unknown> | undefined;

export class OpenChain {
  readonly chain: Chain;
  readonly pacer: Pacer;
  readonly #image: Image;
  /** Paths of the files whose checksums are right. */
  readonly #checked: Set<string>;

  private constructor(chain: Chain, image: Image, pacer: Pacer, checked: Set<string>) {
    this.chain = chain;
    this.pacer = pacer;
    this.#image = image;
    this.#checked = checked;
  }

  /** This and all reading reject with `UnreadableFileError`, and with the reason of the pacer's signal. */
  static async open(chain: Chain, pacer: Pacer): Promise<OpenChain> {
    const { path, origin } = chain.full;
    const file = await openChecked(chain.full, pacer.signal);
    const image = await Image.open(file).catch((cause: Error) => {
      throw new UnreadableFileError(`${path} is no snapshot: ${cause.message}`, { cause });
    });
    const opened = new OpenChain(chain, image, pacer, new Set());
    try {
      if (origin === undefined || (await opened.#metaNumber("consistent_index")) === origin.index) return opened;
      throw new UnreadableFileError(`${path} has the content of another backup`);
    } catch (error) {
      await opened.close();
      throw error;
    }
  }

  /** Opens a chain for as long as `use` takes. */
  static async use<Result>(chain: Chain, pacer: Pacer, use: (backup: OpenChain) => Promise<Result>): Promise<Result> {
    const backup = await OpenChain.open(chain, pacer);
    return use(backup).finally(() => backup.close());
  }

  /** The same full backup with other changes files. It needs no closing, and ends with this one. */
  withChanges(changes: readonly BackupFile[]): OpenChain {
    return new OpenChain({ ...this.chain, changes }, this.#image, this.pacer, this.#checked);
  }

  close(): Promise<void> {
    return this.#image.close();
  }

  /** The state in the full backup; the caller's own. */
  async fullState(): Promise<UnversionedState> {
    const state = new UnversionedState();
    await this.eachFullRow((bucket, key, value) => {
      if (statePartOf(bucket, key) !== undefined) state.set(bucket, key, value);
      return undefined;
    });
    return state;
  }

  /** Where the full backup stands, from its content. `state` is its `fullState`. */
  async fullPosition(state: UnversionedState): Promise<Position> {
    // A compaction may have removed the last revision's record.
    let revision = Math.max(1, state.compactRevision);
    await this.#image.eachRow("key", (key) => {
      revision = Math.max(revision, decodeRevisionKey(key).main);
      return this.pacer.step();
    });
    return { index: await this.#metaNumber("consistent_index"), term: await this.#metaNumber("term"), revision };
  }

  /** The rows of the full backup in all buckets but `key`. */
  async eachFullRow(visit: BucketVisitor): Promise<void> {
    for (const bucket of bucketNames.filter((name) => name !== "key")) {
      await this.#image.eachRow(bucket, (key, value) => visit(bucket, key, value) ?? this.pacer.step());
    }
  }

  /** Reads the state in a changes file or a state file. */
  async stateIn(file: BackupFile): Promise<FileState> {
    const content = await this.#open(file);
    return readState(file, content).finally(() => content.close());
  }

  /** Keys up to a revision, in the order of their revisions. */
  async eachRecord(revision: number, visit: RecordVisitor): Promise<void> {
    let last = 0;
    await this.#image.eachRow("key", (key, value) => {
      const { main, sub, tombstone: isTombstone } = decodeRevisionKey(key);
      last = main;
      return (main > revision ? undefined : visit({ main, sub, isTombstone, value })) ?? this.pacer.step();
    });
    // A compaction may have removed the last revision's record, which a file that overlaps the full backup still has.
    last = Math.max(last, this.chain.full.last);
    for (const file of this.chain.changes) {
      if (file.first > revision || last >= revision) return;
      if (file.last <= last) continue;
      await this.#eachChange(file, { after: last, upTo: revision }, visit);
      last = file.last;
    }
  }

  /**
   * Rejects unless the chain's keys up to the end of one of its changes files are those that the file's writer had. Names link the
   * files of a chain by positions alone, which two clusters can have in common.
   */
  async checkProof(file: BackupFile, fullCompactRevision: number): Promise<void> {
    const proof = (await this.stateIn(file)).header?.proof;
    if (proof === undefined) return;
    const check = new ProofCheck({ ...proof, snapshot: undefined }, fullCompactRevision);
    await this.eachRecord(proof.revision, (record) => void check.add(record));
    if (check.finish().kind !== "contradicts") return;
    throw new UnreadableFileError(`${file.path} does not continue the files before it: they are of different clusters`);
  }

  /** Files may overlap. */
  async #eachChange(
    file: BackupFile,
    { after, upTo }: { readonly after: number; readonly upTo: number },
    visit: RecordVisitor,
  ): Promise<void> {
    const content = await this.#open(file);
    try {
      let last = file.first - 1;
      for await (const record of readRecords(file, content)) {
        if (record.main > last + 1 || record.main < last) break;
        if (record.main > upTo) return;
        last = record.main;
        await ((last > after ? visit(record) : undefined) ?? this.pacer.step());
      }
      if (last !== file.last) throw new UnreadableFileError(`${file.path} does not have the revisions that it names`);
    } finally {
      await content.close();
    }
  }

  async #open(file: BackupFile): Promise<CheckedFile> {
    const { path } = file;
    // Files that are in memory are read without a pause.
    await this.pacer.step();
    if (this.#checked.has(path)) return openUnchecked(file);
    const content = await openChecked(file, this.pacer.signal);
    this.#checked.add(path);
    return content;
  }

  /** Resolves with 0 when there is no such row. */
  async #metaNumber(name: string): Promise<number> {
    let found = 0;
    await this.#image.eachRow("meta", (key, value) => {
      if (latin1FromBytes(key) === name) found = Number(Buffer.from(value).readBigUInt64BE());
      return undefined;
    });
    return found;
  }
}
