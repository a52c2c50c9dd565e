/**
 * The URLs of recent callers of this process. A caller's URL is only a hint of where to send a request: decisions rest
 * on the signed response from there.
 */

import { parseUrl } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import { hexId } from "../peers/identity.js";
import type { StatusRequest } from "./messages.js";

/** The limit for each kind. Further URLs are ignored until one expires; callers repeat their requests. */
const urlsMax = 32;
const urlLengthMax = 1024;

export class Callers {
  readonly #clock: Pick<Clock, "now">;
  readonly #keptMs: number;
  readonly #clusterName: string;
  /** The times of the last calls, by URL. */
  readonly #announced = new Map<string, number>();
  readonly #dialled = new Map<string, number>();
  readonly #strangers = new Map<string, number>();
  readonly #newcomers = new Map<string, number>();
  readonly #reached = new Map<string, number>();
  /** The URLs in Raft's requests, by the sender's id in hexadecimal. */
  readonly #senderUrls = new Map<string, string>();

  constructor(clock: Pick<Clock, "now">, keptMs: number, clusterName: string) {
    this.#clusterName = clusterName;
    this.#clock = clock;
    this.#keptMs = keptMs;
  }

  /** The URLs in the signed requests of processes that hold a member's files. */
  get announcedUrls(): readonly string[] {
    return [...this.sameNameUrls, ...this.#recent(this.#strangers)];
  }

  /** The announced URLs of the processes that have this cluster name, or none. */
  get sameNameUrls(): readonly string[] {
    return this.#recent(this.#announced);
  }

  /** The announced URLs, and those in Raft's requests, which Go etcd and earlier releases send too. */
  get urls(): readonly string[] {
    return [...new Set([...this.announcedUrls, ...this.#recent(this.#dialled)])];
  }

  /** The URLs of the empty processes with this cluster name that are no founders. They only count, and are not asked. */
  get newcomerUrls(): readonly string[] {
    return this.#recent(this.#newcomers);
  }

  /** The URLs at which signed requests have reached this process. */
  get reachedUrls(): readonly string[] {
    return [...this.#reached.keys()];
  }

  get recentlyReachedUrls(): readonly string[] {
    return [...this.#reached].filter(([, time]) => this.#clock.now() - time <= this.#keptMs).map(([url]) => url);
  }

  noteRequest({
    senderUrl,
    leaderUrl,
    newcomerUrl,
    recipientUrl,
    clusterName = this.#clusterName,
  }: StatusRequest): void {
    this.#note(clusterName === this.#clusterName ? this.#announced : this.#strangers, senderUrl ?? leaderUrl);
    if (clusterName === this.#clusterName) this.#note(this.#newcomers, newcomerUrl);
    if (recipientUrl === undefined) return;
    if (this.#reached.has(recipientUrl) || this.#reached.size < urlsMax)
      this.#reached.set(recipientUrl, this.#clock.now());
  }

  noteDial(headers: Readonly<Record<string, string>>): void {
    this.#note(this.#dialled, headers["x-peerurls"]?.split(",", 1)[0]);
  }

  /** It is called for every request of Raft to a running member, and serves only for messages to the operator. */
  noteSender({ "x-server-from": id, "x-peerurls": urls }: Readonly<Record<string, string>>): void {
    if (id === undefined || urls === undefined || id.length + urls.length > urlLengthMax) return;
    if (this.#senderUrls.size >= urlsMax) this.#senderUrls.clear();
    this.#senderUrls.set(id, urls);
  }

  /** The first URL that a member has given in its requests. */
  urlOf(id: bigint): string | undefined {
    const [url = ""] = this.#senderUrls.get(hexId(id))?.split(",", 1) ?? [];
    return parseUrl(url).kind === "valid" ? url : undefined;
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
