/**
 * The state of the live database (data-state.ts) and every change of it. A change is in force at once and durable soon
 * after (storage/data-record.ts). A record that cannot be written does not stop the member, and is tried again.
 */

import { assert } from "@etcd-ts/api";
import { DiskError, type Env, type Timer } from "../env.js";
import { currentDatabase, keptPath, setAside } from "../storage/backend/directory.js";
import {
  type DamageFinding,
  type DataRecord,
  type DataState,
  type KeptDatabase,
  readDataRecord,
  sharersMax,
  unconfirmedRecord,
  writeDataRecord,
} from "../storage/data-record.js";
import type { CopySource, Standing } from "./data-state.js";

type KeeperEnv = Pick<Env, "clock" | "disk" | "logger">;

export interface RecordedDatabase {
  /** It is undefined for a placeholder, of which nothing is stored. */
  readonly directory: string | undefined;
  readonly record: DataRecord;
}

const retryMs = 5000;
/** Each takes the space of a database. */
const keptMax = 4;

/** `directory` is the database's own directory. */
export async function loadRecordedDatabase(env: KeeperEnv, directory: string): Promise<RecordedDatabase> {
  const record = await readDataRecord(env.disk, directory).catch((error: unknown) => {
    if (error instanceof DiskError) return "unreadable" as const;
    throw error;
  });
  if (record === "unreadable") {
    env.logger.log("warn", "the recorded state of the data is unreadable; they count as unconfirmed", { directory });
  }
  return { directory, record: typeof record === "object" ? record : unconfirmedRecord };
}

export class DataStateKeeper {
  readonly #env: KeeperEnv;
  readonly #memberDirectory: string;
  readonly #listeners = new Set<() => void>();
  #directory: string | undefined;
  #record: DataRecord;
  #stored: DataRecord;
  #replacement: RecordedDatabase | undefined;
  #replacements = 0;
  /** Settles when the last work on the files has ended; never rejects. */
  #queue: Promise<void> = Promise.resolve();
  #retry: Timer | undefined;
  #isStopped = false;

  constructor(env: KeeperEnv, memberDirectory: string, { directory, record }: RecordedDatabase) {
    this.#env = env;
    this.#memberDirectory = memberDirectory;
    this.#directory = directory;
    this.#record = record;
    this.#stored = record;
  }

  get state(): DataState {
    return this.#record.state;
  }

  get finding(): DamageFinding | undefined {
    return this.#record.finding;
  }

