/**
 * Simple tokens: random text and the index at which it was assigned. Apply assigns the same one on every member; each
 * keeps it in memory, and forgets it when it has not been used there for its time to live.
 *  Source: etcd server/auth/simple_token.go.
 */

import { limits } from "@etcd-ts/api";
import type { AssignedTokens, Sender } from "@etcd-ts/store";
import type { Clock, Random } from "../env.js";
import { waitLimits } from "../scheduler/limits.js";
import { CachedTime } from "./cached-time.js";
import type { Issued, Tokens, WaitForIndex } from "./tokens.js";

const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const prefixLength = 16;
/** Expired tokens are removed whenever the count has grown by this many since the last sweep. */
const sweepStep = 1000;

interface Assigned {
  sender: Sender;
  usedAt: number;
}

export class SimpleTokens implements Tokens, AssignedTokens {
  readonly #clock: Clock;
  readonly #time: CachedTime;
  readonly #random: Random;
  readonly #ttlMs: number;
  readonly #assigned = new Map<string, Assigned>();
  #sweepAt = sweepStep;
  #waiting = 0;

  /** `ttlSeconds` is the value of `--auth-token-ttl`; 0 selects the default. */
  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }, ttlSeconds: number) {
    this.#clock = clock;
    this.#time = new CachedTime(clock, () => clock.now());
    this.#random = random;
    this.#ttlMs = (ttlSeconds || limits.authTokenTtlSeconds) * 1000;
  }

  newPrefix(): string {
    return Array.from({ length: prefixLength }, () => letters[this.#random.integer(letters.length)]).join("");
  }

  /** A simple token never has an old auth revision: a change that concerns its user revokes it. */
  find(token: string, authRevision: number): Sender | undefined {
    const assigned = this.#assigned.get(token);
    if (assigned === undefined) return undefined;
    const now = this.#time.ms;
    if (this.#isExpired(assigned, now)) {
      this.#assigned.delete(token);
      return undefined;
    }
    assigned.usedAt = now;
    if (assigned.sender.authRevision !== authRevision) assigned.sender = { ...assigned.sender, authRevision };
    return assigned.sender;
  }

  /** A token from another member is known here as soon as this one has applied the entry that assigned it. */
  learn(token: string, waitForIndex: WaitForIndex, done: () => void): void {
    const index = /^[^.]*\.(\d{1,15})$/.exec(token)?.[1];
    if (index === undefined || this.#waiting >= waitLimits.unknownTokens) return done();
    this.#waiting++;
    waitForIndex(Number(index) + 1, () => {
      this.#waiting--;
      done();
    });
  }

  async issue(_user: Sender, assigned: string): Promise<Issued> {
    return { token: assigned };
  }

  assign(token: string, username: string): void {
    const now = this.#clock.now();
    this.#assigned.set(token, { sender: { username, authRevision: 0 }, usedAt: now });
    if (this.#assigned.size < this.#sweepAt) return;
    this.#forget((assigned) => this.#isExpired(assigned, now));
    this.#sweepAt = this.#assigned.size + sweepStep;
  }

  forgetUser(username: string): void {
    this.#forget(({ sender }) => sender.username === username);
  }

  forgetAll(): void {
    this.#assigned.clear();
  }

  #isExpired(assigned: Assigned, now: number): boolean {
    return now - assigned.usedAt > this.#ttlMs;
  }

  #forget(isForgotten: (assigned: Assigned) => boolean): void {
    for (const [token, assigned] of this.#assigned) if (isForgotten(assigned)) this.#assigned.delete(token);
  }
}
