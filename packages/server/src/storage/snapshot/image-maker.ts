/** Reads the whole database, to make an image of it or a hash. readers.ts decides when, and for how long. */

import type { Mvcc } from "@etcd-ts/store";
import type { PinnedDatabase } from "../../database.js";
import type { Compression, Digest } from "../../env.js";
import type { MemberMetrics } from "../../metrics/member-metrics.js";
import { Slices } from "../../scheduler/slices.js";
import type { BufferedBackend } from "../backend/buffered-backend.js";
import { pinCompared } from "./compared-rows.js";
import { hashDatabase } from "./database-hash.js";
import { DatabaseImage, type ImageFacts, readFacts } from "./database-image.js";
import { bytesPerSecondMin, graceMs, ImageAbortedError, Pin } from "./pin.js";
import { PinnedRows } from "./pinned-rows.js";
import { type ImageConsumer, type Reader, Readers, type ReadersOptions } from "./readers.js";
import { leafStreamType, rowStreamType, type StreamType, writeRowStream } from "./row-stream.js";

export interface ImageMakerOptions extends ReadersOptions {
  readonly digest: Digest;
  readonly counts: Pick<MemberMetrics, "backendSnapshotSeconds" | "hashSeconds">;
  /** The live database. */
  backend(): BufferedBackend;
  /** Index of the last entry whose effects are in it. */
  appliedIndex(): number;
  /** The store, with whose index the rows are compared. */
  readonly mvcc?: Pick<Mvcc, "rowCheckTask">;
  /** Without it, images are always made. */
  readonly quarantine?: { may(action: "backUp" | "sendCopy"): boolean };
}

/** The database in either form in which it is sent to a member. */
export type SentImage = ImageFacts & Pick<DatabaseImage, "pieces">;

export class ImageMaker {
  readonly #options: ImageMakerOptions;
  readonly readers: Readers;

  constructor(options: ImageMakerOptions) {
    this.#options = options;
    this.readers = new Readers(options);
  }

  /**
   * Calls `use` with an image that holds at least what is applied now, once it is its turn, and closes the image when
   * the promise of `use` settles. Rejects as `use` does, and with `ImageAbortedError` when too many wait or the
   * database goes.
   */
  withImage<Result>(consumer: ImageConsumer, use: (image: DatabaseImage) => Promise<Result>): Promise<Result> {
    return this.readers.run(consumer, async (reader) => {
      const { clock, counts, quarantine } = this.#options;
      if (quarantine?.may(consumer === "client" ? "backUp" : "sendCopy") === false)
        throw new ImageAbortedError("this member's data is corrupt");
      const pinned = await this.#pin(reader);
      const startedAt = clock.now();
      const image = await DatabaseImage.open(clock, pinned, reader.signal, (pieces) => reader.measured(pieces));
      try {
        return await Promise.race([use(image), this.#whenGivenUp(image, reader, consumer)]);
      } finally {
        image.close();
        counts.backendSnapshotSeconds.observe((clock.now() - startedAt) / 1000);
      }
    });
  }

  /** As `withImage` for a member, with the rows as a stream (row-stream.ts) in place of the bbolt file. */
  withRowStream<Result>(compression: Compression, use: (image: SentImage) => Promise<Result>): Promise<Result> {
    return this.withStream({ compression, takesLeaves: false }, use);
  }

  /** As `withRowStream`. It is a leaf stream if the receiver takes that, and the database has data format 2. */
  withStream<Result>(
    { compression, takesLeaves }: { readonly compression: Compression; readonly takesLeaves: boolean },
    use: (image: SentImage, type: StreamType) => Promise<Result>,
  ): Promise<Result> {
    return this.readers.run("member", async (reader) => {
      const { clock, counts, digest, backend, quarantine } = this.#options;
      if (quarantine?.may("sendCopy") === false) throw new ImageAbortedError("this member's data is corrupt");
      const sizeBytes = backend().sizeInUseBytes();
      const pinned = await this.#pin(reader);
      const startedAt = clock.now();
      const pin = new Pin(clock, pinned, reader.signal);
      try {
        pin.check();
        pin.allow(graceMs + (sizeBytes / bytesPerSecondMin) * 1000);
        const rows = new PinnedRows(pinned);
        const pace = { slices: new Slices(clock, "transfers"), check: () => pin.check() };
        const type = takesLeaves && pinned.scanLeaves !== undefined ? leafStreamType : rowStreamType;
        const pieces: SentImage["pieces"] = () =>
          reader.measured(writeRowStream({ digest, compression }, rows, pace, type));
        return await Promise.race([
          use({ ...readFacts(rows), pieces }, type),
          this.#whenGivenUp(pin, reader, "member"),
        ]);
      } finally {
        pin.release();
        counts.backendSnapshotSeconds.observe((clock.now() - startedAt) / 1000);
      }
    });
  }

  /** The hash of `Maintenance.Hash` of what is applied now or a little later. Rejects with `ImageAbortedError`. */
  hash(): Promise<number> {
    return this.readers.run("client", async (reader) => {
      const { clock, counts } = this.#options;
      const startedAt = clock.now();
      const hash = await hashDatabase(this.#options, await this.#pin(reader), reader.signal);
      counts.hashSeconds.observe((clock.now() - startedAt) / 1000);
      return hash;
    });
  }

  /** The database is going to be closed: nobody may read it any more. */
  abort(): void {
    this.readers.abort();
  }

  #pin({ signal }: Reader): Promise<PinnedDatabase> {
    const { clock, mvcc, backend, appliedIndex } = this.#options;
    const pin = (): Promise<PinnedDatabase> => {
      if (signal.aborted) throw new ImageAbortedError("the database is closed or replaced");
      return backend().pinDurable(appliedIndex());
    };
    return mvcc === undefined ? pin() : pinCompared(clock, mvcc, pin);
  }

  /** Rejects when the read has to end. Unless it was aborted, it has made no progress for too long. */
  #whenGivenUp(read: Pick<Pin, "onGivenUp">, { signal }: Reader, consumer: ImageConsumer): Promise<never> {
    return new Promise((_resolve, reject) =>
      read.onGivenUp((error) => {
        if (!signal.aborted) this.#options.limits?.reached("slow-snapshots", { consumer });
        reject(error);
      }),
    );
  }
}