  /** Another version of the data exists, at a peer or in a kept database, and no majority has decided between them. */
  get isDisputed(): boolean {
    return this.state === "unconfirmed" && (this.#record.isDisputed || this.standing.keepsOtherVersion);
  }

  /** The data come from data format 1, and have not been confirmed since. */
  get isConverted(): boolean {
    return this.#record.convertedFrom !== undefined;
  }

  get standing(): Standing {
    const { state, sharesVoteWith, kept } = this.#record;
    return { state, sharesVoteWith, keepsOtherVersion: kept.some(({ differs }) => differs) };
  }

  /** How often the database was replaced. The result of a check holds only if this has not changed meanwhile. */
  get replacements(): number {
    return this.#replacements;
  }

  /** Called after each change of `state`, and after each replacement. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Resolves when all changes so far are durable, or have failed to become so. */
  settled(): Promise<void> {
    return this.#queue;
  }

  async stop(): Promise<void> {
    this.#retry?.cancel();
    this.#store();
    this.#isStopped = true;
    await this.#queue;
  }

  /** The first finding stays, except that being outvoted casts doubt on more rows than a checksum does. */
  damaged(finding: DamageFinding): void {
    const previous = this.finding;
    if (previous !== undefined && (previous.kind === "outvoted" || finding.kind === "checksum")) return;
    this.#change({ ...this.#record, state: "damaged", finding });
  }

  /** A check has passed. `isIndependent`: another vote agrees, which proves the kept databases obsolete. */
  confirm({ isIndependent }: { readonly isIndependent: boolean }): void {
    if (this.state !== "unconfirmed") return;
    const { kept } = this.#record;
    const undisputed = kept.filter(({ differs }) => !differs);
    this.#removeFormat1();
    this.#change({ ...unconfirmedRecord, state: "confirmed", kept: undisputed });
    if (isIndependent) this.#remove(undisputed);
    for (const database of kept.filter(({ differs }) => differs || !isIndependent)) {
      this.#warn("a replaced database stays; remove it if it is not needed", { path: this.#pathOf(database) });
    }
  }

  /** A check had no verdict. Without `isDisputed`, it has not shown whether another version exists. */
  doubt({ isDisputed = this.#record.isDisputed }: { readonly isDisputed?: boolean | undefined } = {}): void {
    if (this.state === "damaged" || (this.state === "unconfirmed" && isDisputed === this.#record.isDisputed)) return;
    this.#change({ ...this.#record, state: "unconfirmed", isDisputed });
  }

  /** Forgets the kept databases that the operator has removed. */
  async forgetRemoved(): Promise<void> {
    for (const database of this.#record.kept) {
      const { disk } = this.#env;
      const isThere = await this.#inTurn(
        async () =>
          (await disk.exists(`${this.#memberDirectory}/${database.name}`)) || disk.exists(this.#pathOf(database)),
      );
      if (!isThere) this.#change({ ...this.#record, kept: this.#record.kept.filter((each) => each !== database) });
    }
  }

  /**
   * Await this before the data are copied to the member `id`. It resolves with what that member is told. The sender
   * remembers the copy too, because Go etcd and earlier releases do not.
   */
  async copyingTo(id: bigint): Promise<Standing> {
    const { state, sharesVoteWith } = this.#record;
    if (state === "unconfirmed" && !sharesVoteWith.includes(id.toString(16))) {
      this.#change({ ...this.#record, sharesVoteWith: withSharer(sharesVoteWith, id) });
    }
    const { standing } = this;
    await this.#queue;
    return standing;
  }

  /**
   * Records the state of a copy in `directory`, before it can become the live database. `hasKeys`: the live database
   * has held a key, so that it is a version of the data which a snapshot must not destroy without a majority's
   * confirmation.
   */
  recordCopy(
    directory: string,
    source: CopySource,
    { hasKeys, differs }: { readonly hasKeys: boolean; readonly differs?: boolean },
  ): Promise<void> {
    const { state, sharesVoteWith, kept } = this.#record;
    const isDisputed = this.#record.isDisputed || differs === true;
    const isConfirmed = source.standing?.state === "confirmed";
    const name = this.#directory?.slice(this.#memberDirectory.length + 1);
    const isCopy = sharesVoteWith.length > 0 && kept.length > 0;
    // A damaged database is kept by the repair.
    const isVersion = state !== "damaged" && hasKeys && (isDisputed || (!isConfirmed && !isCopy));
    const keeps = name !== undefined && isVersion && kept.length < keptMax;
    return writeDataRecord(this.#env.disk, directory, {
      state: isConfirmed ? "confirmed" : "unconfirmed",
      sharesVoteWith: isConfirmed ? [] : withSharer(source.standing?.sharesVoteWith ?? [], source.id),
      isDisputed: false,
      // The repair keeps it together with the damaged database.
      convertedFrom: state === "damaged" ? undefined : this.#record.convertedFrom,
      kept: [
        ...kept.filter(({ differs }) => !(differs && isConfirmed)),
        ...(keeps ? [{ name, differs: isDisputed }] : []),
      ],
    });
  }

  /** CURRENT names a copy: reads its record for `replaced`. */
  async loadReplacement(): Promise<void> {
    const directory = await currentDatabase(this.#env.disk, this.#memberDirectory);
    assert(directory !== undefined, "CURRENT names the copy");
    this.#replacement = await loadRecordedDatabase(this.#env, directory);
  }

  /** The copy is the live database now. */
  replaced(): void {
    assert(this.#replacement !== undefined, "the record of the copy was loaded");
    const { directory, record } = this.#replacement;
    this.#replacement = undefined;
    this.#replacements++;
    this.#directory = directory;
    this.#record = record;
    this.#stored = record;
    for (const listener of [...this.#listeners]) listener();
  }

  /**
   * The replaced database is closed. Sets it aside if it is to be kept, in place of an earlier one that was not
   * disputed. Afterwards nothing writes to its directory.
   */
  releaseReplaced(): Promise<void> {
    if (this.state === "confirmed") this.#removeFormat1();
    this.#remove(this.#record.kept.filter(({ differs }) => !differs).slice(0, -1));
    const { kept } = this.#record;
    return this.#inTurn(async () => {
      for (const { name } of kept) {
        const directory = `${this.#memberDirectory}/${name}`;
        if (!(await this.#env.disk.exists(directory))) continue;
        const path = await setAside(this.#env.disk, directory);
        this.#warn("kept the database that a snapshot has replaced, since no check has shown it to be wrong", { path });
      }
    });
  }

  /** A defragmentation has the same data in `directory`, which `switchOver` makes the live one. */
  moveTo(directory: string, switchOver: () => Promise<void>): Promise<void> {
    return this.#inTurn(async () => {
      const record = this.#record;
      await writeDataRecord(this.#env.disk, directory, record);
      await switchOver();
      this.#directory = directory;
      this.#stored = record;
    });
  }

  #remove(obsolete: readonly KeptDatabase[]): void {
    if (obsolete.length === 0) return;
    void this.#inTurn(async () => {
      for (const database of obsolete) await this.#env.disk.remove(this.#pathOf(database));
    }).catch((error: unknown) => this.#warn("failed to remove a database that is obsolete", { error: String(error) }));
    this.#change({ ...this.#record, kept: this.#record.kept.filter((each) => !obsolete.includes(each)) });
  }

  /** If this fails, the next start removes it, as any database that the record does not name. */
  #removeFormat1(): void {
    const { convertedFrom } = this.#record;
    if (convertedFrom === undefined) return;
    const path = `${this.#memberDirectory}/${convertedFrom}`;
    void this.#inTurn(async () => {
      await this.#env.disk.remove(path);
      this.#env.logger.log("info", "removed the database of data format 1, since the data are confirmed", { path });
    }).catch((error: unknown) => this.#warn("failed to remove a database that is obsolete", { error: String(error) }));
    this.#change({ ...this.#record, convertedFrom: undefined });
  }

  #change(record: DataRecord): void {
    const hasNewState = record.state !== this.state;
    this.#record = record;
    this.#store();
    if (hasNewState) for (const listener of [...this.#listeners]) listener();
  }

  #store(): void {
    if (this.#isStopped) return;
    const { clock, disk } = this.#env;
    void this.#inTurn(async () => {
      const [directory, record] = [this.#directory, this.#record];
      if (directory === undefined || record === this.#stored) return;
      await writeDataRecord(disk, directory, record);
      if (directory === this.#directory) this.#stored = record;
    }).catch((error: unknown) => {
      this.#warn("failed to record the state of the data", { state: this.state, error: String(error) });
      this.#retry?.cancel();
      if (!this.#isStopped) this.#retry = clock.setTimer(retryMs, () => this.#store());
    });
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(work);
    const ended = (): void => {};
    this.#queue = result.then(ended, ended);
    return result;
  }

  #pathOf({ name }: KeptDatabase): string {
    return keptPath(`${this.#memberDirectory}/${name}`);
  }

  #warn(message: string, fields: Readonly<Record<string, string>>): void {
    this.#env.logger.log("warn", message, fields);
  }
}

function withSharer(ids: readonly string[], id: bigint): readonly string[] {
  return [...new Set([...ids, id.toString(16)])].slice(-sharersMax);
}
