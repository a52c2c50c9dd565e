/**
 * Waits on another member, each with an end. A connection on which nothing moves for some seconds is dead, whatever TCP
 * makes of it: behind a cut cable, or a firewall that has forgotten it, nobody will ever say that it has ended.
 *
 * Only the other side's time counts: while this member is busy itself, nobody is waited for.
 */

import type { Clock, Network, PostRequest, PostResponse, Timer } from "../env.js";

/** The other side was silent for too long. */
export class SilenceError extends Error {
  override readonly name = "SilenceError";
  constructor(limitMs: number) {
    super(`nothing moved for ${limitMs} ms`);
  }
}

/**
 * Calls `expired` after `delayMs`, unless cancelled. After a pause of this member its timers come before what has
 * arrived meanwhile: that is read first.
 */
export function setSilenceTimer(clock: Clock, delayMs: number, expired: () => void): Timer {
  let isCancelled = false;
  const timer = clock.setTimer(delayMs, () => {
    clock.defer(() => {
      if (!isCancelled) expired();
    });
  });
  return {
    cancel() {
      isCancelled = true;
      timer.cancel();
    },
  };
}

/** The pieces of a body as they come in. Ends with `SilenceError` when one is awaited for longer than `limitMs`. */
export async function* unlessSilent(
  clock: Clock,
  limitMs: number,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const pieces = body[Symbol.asyncIterator]();
  for (;;) {
    const next = await within(clock, limitMs, pieces.next());
    if (next.done === true) return;
    yield next.value;
  }
}

/** Settles as `promise` does, if it does in time; what comes of it later is ignored. */
function within<Value>(clock: Clock, limitMs: number, promise: Promise<Value>): Promise<Value> {
  return new Promise((resolve, reject) => {
    const timer = setSilenceTimer(clock, limitMs, () => reject(new SilenceError(limitMs)));
    promise.then(resolve, reject).finally(() => timer.cancel());
  });
}

/**
 * What a sender puts into the `Prefer` header of a request to be shown signs of life until it is answered. Go etcd
 * neither sends nor knows it. Source: RFC 7240.
 */
export const signsPreference = "signs-of-life";

/**
 * Signs of life are interim responses, and nginx takes the first of those for the final response. So the sender also puts
 * this option into the `Connection` header, which a proxy does not pass on. Source: RFC 9110, 7.6.1.
 */
export const directOption = "x-etcd-ts-direct";
/** Names a request whose sender can do without signs of life. Releases before 1.5 do not send it. */
export const requestIdHeader = "x-etcd-ts-request-id";
/** A GET with the id of a request in this header gets `stillServedStatus` while the receiver works on that request. */
export const awaitedIdHeader = "x-etcd-ts-awaited-id";
export const stillServedStatus = 202;
const responseBytesMax = 64 * 1024;

export interface PatienceLimits {
  /** How long the receiver may take nothing and say nothing. */
  readonly silenceMsMax: number;
  /** At least so quickly a receiver that shows no signs of life must put on its disk what it has taken. */
  readonly bytesPerMsMin: number;
}

/**
 * Gives up a request with a long body when its receiver is silent: while it takes nothing of the body, and from the end
 * of that until it responds. A receiver that has shown no sign of life may be behind a proxy, and is asked first.
 */
export class Patience {
  readonly #clock: Clock;
  readonly #limits: PatienceLimits;
  readonly #controller = new AbortController();
  #timer: Timer | undefined;
  #hasShownLife = false;
  /** Asks the receiver whether it still works on the request. It never rejects. */
  #isStillServed: (() => Promise<boolean>) | undefined;

  constructor(clock: Clock, limits: PatienceLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Aborted with `SilenceError` when the patience is over. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** The request begins: the receiver is dialled, and then asks for the first piece. */
  begin(): void {
    this.#wait(this.#limits.silenceMsMax);
  }

  /** Sends the request that is waited for. */
  post(network: Pick<Network, "post">, request: Omit<PostRequest, "timeoutMs">): Promise<PostResponse> {
    const id = `${request.headers["x-server-from"]}-${this.#clock.now()}`;
    const question = { url: request.url, headers: { [awaitedIdHeader]: id }, timeoutMs: this.#limits.silenceMsMax };
    this.#isStillServed = () =>
      network.post({ ...question, method: "GET", signal: this.signal, responseBytesMax }).then(
        ({ status }) => status === stillServedStatus,
        () => false,
      );
    const headers = { ...request.headers, prefer: signsPreference, connection: directOption, [requestIdHeader]: id };
    return network.post({ ...request, headers, timeoutMs: 0, signal: this.signal, onSign: () => this.heard() });
  }

  /** The pieces, to be sent. */
  async *during(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const { silenceMsMax, bytesPerMsMin } = this.#limits;
    let bytes = 0;
    this.#rest();
    for await (const piece of pieces) {
      bytes += piece.length;
      this.#wait(silenceMsMax);
      yield piece;
      this.#rest();
    }
    this.#wait(this.#hasShownLife ? silenceMsMax : 2 * silenceMsMax + bytes / bytesPerMsMin);
  }

  /** The receiver has shown a sign of life: it will go on to. */
  heard(): void {
    this.#hasShownLife = true;
    if (this.#timer !== undefined) this.#wait(this.#limits.silenceMsMax);
  }

  /** Gives the request up now. */
  abandon(reason: string): void {
    this.#controller.abort(new Error(reason));
  }

  /** Nobody is waited for any more, whatever the reason. */
  end(): void {
    this.#rest();
    this.#controller.abort();
  }

  #wait(limitMs: number): void {
    this.#rest();
    const decide = (isStillServed: boolean): void => {
      // The receiver may have taken a piece, or responded, while it was asked.
      if (this.#timer !== timer) return;
      if (isStillServed) this.#wait(this.#limits.silenceMsMax);
      else this.#controller.abort(new SilenceError(limitMs));
    };
    const timer = setSilenceTimer(this.#clock, limitMs, () => {
      if (this.#hasShownLife || this.#isStillServed === undefined) decide(false);
      else void this.#isStillServed().then(decide);
    });
    this.#timer = timer;
  }

  #rest(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
