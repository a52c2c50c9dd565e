/**
 * The backups in an object store. A file that is remote or encoded is downloaded and decoded into a scratch directory
 * when it is first read, so a restore transfers only what it needs.
 *
 * Beside backup files a store may hold small objects named `HISTORY-succeeds-HISTORY`: the first history is that of a
 * cluster that was founded from the second. `HISTORY-recipients-DIGEST` says what its last full backup is encrypted to.
 * records.ts and current/objects.ts describe more objects.
 */

import { createHash, type Hash, randomBytes } from "node:crypto";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { emptyBytes } from "@etcd-ts/api";
import type { FileHeader } from "@etcd-ts/api/backuppb";
import type { CancelSignal } from "@etcd-ts/client";
import { checkDigest } from "./age-digest.js";
import { type BackupFile, copyOf, type FileContent, type NamedFile, nameOf, parseFileName } from "./backup-file.js";
import { type Chain, type History, historiesOf } from "./catalogue.js";
import { peekHeader, readHeader } from "./changes-file.js";
import { openChecked } from "./checksum.js";
import { type Notes, notesIn } from "./current/objects.js";
import { DirectoryStore } from "./directory-store.js";
import { Encoding, type EncodingOptions, extensionsOf, isEncrypted, noteIn } from "./encoding.js";
import { EncryptedFileError, isUnreadable, UnreadableFileError } from "./error.js";
import { rm } from "./files.js";
import { whileRoom } from "./free-space.js";
import { LimitedStore } from "./limited-store.js";
import { MissingObjectError, type ObjectStore, parseStoreUrl } from "./object-store.js";
import { ProofKeys } from "./proof-keys.js";
import { createFile, makeScratch, removeScratch } from "./scratch.js";

export interface RepositoryOptions extends EncodingOptions {
  /** Where the scratch directory is made. Default: the system's directory for temporary files. */
  readonly scratchParent?: string | undefined;
  /** Whether other programs must not see the scratch files (unnamed-files.ts). */
  readonly hasUnnamedScratch?: boolean | undefined;
  /** The number of milliseconds that a connection to the store may be silent. Default: 10 seconds. */
  readonly timeoutMs?: number | undefined;
  /** How much of a file an upload to S3 holds in memory. It is kept between 5 MiB and the default of 16 MiB. */
  readonly partBytes?: number | undefined;
  /** Stored bytes that have been downloaded, and all that are known to be needed. */
  readonly onDownload?: ((sizeBytes: number, totalBytes: number) => void) | undefined;
}

/** What one listing of a store shows. */
export interface Listing extends Notes {
  readonly histories: readonly History[];
}

/** A directory of plain files, or an opened repository. */
export type Backups = string | Repository;

type FileCreator = typeof createFile;

const timeoutMsDefault = 10_000;
const successionPattern = /^([0-9a-f]{8})-succeeds-([0-9a-f]{8})$/;
const recipientsPattern = /^([0-9a-f]{8})-recipients-([0-9a-f]{16})$/;
/** Merging keeps a chain far below this many files. */
const digestsMax = 10_000;

export class Repository {
  readonly store: ObjectStore;
  readonly proofKeys: ProofKeys;
  readonly #encoding: Encoding;
  readonly #options: RepositoryOptions;
  /** Holds the downloads by object name. */
  readonly #downloads = new Map<string, Promise<string>>();
  readonly #expected = new Set<string>();
  /** The stored bytes of the files that were uploaded last, by path. Undefined until the upload has succeeded. */
  readonly #digests = new Map<string, { readonly sha256: string; readonly sizeBytes: number } | undefined>();
  /** Names of recipients' objects that could not be removed. */
  readonly #obsolete = new Set<string>();
  #scratch: Promise<string> | undefined;
  #progress = { sizeBytes: 0, totalBytes: 0 };
  #vanishedCount = 0;

  private constructor(store: ObjectStore, encoding: Encoding, options: RepositoryOptions) {
    this.store = store;
    this.proofKeys = new ProofKeys(options.recipients ?? []);
    this.#encoding = encoding;
    this.#options = options;
  }

