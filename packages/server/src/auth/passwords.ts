/**
 * Hashing and comparing passwords: tens of milliseconds of processor time each, by intention. Only a few go on at once,
 * and who waits is served in turn by name, so that somebody who guesses passwords does not keep others from logging in.
 */

import { encodeBase64, encodeUtf8 } from "@etcd-ts/api";
import type { Bcrypt } from "../env.js";
import type { Refusal } from "../refusal.js";

/** Source: golang.org/x/crypto/bcrypt, whose text etcd passes on. */
const passwordTooLong: Refusal = { code: 2, message: "bcrypt: password length exceeds 72 bytes" };
const passwordBytesMax = 72;
/** Jobs that may wait; one more is refused. After a restart all clients log in at once, often as one user. */
const waitingMax = 10_000;
const waitingPerNameMax = 2000;
const abandoned: Refused = { refusal: { code: 1, message: "context canceled" } };

export type Refused = { readonly refusal: Refusal };

export class Passwords {
  readonly #bcrypt: Bcrypt;
  readonly #cost: number;
  /** What starts the jobs that wait, by name; the first name is the next. */
  readonly #waiting = new Map<string, (() => void)[]>();
  #waitingCount = 0;
  #running = 0;
  /** Compared with where there is no hash, so that the time taken does not tell. */
  #nobodysHash: Uint8Array | undefined;

  /** `cost` as `--bcrypt-cost`. */
  constructor(bcrypt: Bcrypt, cost: number) {
    this.#bcrypt = bcrypt;
    this.#cost = cost;
  }

  /** The hash as entries carry it: in base64. `name` is whose password it is. */
  async hash(name: string, password: string): Promise<{ readonly hashedPassword: string } | Refused> {
    const bytes = encodeUtf8(password);
    if (bytes.length > passwordBytesMax) return { refusal: passwordTooLong };
    return this.#inTurn(name, async () => {
      const hash = await this.#bcrypt.hash(bytes, this.#cost);
      return { hashedPassword: encodeBase64(encodeUtf8(hash)) };
    });
  }

  /**
   * Whether the password is the one that was hashed. It takes as long when there is no hash. Nothing is compared for a
   * `request` that has ended while it waited: otherwise clients that time out and retry would never reach the front.
   */
  compare(
    name: string,
    password: string,
    hash?: Uint8Array,
    request?: { readonly ended: boolean },
  ): Promise<{ readonly matches: boolean } | Refused> {
    const isHash = hash !== undefined && hash.length > 0;
    return this.#inTurn(name, async () => {
      if (request?.ended === true) return abandoned;
      const matches = await this.#bcrypt.verify(encodeUtf8(password), isHash ? hash : await this.#hashOfNobody());
      return { matches: isHash && matches };
    });
  }

  async #hashOfNobody(): Promise<Uint8Array> {
    this.#nobodysHash ??= encodeUtf8(await this.#bcrypt.hash(encodeUtf8("nobody"), this.#cost));
    return this.#nobodysHash;
  }

  async #inTurn<Result>(name: string, job: () => Promise<Result>): Promise<Result | Refused> {
    if (this.#running >= this.#bcrypt.parallelMax) {
      const queue = this.#waiting.get(name) ?? [];
      if (this.#waitingCount >= waitingMax || queue.length >= waitingPerNameMax) {
        return { refusal: "requestTooManyRequests" };
      }
      this.#waitingCount++;
      await new Promise<void>((start) => {
        queue.push(start);
        this.#waiting.set(name, queue);
      });
    } else this.#running++;
    try {
      return await job();
    } finally {
      this.#handOver();
    }
  }

  /** The place of a job that has ended goes to the next name, which goes to the end of the line. */
  #handOver(): void {
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#running--;
      return;
    }
    const [name, queue] = next;
    const start = queue.shift();
    this.#waiting.delete(name);
    if (queue.length > 0) this.#waiting.set(name, queue);
    this.#waitingCount--;
    start?.();
  }
}
