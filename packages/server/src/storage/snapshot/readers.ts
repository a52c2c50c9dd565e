/**
 * The readers of the whole database: snapshots, copies for a repair and hashes. Each reads the state of one moment, so
 * the space of that state cannot be used again until it ends, and the file grows by what later commits replace of it.
 *
 * A reader may be as slow as it likes while that costs nobody anything. It is ended when the disk runs short because of
 * it, or when it is slow and another one waits for its place. Clients and members have separate places, so that clients
 * cannot keep a follower from being caught up.
 */

import type { Clock, Timer } from "../../env.js";
import type { LimitLog } from "../../metrics/limit-log.js";
import { bytesPerSecondMin, ImageAbortedError } from "./pin.js";

export type ImageConsumer = "client" | "member";
/** A compaction waits until its hash has begun, so that has places of its own. */
type Consumer = ImageConsumer | "compaction";

/** The sizes of the database's file and its disk. */
export interface FileSpace {
  readonly fileBytes: number;
  /** The part of the file that holds no current data. */
  readonly unusedBytes: number;
  readonly freeBytes: number;
}

export interface ReadersOptions {
  readonly clock: Clock;
  readonly limits?: Pick<LimitLog, "reached"> | undefined;
  /** Undefined where that is unknown. */
  fileSpace(): FileSpace | undefined;
}

export interface Reader {
  /** Aborted with an `ImageAbortedError` when the read has to end. */
  readonly signal: AbortSignal;
  /** The same pieces; measures how long their receiver takes for them. */
  measured(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array>;
}

/** Each kind of consumer has so many places. */
const runningMax = 4;
/** Source: etcd server.go maxInFlightMsgSnap. */
const waitingMax = 16;
/** A receiver is slow when it is this far behind `bytesPerSecondMin`. */
const lagMsMax = 5000;
const checkIntervalMs = 1000;
/** More than a full commit needs. A file does not shrink, so what readers take of the disk stays taken. */
const reserveBytes = 16 << 20;
/** A reader that keeps less from being used again is never the reason for a full disk. */
const keptBytesMin = 1 << 20;
/** What even the smallest commit replaces: a path through each tree that it changes. */
const commitOverheadBytes = 32 << 10;

class Running implements Reader {
  readonly #clock: Clock;
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;
  atStart: FileSpace | undefined;
  /** Committed since it began; an estimate. */
  writtenBytes = 0;
  #lagMs = 0;
  /** When the piece that the receiver has not taken yet was handed out. */
  #handedOutMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get lagMs(): number {
    return this.#lagMs + (this.#handedOutMs === undefined ? 0 : this.#clock.now() - this.#handedOutMs);
  }

  async *measured(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      this.#lagMs -= (piece.length / bytesPerSecondMin) * 1000;
      this.#handedOutMs = this.#clock.now();
      yield piece;
      this.#lagMs = Math.max(0, this.lagMs);
      this.#handedOutMs = undefined;
    }
  }

  end(reason?: string): void {
    this.#controller.abort(reason === undefined ? undefined : new ImageAbortedError(reason));
  }
}

interface Lane {
  readonly running: Set<Running>;
  readonly waiting: { readonly reader: Running; readonly begin: () => void }[];
  timer?: Timer | undefined;
}

