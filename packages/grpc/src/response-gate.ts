/**
 * The response budget. Responses that clients have not read yet are held in memory, however small the requests were.
 * While more is held than the budget, reads wait here for as long as responses keep leaving; they are refused when too
 * many wait or nothing moves. The size of a response is unknown before it is read, so one may exceed the budget.
 *
 * The connections of a server count what they hold with `add`.
 */
import type { ServerCall } from "./call.js";
import type { InProcessScheduler } from "./in-process.js";

export interface ResponseBudget {
  /** Bytes held for all clients at which readers begin to wait. */
  readonly totalBytes: number;
  /** The same for one connection. */
  readonly connectionBytes: number;
  /** Readers that may wait; one more is refused at once. */
  readonly waitersMax: number;
  /** Bytes of their requests. */
  readonly waitingBytesMax: number;
  /** A reader is refused when the responses that it waits for have made no progress for this long. */
  readonly waitMsMax: number;
}

const mebibyte = 1024 * 1024;

/** An eighth of the memory there is, from 32 MiB to 1 GiB; a quarter of that for one connection. */
export function responseBudget(memoryBytes: number): ResponseBudget {
  const totalBytes = Math.min(Math.max(memoryBytes / 8, 32 * mebibyte), 1024 * mebibyte);
  return {
    totalBytes,
    connectionBytes: totalBytes / 4,
    waitersMax: 50_000,
    waitingBytesMax: totalBytes / 4,
    waitMsMax: 30_000,
  };
}

/** A call whose response may be large. */
export type Reader = Pick<ServerCall, "ended" | "connectionUnsentBytes" | "connectionSentBytes">;

/** Responses of one connection that are held outside the transport, and counted with `add`. */
export interface ResponseHolder {
  readonly heldBytes: number;
  /** A counter that grows while the client reads. */
  readonly takenBytes: number;
  /** Discards the responses, because the client does not read them. */
  evict(): void;
}

interface Waiter {
  readonly reader: Reader;
  readonly requestBytes: number;
  /** When progress was last seen, and the value of `#progressFor` then. */
  sinceMs: number;
  progress: number;
  readonly read: () => void;
  readonly refuse: () => void;
}

/** The server's `Clock` is one. */
export type GateClock = InProcessScheduler;

/** While a reader waits because of other connections' responses, `onStuck` is called at this interval. */
const stuckLookMs = 1000;
/** Waiting reads are resumed in slices of this length: each may take a millisecond, and there may be a thousand. */
const sliceMs = 2;

export class ResponseGate {
  /** Should close clients that do not read. Otherwise one such client could block the reads of all others. */
  onStuck: (() => void) | undefined;
  /** The holders that have bytes now. `onStuck` considers them along with the connections. */
  readonly holders: Set<ResponseHolder> = new Set();
  /** Readers that had to wait, and those of them that were refused. */
  waitedCount = 0;
  refusedCount = 0;
  readonly #clock: GateClock;
  readonly #budget: ResponseBudget;
  readonly #onError: (error: unknown) => void;
  #heldBytes = 0;
  #releasedBytes = 0;
  #waiting: Waiter[] = [];
  #waitingBytes = 0;
  /** Whether a reader is waiting for the total budget, not its own connection's. New readers then queue behind it. */
  #isBacklogged = false;
  #lookPlanned = false;
  #timer: { cancel(): void } | undefined;

  /** `onError` receives the exceptions of reads that had to wait. */
  constructor(clock: GateClock, budget: ResponseBudget, onError: (error: unknown) => void) {
    this.#clock = clock;
    this.#budget = budget;
    this.#onError = onError;
  }

