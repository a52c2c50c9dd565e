/** Closes a member and opens it again in the same process, which is how the source of a recovery carries out its plan. */

import type { Clock } from "../env.js";

/** What one opening of the member is given. */
export interface Opening {
  readonly isReopening: boolean;
  /** Call this once the member runs, with what closes it whether or not it is ready. It throws if the caller has closed. */
  running(close: () => Promise<void>): void;
  /** Call this at most once, after `running`. */
  reopen(): void;
}

export interface ReopenerPorts<Opened> {
  readonly clock: Clock;
  /** How long `close` waits for an opening that does not run yet. That may wait for other members without a limit. */
  readonly closeMsMax: number;
  /** Resolves when the member is ready. It rejects if it is closed before, and leaves nothing open then. */
  open(opening: Opening): Promise<Opened>;
  /** The member had been ready, and could not be opened again. */
  failed(error: Error): void;
}

export class Reopener<Opened> {
  readonly #ports: ReopenerPorts<Opened>;
  #latest: Promise<Opened> | undefined;
  #ready: Opened | undefined;
  #closeRunning: (() => Promise<void>) | undefined;
  #isClosed = false;

  constructor(ports: ReopenerPorts<Opened>) {
    this.#ports = ports;
  }

  /** The opening that was ready last. */
  get current(): Opened {
    if (this.#ready === undefined) throw new Error("assertion failed: the member has been ready");
    return this.#ready;
  }

  /** Resolves when the first opening is ready, or one that has taken its place. */
  async start(): Promise<void> {
    this.#latest = this.#open({ isReopening: false });
    for (let awaited: Promise<Opened> | undefined; awaited !== this.#latest;) {
      awaited = this.#latest;
      await Promise.allSettled([awaited]);
    }
    await this.#latest;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#closeRunning !== undefined) return this.#closeRunning();
    await new Promise<void>((resolve) => {
      const timer = this.#ports.clock.setTimer(this.#ports.closeMsMax, resolve);
      void Promise.allSettled([this.#latest]).then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  async #open({ isReopening }: Pick<Opening, "isReopening">): Promise<Opened> {
    const throwIfClosed = (): void => {
      if (this.#isClosed) throw new Error("the member was closed");
    };
    throwIfClosed();
    const running: Opening["running"] = (close) => {
      throwIfClosed();
      this.#closeRunning = close;
    };
    this.#ready = await this.#ports.open({ isReopening, running, reopen: () => this.#reopen() });
    return this.#ready;
  }

  #reopen(): void {
    const close = this.#closeRunning;
    if (close === undefined || this.#isClosed) return;
    this.#closeRunning = undefined;
    const next = Promise.all([close(), Promise.allSettled([this.#latest])]).then(() =>
      this.#open({ isReopening: true }),
    );
    this.#latest = next;
    next.catch((error: unknown) => {
      // Before the member has been ready, `start` rejects.
      if (this.#ready === undefined || this.#isClosed || next !== this.#latest) return;
      this.#ports.failed(error instanceof Error ? error : new Error(String(error)));
    });
  }
}