export class Readers {
  readonly #options: ReadersOptions;
  readonly #lanes: Readonly<Record<Consumer, Lane>> = {
    client: { running: new Set(), waiting: [] },
    compaction: { running: new Set(), waiting: [] },
    member: { running: new Set(), waiting: [] },
  };

  constructor(options: ReadersOptions) {
    this.#options = options;
  }

  /** Calls `read` once it has a place. Rejects as that does, and with `ImageAbortedError` when too many wait. */
  async run<Result>(consumer: Consumer, read: (reader: Reader) => Promise<Result>): Promise<Result> {
    const { clock, limits, fileSpace } = this.#options;
    const lane = this.#lanes[consumer];
    const reader = new Running(clock);
    if (lane.running.size < runningMax) lane.running.add(reader);
    else if (lane.waiting.length < waitingMax) await this.#wait(consumer, reader);
    else {
      limits?.reached("snapshot-queue", { consumer });
      throw new ImageAbortedError("too many wait for an image of the database");
    }
    try {
      reader.atStart = fileSpace();
      return await read(reader);
    } finally {
      this.#leave(lane, reader);
    }
  }

  /** Whether the disk has room for all that a reader can keep. */
  hasRoom(): boolean {
    const space = this.#options.fileSpace();
    return space === undefined || space.freeBytes >= space.fileBytes + reserveBytes;
  }

  /** Ends those that run. */
  abort(): void {
    for (const { running } of Object.values(this.#lanes)) for (const reader of running) reader.end();
  }

  /**
   * Ends the readers that would make this commit lengthen the file, once the file has more unused space than the disk
   * has free. So readers take at most half of the room, however many stall one after the other.
   */
  beforeCommit(batchBytes: number): void {
    const readers = Object.values(this.#lanes).flatMap(({ running }) => [...running]);
    if (readers.length === 0) return;
    const space = this.#options.fileSpace();
    if (space === undefined) return;
    const isShort = space.freeBytes - batchBytes < Math.max(space.unusedBytes, reserveBytes);
    for (const reader of readers) reader.writtenBytes += batchBytes + commitOverheadBytes;
    if (isShort) this.#endForSpace((reader) => lengthensFile(reader, space), space);
  }

  /** Ends those that run, because the file of a replaced database must be removed. */
  freeSpace(): void {
    this.#endForSpace(() => true, this.#options.fileSpace());
  }

  #endForSpace(isInTheWay: (reader: Running) => boolean, space: FileSpace | undefined): void {
    for (const [consumer, { running }] of Object.entries(this.#lanes)) {
      for (const reader of running) {
        if (reader.signal.aborted || !isInTheWay(reader)) continue;
        const fields = { consumer, "free-disk-bytes": space?.freeBytes, "unused-file-bytes": space?.unusedBytes };
        this.#options.limits?.reached("snapshot-space", fields);
        reader.end(
          "etcdserver: the read of the database was ended, because the member's disk was filling up meanwhile",
        );
      }
    }
  }

  #wait(consumer: Consumer, reader: Running): Promise<void> {
    const lane = this.#lanes[consumer];
    lane.timer ??= this.#nextCheck(consumer);
    return new Promise((begin) => lane.waiting.push({ reader, begin }));
  }

  #nextCheck(consumer: Consumer): Timer {
    return this.#options.clock.setTimer(checkIntervalMs, () => {
      const lane = this.#lanes[consumer];
      lane.timer = this.#nextCheck(consumer);
      const slow = [...lane.running].filter(({ lagMs, signal }) => lagMs >= lagMsMax && !signal.aborted);
      for (const reader of slow.sort((a, b) => b.lagMs - a.lagMs).slice(0, lane.waiting.length)) {
        this.#options.limits?.reached("slow-snapshots", { consumer });
        reader.end("etcdserver: the snapshot was ended, because it was received too slowly while others waited");
      }
    });
  }

  #leave(lane: Lane, reader: Running): void {
    lane.running.delete(reader);
    const next = lane.waiting.shift();
    if (next !== undefined) lane.running.add(next.reader);
    next?.begin();
    if (lane.waiting.length > 0) return;
    lane.timer?.cancel();
    lane.timer = undefined;
  }
}

/** Whether the file has grown during the read, or is about to, because the pages that were unused before it run out. */
function lengthensFile({ atStart, writtenBytes }: Running, now: FileSpace): boolean {
  if (atStart === undefined) return false;
  const grownBytes = now.fileBytes - atStart.fileBytes;
  return grownBytes >= keptBytesMin || writtenBytes >= Math.max(atStart.unusedBytes / 2, keptBytesMin);
}
