/**
 * Databases that other members send to this one. Each is saved, checked and built beside the live database, which keeps
 * serving, and replaces it when Raft accepts the snapshot.
 *
 * A crash leaves one of two states, which a start tells apart. If the WAL's last snapshot record has the received
 * database's index, that database is complete and is used. Otherwise it is deleted. The received database is therefore
 * made durable before Raft is offered it, and the switch follows the snapshot record. Between Raft's acceptance and the
 * switch no other database is received, because the acceptance applies to this one.
 *
 * Source: etcd server/etcdserver/api/snap/db.go, server.go applySnapshot (which keeps the image instead).
 */

import { assert } from "@etcd-ts/api";
import { blockBytes, ImageFile, ImageFormatError } from "@etcd-ts/bbolt";
import type { RestoringIndex } from "@etcd-ts/store";
import type { Database } from "../../database.js";
import type { Compression, DiskFile, Env } from "../../env.js";
import {
  currentDatabase,
  forgetReceived,
  keepReceived,
  nextDatabase,
  type ReceivedDatabase,
  receivedImagePath,
  switchDatabase,
} from "../backend/directory.js";
import { DiskSpace } from "../disk-space.js";
import { type ImportedFacts, importImage, importRowStream } from "./import-image.js";
import { Reception } from "./reception.js";
import { BodyReader } from "./row-stream.js";

/** An image may be this long, by default: far more than any database that is advised. */
const defaultImageBytesMax = 2 ** 38;
const writeBytes = 4 * blockBytes;

/** Why a snapshot was not taken. */
export class SnapshotRefusedError extends Error {
  override readonly name = "SnapshotRefusedError";
}

/** A database that has just become the live one. */
export interface TakenDatabase {
  readonly database: Database;
  /** Its index, complete. */
  readonly rows: RestoringIndex;
  /** Removes the one before, which must be closed. */
  removePrevious(): Promise<void>;
}

/** What comes with an image. */
export interface ReceivedMessage {
  /** The sending leader's: one of an older term does not disturb it. */
  readonly term: number;
  /** The raft index that the image must stand at. */
  readonly index: number;
  /** Empty; becomes the database's index while that is built. */
  readonly rows: RestoringIndex;
  /** Called with the directory of the complete database, before anything can make it the live one. */
  readonly recordState?: ((directory: string) => Promise<void>) | undefined;
  /** For `rows`. */
  readonly observer?: RestoringIndex["observer"];
  /** Tells raft of the snapshot, and whether raft wants it. */
  offer(): boolean;
}

/** A database that raft may take. */
interface Received extends ReceivedDatabase {
  readonly rows: RestoringIndex;
}

export class ReceivedSnapshots {
  /** Told how many milliseconds it took to make a complete database durable under its name. */
  onKept: (ms: number) => void = () => {};
  /** See `ImportOptions`. */
  commitBytesMax: number | undefined;
  readonly #env: Env;
  readonly #member: string;
  readonly #imageBytesMax: number;
  readonly #space: DiskSpace;
  #received: Received | undefined;
  /** The one that is coming in, or waits for the one before to end. */
  #reception: Reception | undefined;
  #stopped = false;

  /** `member`: the directory that holds the databases. A longer image than `imageBytesMax` is refused. */
  constructor(
    env: Env,
    member: string,
    imageBytesMax: number = defaultImageBytesMax,
    space: DiskSpace = new DiskSpace(env, member),
  ) {
    this.#space = space;
    this.#env = env;
    this.#member = member;
    this.#imageBytesMax = imageBytesMax;
  }

  /** Whether raft has taken the snapshot of a received database that is not switched to yet. */
  get isWaiting(): boolean {
    return this.#received !== undefined;
  }

