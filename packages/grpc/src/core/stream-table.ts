/**
 * The streams of a connection by number: which are open, which were reset by us so that the peer's frames may still be
 * in flight, and how far the numbers have come. Source: RFC 9113 §5.1.
 */
import { IdTable } from "./id-table.js";
import { streamIdMax } from "./protocol.js";
import type { Http2Stream } from "./stream.js";

/** Streams we have reset whose frames may still be in flight; older ones are forgotten. */
const remembersResetsMax = 1024;

export class StreamTable {
  /** Server: the highest stream the client has opened. Client: the highest we have opened. */
  lastId: number;
  /** Our GOAWAY's last stream; those above it are ignored. */
  acceptsUpTo: number = streamIdMax;
  readonly #open: IdTable<Http2Stream>;
  readonly #resetIds: Set<number> = new Set();

  /** The slot at which `part` continues. */
  #place = 0;

  /** `seed` as that of an `IdTable`: the peer chooses the numbers. */
  constructor(lastId: number, seed: number | undefined) {
    this.lastId = lastId;
    this.#open = new IdTable(seed);
  }

  get size(): number {
    return this.#open.size;
  }

  get(id: number): Http2Stream | undefined {
    return this.#open.get(id);
  }

  /** The open streams that `isWanted`, by number; a copy, so that they may be closed meanwhile. */
  list(isWanted?: (stream: Http2Stream) => boolean): readonly Http2Stream[] {
    return this.#open.entries(isWanted).map(([, stream]) => stream);
  }

  /** Empties the table, and returns what was in it, by number. */
  takeAll(): readonly Http2Stream[] {
    const streams = this.#open.values();
    this.#open.clear();
    return streams;
  }

  /** The streams that match `isWanted` in the next `places` slots of the table, sorted by id. */
  part(places: number, isWanted: (stream: Http2Stream) => boolean): readonly Http2Stream[] {
    const { values, next } = this.#open.part(this.#place, places, isWanted);
    this.#place = next;
    return values.sort((left, right) => left.id - right.id);
  }

  /** Whether `part` has wrapped around to the start of the table. */
  get cameRound(): boolean {
    return this.#place === 0;
  }

  add(stream: Http2Stream): void {
    this.#open.set(stream.id, stream);
  }

  remove(stream: Http2Stream): void {
    this.#open.take(stream.id);
  }

  /** Neither side has used this stream yet. */
  isIdle(id: number): boolean {
    return id % 2 === 0 || id > this.lastId;
  }

  rememberReset(id: number): void {
    if (this.#resetIds.size >= remembersResetsMax) {
      for (const oldest of this.#resetIds) {
        this.#resetIds.delete(oldest);
        break;
      }
    }
    this.#resetIds.add(id);
  }

  wasReset(id: number): boolean {
    return this.#resetIds.has(id);
  }
}
