/**
 * The URLs of recent callers of this process. A caller's URL is only a hint of where to send a request: decisions rest
 * on the signed response from there.
 */

import { parseUrl } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import type { StatusRequest } from "./messages.js";

/** The limit for each kind. Further URLs are ignored until one expires; callers repeat their requests. */
const urlsMax = 32;
const urlLengthMax = 1024;

export class Callers {
  readonly #clock: Pick<Clock, "now">;
  readonly #keptMs: number;
  /** The times of the last calls, by URL. */
  readonly #announced = new Map<string, number>();
  readonly #dialled = new Map<string, number>();
  readonly #reached = new Set<string>();

  constructor(clock: Pick<Clock, "now">, keptMs: number) {
    this.#clock = clock;
    this.#keptMs = keptMs;
  }

  /** Of processes that hold a member's files, from their signed requests. */
  get announcedUrls(): readonly string[] {
    return this.#recent(this.#announced);
  }

  /** Those, and the URLs in Raft's requests, which Go etcd and earlier releases send too. */
  get urls(): readonly string[] {
    return [...new Set([...this.announcedUrls, ...this.#recent(this.#dialled)])];
  }

  /** The URLs at which signed requests have reached this process. */
  get reachedUrls(): readonly string[] {
    return [...this.#reached];
  }

  noteRequest({ senderUrl, leaderUrl, recipientUrl }: StatusRequest): void {
    this.#note(this.#announced, senderUrl ?? leaderUrl);
    if (recipientUrl !== undefined && this.#reached.size < urlsMax) this.#reached.add(recipientUrl);
  }

  noteDial(headers: Readonly<Record<string, string>>): void {
    this.#note(this.#dialled, headers["x-peerurls"]?.split(",", 1)[0]);
  }

  #note(times: Map<string, number>, url: string | undefined): void {
    if (url === undefined || url.length > urlLengthMax || parseUrl(url).kind !== "valid") return;
    if (times.has(url) || this.#recent(times).length < urlsMax) times.set(url, this.#clock.now());
  }

  #recent(times: Map<string, number>): readonly string[] {
    for (const [url, time] of times) if (this.#clock.now() - time > this.#keptMs) times.delete(url);
    return [...times.keys()];
  }
}