  /**
   * Takes an image or a row stream. When its database is complete and durable, raft is told; if raft does not want it, it is removed
   * again. One that is still coming in is given up for it: its sender may be gone without a word, or has given it up.
   * Rejects with `SnapshotRefusedError`, `ImageFormatError`, `DiskError`, `NoRoomError` or what ended the body;
   * nothing is left on disk then.
   */
  async receive(body: AsyncIterable<Uint8Array>, message: ReceivedMessage): Promise<void> {
    const { term, index, rows, recordState, offer } = message;
    if (this.#stopped) throw new SnapshotRefusedError("the member is stopped");
    const previous = this.#reception;
    if (previous !== undefined && previous.term > term) {
      throw new SnapshotRefusedError("a snapshot of a newer leader is being received");
    }
    const claim = this.#space.claim({ onRevoked: (error) => reception.giveUp(error) });
    const reception: Reception = new Reception(term, () => claim.check());
    this.#reception = reception;
    previous?.giveUp(new SnapshotRefusedError("a newer snapshot replaces it"));
    await previous?.ended;
    try {
      reception.check();
      if (this.isWaiting) throw new SnapshotRefusedError("another snapshot is being installed");
      const received = { directory: await this.#save(reception, body, index, rows), index, rows };
      const startedAt = this.#env.clock.now();
      let isAccepted = false;
      try {
        await recordState?.(received.directory);
        await keepReceived(this.#env.disk, this.#member, received);
        this.onKept(this.#env.clock.now() - startedAt);
        this.#received = received;
        isAccepted = offer();
      } finally {
        if (!isAccepted) await this.#forget(received);
      }
    } finally {
      if (this.#reception === reception) this.#reception = undefined;
      claim.release();
      reception.end();
    }
  }

  /** Raft has taken the snapshot at `index`, and the log says so: its database becomes the live one. */
  async take(index: number): Promise<TakenDatabase> {
    const { disk, openDatabase } = this.#env;
    const received = this.#received;
    assert(received?.index === index, "raft installs the snapshot that it took");
    const previous = await currentDatabase(disk, this.#member);
    await switchDatabase(disk, this.#member, received.directory);
    await forgetReceived(disk, this.#member);
    this.#received = undefined;
    return {
      database: await openDatabase(received.directory),
      rows: received.rows,
      removePrevious: async () => {
        if (previous !== undefined) await disk.remove(previous);
      },
    };
  }

  /** Ends what is under way. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#reception?.giveUp(new SnapshotRefusedError("the member is stopped"));
    await this.#reception?.ended;
  }

  async #forget({ directory }: ReceivedDatabase): Promise<void> {
    this.#received = undefined;
    await forgetReceived(this.#env.disk, this.#member);
    await this.#env.disk.remove(directory);
  }

  /**
   * Returns the directory of the database. It is built while the image comes, as far as that has come; what the image
   * is worth is known only when all of it is there.
   */
  async #save(
    reception: Reception,
    body: AsyncIterable<Uint8Array>,
    index: number,
    rows: RestoringIndex,
  ): Promise<string> {
    const { disk, compression } = this.#env;
    const reader = new BodyReader(reception.pieces(body));
    if (compression !== undefined && (await reader.isRowStream())) {
      return this.#saveRows({ compression, rows, checkpoint: () => reception.check() }, reader, index);
    }
    const path = receivedImagePath(this.#member);
    await disk.remove(path);
    const directory = await nextDatabase(disk, this.#member);
    const file = await disk.open(path, "write");
    try {
      const image = new ImageFile(file, undefined);
      const saving = save(reader.rest(), file, { bytesMax: this.#imageBytesMax, image });
      const [saved, built] = await Promise.allSettled([saving, this.#build(reception, image, directory, rows)]);
      // What is wrong with the transfer explains what is wrong with the image.
      if (saved.status === "rejected") throw saved.reason;
      if (built.status === "rejected") throw built.reason;
      checkFacts(built.value, { index, sizeBytes: saved.value });
      return directory;
    } catch (error) {
      await disk.remove(directory);
      throw error;
    } finally {
      await file.close();
      await disk.remove(path);
    }
  }

  async #saveRows(
    options: { readonly compression: Compression; readonly rows: RestoringIndex; checkpoint(): void },
    body: BodyReader,
    index: number,
  ): Promise<string> {
    const { disk, clock, digest, openDatabase } = this.#env;
    const directory = await nextDatabase(disk, this.#member);
    try {
      await disk.makeDirectory(directory);
      const database = await openDatabase(directory);
      const { commitBytesMax } = this;
      const importing = importRowStream(
        { ...options, clock, digest, database, commitBytesMax },
        body,
        this.#imageBytesMax,
      );
      const found = await importing.finally(() => database.close());
      if (found !== index) throw new ImageFormatError(`the rows stand at index ${found}, their message at ${index}`);
      return directory;
    } catch (error) {
      await disk.remove(directory);
      throw error;
    }
  }

  async #build(
    reception: Reception,
    image: ImageFile,
    directory: string,
    rows: RestoringIndex,
  ): Promise<ImportedFacts> {
    const { disk, clock, digest, openDatabase } = this.#env;
    await disk.makeDirectory(directory);
    const database = await openDatabase(directory);
    try {
      return await importImage({
        clock,
        digest,
        image,
        database,
        rows,
        commitBytesMax: this.commitBytesMax,
        checkpoint: () => reception.check(),
      });
    } finally {
      await database.close();
    }
  }
}

function checkFacts(facts: ImportedFacts, expected: ImportedFacts): void {
  if (facts.index !== expected.index) {
    throw new ImageFormatError(`the image stands at index ${facts.index}, its message at ${expected.index}`);
  }
  if (facts.sizeBytes !== expected.sizeBytes) {
    throw new ImageFormatError(`the image has ${expected.sizeBytes} bytes, by its own account ${facts.sizeBytes}`);
  }
}

interface SaveOptions {
  readonly bytesMax: number;
  /** Told how much is in the file, and when that is all. */
  readonly image: ImageFile;
}

/** Returns how many bytes came. */
async function save(
  body: AsyncIterable<Uint8Array>,
  file: DiskFile,
  { bytesMax, image }: SaveOptions,
): Promise<number> {
  let sizeBytes = 0;
  let buffer = new Uint8Array(writeBytes);
  let used = 0;
  const flush = async (): Promise<void> => {
    const bytes = buffer.subarray(0, used);
    await file.write(sizeBytes, [bytes]);
    sizeBytes += used;
    buffer = new Uint8Array(writeBytes);
    used = 0;
    image.grown(bytes);
  };
  try {
    for await (const chunk of body) {
      if (sizeBytes + used + chunk.length > bytesMax) {
        throw new SnapshotRefusedError(`a snapshot exceeds ${bytesMax} bytes`);
      }
      for (let at = 0; at < chunk.length;) {
        const part = chunk.subarray(at, at + writeBytes - used);
        buffer.set(part, used);
        used += part.length;
        at += part.length;
        if (used === writeBytes) await flush();
      }
    }
    if (used > 0) await flush();
  } catch (error) {
    image.failed(error);
    throw error;
  }
  image.ended();
  return sizeBytes;
}
