/**
 * JSON web tokens: signed by a member or another service that has the key, and verified with the key alone. They name
 * the auth revision at which they were made, so any change of users and roles makes them old.
 *  Source: etcd server/auth/jwt.go.
 */

import type { Sender } from "@etcd-ts/store";
import type { Clock } from "../env.js";
import type { JwtKey } from "../jwt-key.js";
import { CachedTime } from "./cached-time.js";
import type { Issued, Tokens, WaitForIndex } from "./tokens.js";

/** A verified token is cached until it expires. Beyond this many, the oldest is dropped and must be verified again. */
const knownMax = 5000;
const tokenSizeMax = 8 * 1024;

interface Known {
  readonly sender: Sender;
  /** The time is in milliseconds since the Unix epoch. */
  readonly expiresAt: number;
}

export class JwtTokens implements Tokens {
  readonly #key: JwtKey;
  readonly #clock: Clock;
  readonly #wallTime: CachedTime;
  readonly #ttlMs: number;
  readonly #known = new Map<string, Known>();
  /** The callbacks that wait for each token's verification. A client's first calls all carry the same token. */
  readonly #waiting = new Map<string, (() => void)[]>();

  constructor(key: JwtKey, clock: Clock, ttlMs: number) {
    this.#key = key;
    this.#clock = clock;
    this.#wallTime = new CachedTime(clock, () => clock.wallTime());
    this.#ttlMs = ttlMs;
  }

  newPrefix(): string {
    return "";
  }

  /** The revision is that of the token: any change of users and roles since makes it old. */
  find(token: string): Sender | undefined {
    const known = this.#known.get(token);
    if (known === undefined) return undefined;
    if (this.#wallTime.ms < known.expiresAt) return known.sender;
    this.#known.delete(token);
    return undefined;
  }

  learn(token: string, _waitForIndex: WaitForIndex, done: () => void): void {
    if (token.length > tokenSizeMax) return done();
    const others = this.#waiting.get(token);
    if (others !== undefined) return void others.push(done);
    const waiting = [done];
    this.#waiting.set(token, waiting);
    void this.#key.verify(token, this.#clock.wallTime()).then((claims) => {
      const { username, revision, exp } = claims ?? {};
      if (typeof username === "string" && typeof revision === "number") {
        const sender = { username, authRevision: Math.max(0, Math.trunc(revision)) };
        this.#remember(token, { sender, expiresAt: typeof exp === "number" ? exp * 1000 : Number.POSITIVE_INFINITY });
      }
      this.#waiting.delete(token);
      for (const goOn of waiting) goOn();
    });
  }

  async issue({ username, authRevision }: Sender): Promise<Issued> {
    if (this.#key.sign === undefined) return { refusal: "verifyOnly" };
    const exp = Math.floor((this.#clock.wallTime() + this.#ttlMs) / 1000);
    return { token: await this.#key.sign({ username, revision: authRevision, exp }) };
  }

  #remember(token: string, known: Known): void {
    const [oldest] = this.#known.keys();
    if (this.#known.size >= knownMax && oldest !== undefined) this.#known.delete(oldest);
    this.#known.set(token, known);
  }
}