  /** Bytes of responses that are in memory. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Adds `bytes`, which may be negative, to the held bytes. */
  add(bytes: number): void {
    this.#heldBytes += bytes;
    if (bytes >= 0 || this.#waiting.length === 0) return;
    this.#releasedBytes -= bytes;
    this.#planLook();
  }

  /** Whether a reader may proceed at once. If not, it has to `wait`. */
  admits(reader: Reader): boolean {
    return !this.#isBacklogged && this.#heldBytes < this.#budget.totalBytes && this.#connectionHasRoom(reader);
  }

  /**
   * Calls `read` when the budget allows, or `refuse` when nothing moves; neither when the call has ended by then.
   * `requestBytes` is what the reader itself keeps meanwhile.
   */
  wait(
    reader: Reader,
    requestBytes: number,
    callbacks: { readonly read: () => void; readonly refuse: () => void },
  ): void {
    const { waitersMax, waitingBytesMax } = this.#budget;
    this.waitedCount++;
    if (this.#waiting.length >= waitersMax || this.#waitingBytes + requestBytes > waitingBytesMax) {
      this.refusedCount++;
      callbacks.refuse();
      return;
    }
    if (this.#connectionHasRoom(reader)) this.#isBacklogged = true;
    const progress = this.#progressFor(reader);
    this.#waiting.push({ reader, requestBytes, sinceMs: this.#clock.now(), progress, ...callbacks });
    this.#waitingBytes += requestBytes;
    this.#timer ??= this.#clock.setTimer(Math.min(stuckLookMs, this.#budget.waitMsMax), () => this.#onTimer());
  }

  #connectionHasRoom({ connectionUnsentBytes = 0 }: Reader): boolean {
    return connectionUnsentBytes < this.#budget.connectionBytes;
  }

  /** A counter that changes while the responses that the reader waits for are leaving. */
  #progressFor(reader: Reader): number {
    return this.#connectionHasRoom(reader) ? this.#releasedBytes : (reader.connectionSentBytes ?? 0);
  }

  /** The check is deferred, because bytes are released in the middle of writing. */
  #planLook(): void {
    if (this.#lookPlanned) return;
    this.#lookPlanned = true;
    this.#clock.defer(() => {
      this.#lookPlanned = false;
      this.#look();
    });
  }

  /** Resumes readers, the oldest first; those whose own connection is full stay. */
  #look(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#isBacklogged = false;
    const untilMs = this.#clock.now() + sliceMs;
    for (const waiter of waiting) {
      const { reader, read } = waiter;
      if (reader.ended) this.#waitingBytes -= waiter.requestBytes;
      else if (!this.admits(reader)) {
        if (this.#connectionHasRoom(reader)) this.#isBacklogged = true;
        this.#waiting.push(waiter);
      } else if (this.#clock.now() >= untilMs) {
        this.#waiting.push(waiter);
        this.#planLook();
      } else {
        this.#waitingBytes -= waiter.requestBytes;
        try {
          read();
        } catch (error) {
          this.#onError(error);
        }
      }
    }
  }

  #onTimer(): void {
    this.#timer = undefined;
    const nowMs = this.#clock.now();
    for (const waiter of this.#waiting) {
      const progress = this.#progressFor(waiter.reader);
      if (progress !== waiter.progress) waiter.sinceMs = nowMs;
      waiter.progress = progress;
    }
    const beforeMs = nowMs - this.#budget.waitMsMax;
    const late = this.#waiting.filter(({ sinceMs }) => sinceMs <= beforeMs);
    this.#waiting = this.#waiting.filter(({ sinceMs }) => sinceMs > beforeMs);
    for (const { reader, requestBytes, refuse } of late) {
      this.#waitingBytes -= requestBytes;
      if (reader.ended) continue;
      this.refusedCount++;
      refuse();
    }
    this.#look();
    if (this.#isBacklogged) this.onStuck?.();
    const [first] = this.#waiting;
    if (first === undefined || this.#timer !== undefined) return;
    const nextMs = Math.min(stuckLookMs, Math.max(1, first.sinceMs - beforeMs));
    this.#timer = this.#clock.setTimer(nextMs, () => this.#onTimer());
  }
}
