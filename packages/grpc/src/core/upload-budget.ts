/**
 * Limits the memory of the large requests that are still arriving, on all connections together.
 *
 * Above a quarter of the limit, senders wait in line: one goes on for each request that is complete. When none completes, the
 * senders ahead are slow or stalled, so more and more go on. At the limit, slow and stalled requests are refused first.
 */

export interface UploadClock {
  now(): number;
  setTimer(delayMs: number, callback: () => void): unknown;
  defer(callback: () => void): void;
}

export interface Uploader {
  /** Stops or resumes the sender, which may still send what it was allowed before. Without it, the sender never waits. */
  readonly setWaiting: ((isWaiting: boolean) => void) | undefined;
  /** Ends the request and drops its bytes. */
  refuse(): void;
}

interface Upload {
  bytes: number;
  /** Since when the sender has been free to send. */
  sinceMs: number;
  hasTurn: boolean;
}

/** Requests up to this size are not counted, so large ones cannot keep them out. */
export const smallUploadBytesMax = 32_768;
/** Nobody waits below this share of the limit. The rest is for what waiting senders were already allowed to send. */
const freeShare = 1 / 4;
const reviewMs = 100;
/** A request that has been arriving for this long loses its room before the others. */
const slowMs = 2000;

export class UploadBudget {
  readonly #clock: UploadClock;
  readonly #bytesMax: number;
  readonly #onReceived: ((bytes: number) => void) | undefined;
  /** The one that has been silent longest comes first. */
  readonly #uploads = new Map<Uploader, Upload>();
  readonly #waiting = new Set<Uploader>();
  /** These have arrived, and will free their room whatever their senders do. */
  readonly #arrived = new Set<Uploader>();
  #usedBytes = 0;
  /** A request has ended while nobody waited, so the next need not wait. */
  #hasSpareTurn = true;
  /** How many go on at the next review. */
  #turnCount = 0;
  #isReviewDue = false;

  /** `onReceived` is given the size of each new part of a large request. */
  constructor(clock: UploadClock, bytesMax: number, onReceived?: (bytes: number) => void) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#onReceived = onReceived;
  }

  /** Sets how many bytes a request holds. Fewer than before mean that a message has ended. It may refuse any uploader. */
  hold(uploader: Uploader, bytes: number): void {
    const heldBytes = this.#uploads.get(uploader)?.bytes ?? 0;
    if (bytes === heldBytes) return;
    if (bytes < heldBytes) this.#finish(uploader);
    if (bytes <= smallUploadBytesMax) return;
    const upload = this.#uploads.get(uploader) ?? { bytes: 0, sinceMs: this.#clock.now(), hasTurn: false };
    this.#onReceived?.(bytes - upload.bytes);
    this.#usedBytes += bytes - upload.bytes;
    upload.bytes = bytes;
    this.#arrived.delete(uploader);
    this.#uploads.delete(uploader);
    this.#uploads.set(uploader, upload);
    // Only the bytes of the others count, so that no request is too large by itself.
    while (this.#usedBytes - bytes >= this.#bytesMax) {
      const refused = this.#slowest() ?? uploader;
      this.#remove(refused);
      refused.refuse();
      if (!this.#uploads.has(uploader)) return;
    }
    if (!upload.hasTurn && this.#usedBytes - bytes >= this.#bytesMax * freeShare) this.#queue(uploader, upload);
  }

  /** Says that all of a request has arrived, although it is still held. */
  markArrived(uploader: Uploader): void {
    if (!this.#uploads.has(uploader)) return;
    this.#arrived.add(uploader);
    this.#resume(uploader);
  }

  /** Returns the one that has been silent longest, among the slow ones if there are any. */
  #slowest(): Uploader | undefined {
    const slowSinceMs = this.#clock.now() - slowMs;
    let first: Uploader | undefined;
    for (const [uploader, { sinceMs }] of this.#uploads) {
      if (this.#arrived.has(uploader)) continue;
      if (sinceMs <= slowSinceMs && !this.#waiting.has(uploader)) return uploader;
      first ??= uploader;
    }
    return first;
  }

  #queue(uploader: Uploader, upload: Upload): void {
    if (uploader.setWaiting === undefined || this.#waiting.has(uploader)) return;
    upload.hasTurn = this.#hasSpareTurn;
    this.#hasSpareTurn = false;
    if (upload.hasTurn) return;
    this.#waiting.add(uploader);
    uploader.setWaiting(true);
    this.#reviewLater();
  }

  #finish(uploader: Uploader): void {
    const wasWaiting = this.#waiting.has(uploader);
    this.#remove(uploader);
    if (wasWaiting) return;
    this.#hasSpareTurn = this.#waiting.size === 0;
    this.#turnCount = 0;
    this.#giveTurns(1);
  }

  #remove(uploader: Uploader): void {
    this.#usedBytes -= this.#uploads.get(uploader)?.bytes ?? 0;
    this.#uploads.delete(uploader);
    this.#arrived.delete(uploader);
    this.#resume(uploader);
  }

  #giveTurns(count: number): void {
    let left = count;
    for (const uploader of this.#waiting) {
      if (left-- === 0) return;
      const upload = this.#uploads.get(uploader) as Upload;
      upload.hasTurn = true;
      upload.sinceMs = this.#clock.now();
      this.#uploads.delete(uploader);
      this.#uploads.set(uploader, upload);
      this.#resume(uploader);
    }
  }

  /** It is deferred, because a sender that resumes may deliver bytes at once. */
  #resume(uploader: Uploader): void {
    if (this.#waiting.delete(uploader)) this.#clock.defer(() => uploader.setWaiting?.(this.#waiting.has(uploader)));
  }

  #reviewLater(): void {
    if (this.#isReviewDue) return;
    this.#isReviewDue = true;
    this.#clock.setTimer(reviewMs, () => {
      this.#isReviewDue = false;
      const hasRoom = this.#usedBytes < this.#bytesMax * freeShare;
      if (hasRoom || this.#arrived.size === 0) {
        this.#giveTurns(hasRoom ? this.#turnCount + 1 : this.#turnCount);
        this.#turnCount = Math.min(2 * this.#turnCount || 1, this.#waiting.size);
      }
      if (this.#waiting.size > 0) this.#reviewLater();
    });
  }
}