  /** Checks the URL and the keys, and does not contact the store yet. The caller closes the repository. */
  static async open(source: string | ObjectStore, options: RepositoryOptions = {}): Promise<Repository> {
    const encoding = await Encoding.open(options);
    const { timeoutMs = timeoutMsDefault } = options;
    const store = typeof source === "string" ? await openStore(source, timeoutMs, options.partBytes) : source;
    return new Repository(
      store instanceof DirectoryStore ? new LimitedStore(store, timeoutMs) : store,
      encoding,
      options,
    );
  }

  /** Opens a repository for as long as `use` takes. */
  static async use<Result>(
    source: string | ObjectStore,
    options: RepositoryOptions,
    use: (repository: Repository) => Promise<Result>,
  ): Promise<Result> {
    const repository = await Repository.open(source, options);
    return use(repository).finally(() => repository.close());
  }

  /** How many listed files were gone when they were read. A cluster that is being backed up merges its files. */
  get vanishedCount(): number {
    return this.#vanishedCount;
  }

  /** The history that was backed up last comes last. */
  async histories(signal?: CancelSignal): Promise<readonly History[]> {
    return (await this.listing(signal)).histories;
  }

  async listing(signal?: CancelSignal): Promise<Listing> {
    const objects = await this.store.list(signal);
    const notes = notesIn(objects.map(({ name }) => name));
    const files: NamedFile[] = [];
    const predecessors = new Map<string, string>();
    const recipients: { readonly history: string; readonly id: string }[] = [];
    for (const { name, sizeBytes } of objects) {
      const [, history, id] = recipientsPattern.exec(name) ?? [];
      if (history !== undefined && id !== undefined && !this.#obsolete.has(name)) recipients.push({ history, id });
      const [, successor, predecessor] = successionPattern.exec(name) ?? [];
      if (successor !== undefined && predecessor !== undefined) predecessors.set(successor, predecessor);
      const description = parseFileName(name);
      if (description !== undefined) files.push({ ...description, ...this.#stored(name, sizeBytes) });
    }
    const histories = historiesOf(files).map((history) => ({
      ...history,
      predecessor: predecessors.get(history.id) ?? notes.origins.get(history.id)?.predecessor,
      hasSucceeded: predecessors.has(history.id),
      recipientIds: recipients.filter((each) => each.history === history.id).map(({ id }) => id),
    }));
    return { ...notes, histories };
  }

  /** Whether an identity file decrypts the new files. */
  isReadableWith(identityFile: string): Promise<boolean> {
    return this.#encoding.isReadableWith(identityFile);
  }

  /** A digest of the recipients, which the store shows too. It is empty without encryption. */
  get recipientId(): string {
    return this.#encoding.recipientId ?? "";
  }

  /** Encodes and stores a local file that has its final name. */
  async upload(file: NamedFile, signal?: CancelSignal): Promise<NamedFile> {
    return this.#upload(file, this.isEncrypting ? await this.headerOf(file, signal) : undefined, signal);
  }

  /**
   * Works like `upload` for a full backup and its state file, which both get the proof. Returns the stored
   * full backup.
   */
  async uploadFull(full: NamedFile, state: NamedFile, signal?: CancelSignal): Promise<NamedFile> {
    const header = await peekHeader(state, signal);
    const stored = await this.#upload(full, header, signal);
    const fullSha256 = Buffer.from(this.#digests.get(stored.path)?.sha256 ?? "", "hex");
    await this.#upload(state, header?.proof && { ...header, proof: { ...header.proof, fullSha256 } }, signal);
    return stored;
  }

  /** Whether new files are encrypted. */
  get isEncrypting(): boolean {
    return this.#encoding.recipientId !== undefined;
  }

  /** Whether the file was stored through this repository. */
  hasUploaded({ path }: BackupFile): boolean {
    return this.#digests.has(path);
  }

  /** Returns undefined unless the file was stored through this repository. */
  uploadedSizeOf({ path }: BackupFile): number | undefined {
    return this.#digests.get(path)?.sizeBytes;
  }

  /**
   * A file's header; of an encrypted file the part that is kept in clear. Undefined when it has none, or is damaged or
   * gone.
   */
  async headerOf(file: NamedFile, signal?: CancelSignal): Promise<FileHeader | undefined> {
    try {
      if (isEncrypted(file)) return await this.#clearHeaderOf(file, signal);
      if (file.kind === "full" || file.origin === undefined) return undefined;
      const content = await openChecked(file, signal);
      return await readHeader(file, content).finally(() => content.close());
    } catch (error) {
      if (isUnreadable(error)) return undefined;
      throw error;
    }
  }

  /** Works like `damageOf`. An encrypted full backup is checked against the digest beside its state file. */
  async damageOfFull({ full, state }: Chain, signal?: CancelSignal): Promise<UnreadableFileError | undefined> {
    const isUnknown = state !== undefined && isEncrypted(state) && this.#digests.get(full.path) === undefined;
    const header = isUnknown ? await this.headerOf({ ...state, kind: "state" }, signal) : undefined;
    const recorded = Buffer.from((header?.proof ?? header?.keyedProof)?.fullSha256 ?? emptyBytes).toString("hex");
    return this.#damageOf(full, recorded || this.#digests.get(full.path)?.sha256, signal);
  }

  async remove(file: NamedFile, signal?: CancelSignal): Promise<void> {
    await this.store.remove(nameOf(file), signal);
    this.#digests.delete(file.path);
  }

  /**
   * Reads a listed file without using disk space, and says what is wrong with it. Without its key, an encrypted file is
   * compared with the digest of its upload or the one in its header. Full backups and the files of 85653a8c have none there.
   */
  damageOf(file: BackupFile, signal?: CancelSignal): Promise<UnreadableFileError | undefined> {
    return this.#damageOf(file, this.#digests.get(file.path)?.sha256, signal);
  }

  async #damageOf(
    file: BackupFile,
    expected: string | undefined,
    signal: CancelSignal | undefined,
  ): Promise<UnreadableFileError | undefined> {
    try {
      if (expected !== undefined) {
        const digest = createHash("sha256");
        for await (const piece of this.#read(nameOf(file), signal)) digest.update(piece);
        if (digest.digest("hex") !== expected) throw new UnreadableFileError(`${file.path} is damaged`);
      } else if (file.content === undefined) await (await openChecked(file, signal)).close();
      // Decoding verifies the checksum of gzip.
      else for await (const _ of file.content.stream(signal));
      return undefined;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      return error instanceof EncryptedFileError ? this.#damageWithoutKey(file, signal) : error;
    }
  }

  async #damageWithoutKey(
    file: BackupFile,
    signal: CancelSignal | undefined,
  ): Promise<UnreadableFileError | undefined> {
    if (parseFileName(nameOf(file))?.kind === "full") return undefined;
    try {
      if ((await checkDigest(this.#read(nameOf(file), signal))) !== "differs") return undefined;
      return new UnreadableFileError(`${file.path} is damaged: it does not match the digest in its header`);
    } catch (error) {
      if (isUnreadable(error)) return error;
      throw error;
    }
  }

  /** Whether new files are encrypted as the history's last full backup is. */
  hasRecipientsOf({ recipientIds = [] }: History): boolean {
    return recipientIds.join() === (this.#encoding.recipientId ?? "");
  }

  /** Call this after a full backup was uploaded. `earlier` are the history's `recipientIds` before it. */
  async recordRecipients(history: string, earlier: readonly string[], signal?: CancelSignal): Promise<void> {
    const own = this.#encoding.recipientId;
    if (own !== undefined && !earlier.includes(own)) await this.store.put(`${history}-recipients-${own}`, [], signal);
    for (const name of earlier.filter((id) => id !== own).map((id) => `${history}-recipients-${id}`)) {
      // A store that forbids removals must not cause one full backup after another.
      await this.store.remove(name, signal).catch(() => this.#obsolete.add(name));
    }
  }

  /** `revision` is the one of the predecessor that was restored. */
  async recordSuccession(
    history: string,
    predecessor: string,
    signal?: CancelSignal,
    revision?: number,
  ): Promise<void> {
    const content = revision === undefined ? [] : [Buffer.from(`${revision}\n`)];
    await this.store.put(successionNameOf(history, predecessor), content, signal);
  }

  /** A directory that only the owner can read. It is removed with all its content when the repository is closed. */
  scratch(): Promise<string> {
    const { scratchParent = tmpdir(), identityFile, hasUnnamedScratch: isUnnamed } = this.#options;
    const hasSecrets = this.isEncrypting || identityFile !== undefined;
    this.#scratch ??= makeScratch(scratchParent, { isEncrypted: hasSecrets, isUnnamed }).catch((error: unknown) => {
      this.#scratch = undefined;
      throw error;
    });
    return this.#scratch;
  }

  /** Removes the local copy of a stored file. */
  async removeDownload(file: BackupFile): Promise<void> {
    const [download] = await Promise.allSettled([this.#downloads.get(nameOf(file))]);
    this.#downloads.delete(nameOf(file));
    this.#expected.delete(nameOf(file));
    if (download.status === "fulfilled" && download.value !== undefined) await rm(download.value, { force: true });
  }

  /** Removes the local copies of stored files. */
  async clearDownloads(): Promise<void> {
    const downloads = await Promise.allSettled(this.#downloads.values());
    this.#downloads.clear();
    this.#expected.clear();
    for (const download of downloads) if (download.status === "fulfilled") await rm(download.value, { force: true });
  }

  /** Removes all local files. The repository can still be used. */
  async clearScratch(): Promise<void> {
    const scratch = this.#scratch;
    this.#scratch = undefined;
    await this.clearDownloads();
    if (scratch !== undefined) await removeScratch(await scratch);
  }

  async close(): Promise<void> {
    this.store.close();
    await this.clearScratch();
  }

  async #upload(file: NamedFile, header: FileHeader | undefined, signal: CancelSignal | undefined): Promise<NamedFile> {
    const name = nameOf(file) + this.#encoding.extension;
    const digest = createHash("sha256");
    // A second copy of a full backup may not fit on the disk. Its state file has its digest instead.
    const hasOwnDigest = this.isEncrypting && file.kind !== "full";
    const partPath = hasOwnDigest ? join(await this.scratch(), `upload-${randomBytes(8).toString("hex")}`) : undefined;
    const content = this.#encoding.encode(file.path, header && this.proofKeys.clearPartOf(header), partPath);
    // A listing may show the file before the store has responded.
    this.#digests.set(this.#stored(name, 0).path, undefined);
    const [oldest = ""] = this.#digests.keys();
    if (this.#digests.size > digestsMax) this.#digests.delete(oldest);
    const stored = { ...file, ...this.#stored(name, await this.store.put(name, hashed(content, digest), signal)) };
    this.#digests.set(stored.path, { sha256: digest.digest("hex"), sizeBytes: stored.sizeBytes });
    return stored;
  }

  async #clearHeaderOf(file: BackupFile, signal: CancelSignal | undefined): Promise<FileHeader | undefined> {
    const note = await noteIn(this.#read(nameOf(file), signal));
    const header = note && this.proofKeys.headerFrom(note);
    const { history, index } = file.origin ?? {};
    return header?.history === history && header?.end?.index === index ? header : undefined;
  }

  #stored(name: string, sizeBytes: number): Pick<BackupFile, "path" | "sizeBytes" | "content"> {
    const { directory, location } = this.store;
    const path = directory === undefined ? `${location}/${name}` : join(directory, name);
    if (directory !== undefined && extensionsOf(name) === "") return { path, sizeBytes };
    const expect = (): void => {
      if (!this.#expected.has(name)) this.#progress.totalBytes += sizeBytes;
      this.#expected.add(name);
    };
    const copy = (id: string, create: FileCreator, signal: CancelSignal | undefined): Promise<string> => {
      expect();
      const download = this.#downloads.get(id) ?? this.#download(id, content.stream(signal), create);
      this.#downloads.set(id, download);
      return download;
    };
    const content: FileContent = {
      expect,
      stream: (signal) => this.#encoding.decode(path, this.#read(name, signal)),
      scratchPath: (signal) => copy(name, createFile, signal),
      localPath: (signal) => copy(`${name} in clear`, (local) => open(local, "wx", 0o600), signal),
    };
    return { path, sizeBytes, content };
  }

  async *#read(name: string, signal: CancelSignal | undefined): AsyncGenerator<Uint8Array> {
    try {
      for await (const piece of this.store.get(name, signal)) {
        if (this.#expected.has(name)) {
          this.#progress.sizeBytes += piece.length;
          this.#options.onDownload?.(this.#progress.sizeBytes, this.#progress.totalBytes);
        }
        yield piece;
      }
    } catch (error) {
      if (!(error instanceof MissingObjectError)) throw error;
      this.#vanishedCount++;
      throw new UnreadableFileError(error.message, { cause: error });
    }
  }

  async #download(name: string, content: AsyncIterable<Uint8Array>, create: FileCreator): Promise<string> {
    const path = join(await this.scratch(), `download-${randomBytes(8).toString("hex")}`);
    try {
      const file = await create(path);
      try {
        for await (const piece of whileRoom(path, content)) await file.appendFile(piece);
      } finally {
        await file.close();
      }
      return path;
    } catch (error) {
      if (!isUnreadable(error)) this.#downloads.delete(name);
      await rm(path, { force: true });
      throw error;
    }
  }
}

/** Returns the name of the object that records that a history takes the place of another. */
export function successionNameOf(history: string, predecessor: string): string {
  return `${history}-succeeds-${predecessor}`;
}

const listingsMax = 3;

/** Runs `read`, which lists the files, again if one of them was removed before it could be read. */
export async function withStableListing<Result>(
  backups: Backups,
  read: (repository: Repository) => Promise<Result>,
): Promise<Result> {
  if (typeof backups === "string") return Repository.use(new DirectoryStore(backups), {}, read);
  for (let listing = 1; listing < listingsMax; listing++) {
    const before = backups.vanishedCount;
    const reading = read(backups);
    await Promise.allSettled([reading]);
    if (backups.vanishedCount === before) return reading;
  }
  return read(backups);
}

const concurrentDownloadsMax = 8;

/** Downloads files ahead of their use, several at a time. Damage is reported when the file is used. */
export async function prefetch(files: readonly BackupFile[], signal?: CancelSignal): Promise<void> {
  for (const { content } of files) content?.expect();
  // The newest files are the first to be merged and removed.
  await eachConcurrently(files.toReversed(), async ({ content }) => {
    if (content === undefined) return;
    await copyOf(content, signal).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
    });
  });
}

/** After a failure no further item is begun; it rejects when those that were begun have ended. */
export async function eachConcurrently<Item>(
  items: readonly Item[],
  use: (item: Item) => Promise<void>,
): Promise<void> {
  const left = items.toReversed();
  const errors: unknown[] = [];
  const work = async (): Promise<void> => {
    for (let item = left.pop(); item !== undefined && errors.length === 0; item = left.pop()) {
      await use(item).catch((error: unknown) => errors.push(error));
    }
  };
  await Promise.all(Array.from({ length: concurrentDownloadsMax }, work));
  if (errors.length > 0) throw errors[0];
}

async function* hashed(pieces: AsyncIterable<Uint8Array>, hash: Hash): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    hash.update(piece);
    yield piece;
  }
}

async function openStore(url: string, timeoutMs: number, partBytes: number | undefined): Promise<ObjectStore> {
  const address = parseStoreUrl(url);
  if (address.kind === "directory") return new DirectoryStore(address.path);
  return new (await import("./s3-store.js")).S3Store(address, timeoutMs, partBytes);
}
