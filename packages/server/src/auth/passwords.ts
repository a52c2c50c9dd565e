/**
 * Hashing and comparing passwords: tens of milliseconds of CPU time each, by intention. One runs on each core, and
 * waiting requests are served round-robin by user name, so that password guessing does not keep others from logging in.
 */

import { encodeBase64, encodeUtf8 } from "@etcd-ts/api";
import type { Bcrypt, Clock } from "../env.js";
import type { Refusal } from "../refusal.js";
import { FairQueue, type Timed } from "../scheduler/fair-queue.js";
import { quantumMs } from "../scheduler/limits.js";
import type { Overload, TimedCall } from "../scheduler/overload.js";

/** Source: golang.org/x/crypto/bcrypt, whose text etcd passes on. */
const passwordTooLong: Refusal = { code: 2, message: "bcrypt: password length exceeds 72 bytes" };
const passwordBytesMax = 72;
const abandoned: Refused = { refusal: { code: 1, message: "context canceled" } };

/**
 * Each thread gets as much CPU time as the event loop, which serves all other calls. While those are being refused and CPU
 * time is short, a thread therefore pauses after each job, for a multiple of the job's time.
 */
const pause = { factor: 2, msMax: 2000 } as const;

export type Refused = { readonly refusal: Refusal };

/** Returns a start of the password that has all the bytes that bcrypt reads. It is a copy: a slice would keep the whole. */
export function comparedPart(password: string): string {
  return [...password.slice(0, 2 * passwordBytesMax)].slice(0, passwordBytesMax).join("");
}

/** Applies the overload rule to sign-ins. */
export interface SignInOverload {
  readonly clock: Pick<Clock, "isShortOfCpu" | "now" | "setTimer">;
  readonly rule: Overload;
  /** Grows while other calls are refused. */
  otherRefusals(): number;
}

export class Passwords {
  readonly #overload: SignInOverload | undefined;
  readonly #bcrypt: Bcrypt;
  readonly #cost: number;
  /** What starts the jobs that wait. Each user name is a flow. */
  readonly #waiting: FairQueue<() => void>;
  #running = 0;
  /** A dummy hash for users that have none, so that the time taken does not reveal that. */
  #nobodysHash: Uint8Array | undefined;

  /** `cost` is the value of `--bcrypt-cost`. */
  constructor(bcrypt: Bcrypt, cost: number, waiting?: FairQueue<() => void>, overload?: SignInOverload) {
    this.#overload = overload;
    this.#waiting = waiting ?? new FairQueue("passwords", overload?.clock);
    this.#bcrypt = bcrypt;
    this.#cost = cost;
  }

  /** The hash as entries carry it: in base64. `name` is whose password it is. */
  async hash(name: string, password: string): Promise<{ readonly hashedPassword: string } | Refused> {
    const bytes = encodeUtf8(password);
    if (bytes.length > passwordBytesMax) return { refusal: passwordTooLong };
    return this.#queued(name, async () => {
      const hash = await this.#bcrypt.hash(bytes, this.#cost);
      return { hashedPassword: encodeBase64(encodeUtf8(hash)) };
    });
  }

  /** In an overload, refuses a sign-in that has been unread for too long. Returns true then. */
  refusesEarly(request: TimedCall): boolean {
    return this.#overload?.rule.refusesEarly(request, 0) === true;
  }

  /**
   * Whether the password is the one that was hashed. It takes as long when there is no hash. Nothing is compared for a
   * `request` that has ended while it waited: otherwise clients that time out and retry would never reach the front.
   */
  compare(
    name: string,
    password: string,
    hash?: Uint8Array,
    request?: TimedCall | Pick<TimedCall, "ended">,
  ): Promise<{ readonly matches: boolean } | Refused> {
    const isHash = hash !== undefined && hash.length > 0;
    const rule = this.#overload?.rule;
    const timed = rule && request !== undefined && "arrivedMs" in request ? { call: request, rule } : undefined;
    const compare = async (): Promise<{ readonly matches: boolean } | Refused> => {
      if (request?.ended === true) return abandoned;
      const hasWaited = this.#waiting.depth > 0;
      const matches = await this.#bcrypt.verify(encodeUtf8(password), isHash ? hash : await this.#hashOfNobody());
      const nowMs = this.#overload?.clock.now() ?? 0;
      if (hasWaited && timed?.call.ended === true) rule?.missed(timed.call, nowMs);
      rule?.served(nowMs);
      return { matches: isHash && matches };
    };
    return this.#queued(name, compare, timed);
  }

  async #hashOfNobody(): Promise<Uint8Array> {
    this.#nobodysHash ??= encodeUtf8(await this.#bcrypt.hash(encodeUtf8("nobody"), this.#cost));
    return this.#nobodysHash;
  }

  async #queued<Result>(name: string, job: () => Promise<Result>, timed?: Timed): Promise<Result | Refused> {
    if (this.#running >= this.#bcrypt.parallelMax) {
      if (this.#waiting.rejects(name)) return { refusal: "requestTooManyRequests" };
      await new Promise<void>((start) => this.#waiting.push(name, start, 0, timed));
    } else this.#running++;
    const beganMs = this.#overload?.clock.now() ?? 0;
    const refusals = this.#overload?.otherRefusals() ?? 0;
    try {
      return await job();
    } finally {
      const overload = this.#overload;
      if (overload?.clock.isShortOfCpu?.() === true && overload.otherRefusals() > refusals) {
        const pauseMs = Math.min(pause.factor * (overload.clock.now() - beganMs), pause.msMax);
        overload.clock.setTimer(pauseMs, () => this.#handOver());
      } else this.#handOver();
    }
  }

  #handOver(): void {
    const next = this.#running > this.#bcrypt.parallelMax ? undefined : this.#waiting.shift();
    if (next === undefined) {
      this.#running--;
      return;
    }
    this.#waiting.charge(next.flow, quantumMs);
    next.item();
  }
}
