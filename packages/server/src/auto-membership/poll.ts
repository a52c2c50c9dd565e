/** Asks several URLs again and again, each at its own pace, so that one that hangs does not hold up the others. */

import type { Contact, StatusRequest } from "./messages.js";
import { type JoinParts, sleep } from "./parts.js";

/** Nine members with a few URLs each, nine founders, and the callers. */
const urlsMax = 96;
/** How often `gather` looks at what has arrived. */
const lookMs = 10;

interface Asked {
  readonly askedAt: number;
  isPending: boolean;
  /** The latest result. */
  contact: Contact | undefined;
}

export class Poll {
  readonly #parts: JoinParts;
  readonly #request: (url: string) => StatusRequest;
  readonly #responded: (url: string) => void;
  #asked = new Map<string, Asked>();

  constructor(parts: JoinParts, request: (url: string) => StatusRequest, responded: (url: string) => void = () => {}) {
    this.#parts = parts;
    this.#request = request;
    this.#responded = responded;
  }

  /** The latest result from each URL that has given one. */
  get contacts(): readonly Contact[] {
    return [...this.#asked.values()].flatMap(({ contact }) => contact ?? []);
  }

  /** The URLs that have given no result yet. */
  get unansweredUrls(): readonly string[] {
    return [...this.#asked].filter(([, { contact }]) => contact === undefined).map(([url]) => url);
  }

  /** Sends a request to each URL that has none pending and none in the last `pauseMs`, and forgets all other URLs. */
  ask(urls: readonly string[], pauseMs = 0): void {
    const kept = [...new Set(urls)].slice(0, urlsMax);
    this.#asked = new Map(kept.map((url) => [url, this.#askIfDue(url, pauseMs)]));
  }

  /**
   * Asks `urls()` for `listenMs`, and then until each has given a result or `isEnough`. New URLs extend that by at most
   * one timeout.
   */
  async gather(urls: () => readonly string[], listenMs: number, isEnough: () => boolean): Promise<void> {
    const { env, exchange, intervalMs } = this.#parts;
    const listensUntil = env.clock.now() + listenMs;
    for (;;) {
      this.ask(urls(), intervalMs);
      const overMs = env.clock.now() - listensUntil;
      if (isEnough() || (overMs >= 0 && this.unansweredUrls.length === 0) || overMs > exchange.timeoutMs) return;
      await sleep(env.clock, lookMs);
    }
  }

  #askIfDue(url: string, pauseMs: number): Asked {
    const now = this.#parts.env.clock.now();
    const last = this.#asked.get(url);
    if (last !== undefined && (last.isPending || now - last.askedAt < pauseMs)) return last;
    const asked: Asked = { askedAt: now, isPending: true, contact: last?.contact };
    void this.#parts.exchange.request(url, this.#request(url)).then((contact) => {
      asked.isPending = false;
      asked.contact = contact;
      this.#responded(url);
    });
    return asked;
  }
}
