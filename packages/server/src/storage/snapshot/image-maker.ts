/**
 * Who may read the whole database, to make an image of it or a hash, and when: one at a time for clients and one for
 * other members, so that a slow client does not keep a follower from being caught up. The others wait, as many as
 * `waitingMax`.
 */

import type { Mvcc } from "@etcd-ts/store";
import type { Clock, Compression, Digest } from "../../env.js";
import type { MemberMetrics } from "../../observability/metrics/member-metrics.js";
import { Slices } from "../../scheduler/slices.js";
import type { BufferedBackend } from "../backend/buffered-backend.js";
import type { PinnedDatabase } from "../backend/database.js";
import { pinCompared } from "./compared-rows.js";
import { hashDatabase } from "./database-hash.js";
import { bytesPerSecondMin, DatabaseImage, type ImageFacts, readFacts } from "./database-image.js";
import { graceMs, ImageAbortedError, Pin } from "./pin.js";
import { PinnedRows } from "./pinned-rows.js";
import { writeRowStream } from "./row-stream.js";

export interface ImageMakerOptions {
  readonly clock: Clock;
  readonly digest: Digest;
  readonly counts: Pick<MemberMetrics, "backendSnapshotSeconds" | "hashSeconds">;
  /** The live database. */
  backend(): BufferedBackend;
  /** Index of the last entry whose effects are in it. */
  appliedIndex(): number;
  /** The store, with whose index the rows are compared. */
  readonly mvcc?: Pick<Mvcc, "rowCheckTask">;
  /** A member whose data is known to be wrong makes no images. */
  readonly quarantine?: { readonly isActive: boolean };
}

/** Waiting for an image at most. Source: etcd server.go maxInFlightMsgSnap. */
const waitingMax = 16;

export type ImageConsumer = "client" | "member";

/** The database in either form in which it is sent to a member. */
export type SentImage = ImageFacts & Pick<DatabaseImage, "pieces">;

export class ImageMaker {
  readonly #options: ImageMakerOptions;
  readonly #lanes: Readonly<Record<ImageConsumer, Lane>> = { client: new Lane(), member: new Lane() };
  #aborted = new AbortController();

  constructor(options: ImageMakerOptions) {
    this.#options = options;
  }

  /**
   * Calls `use` with an image that holds at least what is applied now, once it is its turn, and closes the image when
   * the promise of `use` settles. Rejects as `use` does, and with `ImageAbortedError` when too many wait or the
   * database goes.
   */
  async withImage<Result>(consumer: ImageConsumer, use: (image: DatabaseImage) => Promise<Result>): Promise<Result> {
    const release = await this.#lanes[consumer].enter();
    try {
      const { clock, counts, quarantine } = this.#options;
      if (quarantine?.isActive === true) throw new ImageAbortedError("this member's data is corrupt");
      const aborted = this.#aborted.signal;
      const pinned = await this.#pin();
      const startedAt = clock.now();
      const image = await DatabaseImage.open(clock, pinned, aborted);
      try {
        const givenUp = new Promise<never>((_resolve, reject) => {
          image.onGivenUp(reject);
        });
        return await Promise.race([use(image), givenUp]);
      } finally {
        image.close();
        counts.backendSnapshotSeconds.observe((clock.now() - startedAt) / 1000);
      }
    } finally {
      release();
    }
  }

  /** As `withImage` for a member, with the rows as a stream (row-stream.ts) in place of the bbolt file. */
  async withRowStream<Result>(compression: Compression, use: (image: SentImage) => Promise<Result>): Promise<Result> {
    const release = await this.#lanes.member.enter();
    try {
      const { clock, counts, digest, backend, quarantine } = this.#options;
      if (quarantine?.isActive === true) throw new ImageAbortedError("this member's data is corrupt");
      const aborted = this.#aborted.signal;
      const sizeBytes = backend().sizeInUseBytes();
      const pinned = await this.#pin();
      const startedAt = clock.now();
      const pin = new Pin(clock, pinned, aborted);
      try {
        pin.check();
        pin.allow(graceMs + (sizeBytes / bytesPerSecondMin) * 1000);
        const rows = new PinnedRows(pinned);
        const pace = { slices: new Slices(clock, "transfers"), check: () => pin.check() };
        const image = { ...readFacts(rows), pieces: () => writeRowStream({ digest, compression }, rows, pace) };
        return await Promise.race([use(image), new Promise<never>((_resolve, reject) => pin.onGivenUp(reject))]);
      } finally {
        pin.release();
        counts.backendSnapshotSeconds.observe((clock.now() - startedAt) / 1000);
      }
    } finally {
      release();
    }
  }

  /** The hash of `Maintenance.Hash` of what is applied now or a little later. Rejects with `ImageAbortedError`. */
  async hash(): Promise<number> {
    const release = await this.#lanes.client.enter();
    try {
      const { clock, counts } = this.#options;
      const aborted = this.#aborted.signal;
      const startedAt = clock.now();
      const pinned = await this.#pin();
      const hash = await hashDatabase(this.#options, pinned, aborted);
      counts.hashSeconds.observe((clock.now() - startedAt) / 1000);
      return hash;
    } finally {
      release();
    }
  }

  #pin(): Promise<PinnedDatabase> {
    const { clock, mvcc, backend, appliedIndex } = this.#options;
    const aborted = this.#aborted.signal;
    const pin = (): Promise<PinnedDatabase> => {
      if (aborted.aborted) throw new ImageAbortedError("the database is closed or replaced");
      return backend().pinDurable(appliedIndex());
    };
    return mvcc === undefined ? pin() : pinCompared(clock, mvcc, pin);
  }

  /** The database is going to be closed: nobody may read it any more. */
  abort(): void {
    this.#aborted.abort();
    this.#aborted = new AbortController();
  }
}

class Lane {
  readonly #waiting: (() => void)[] = [];
  #busy = false;

  /** Resolves with what ends the turn. */
  async enter(): Promise<() => void> {
    if (this.#busy) {
      if (this.#waiting.length >= waitingMax) throw new ImageAbortedError("too many wait for an image of the database");
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    this.#busy = true;
    return () => {
      const next = this.#waiting.shift();
      if (next === undefined) this.#busy = false;
      else next();
    };
  }
}
