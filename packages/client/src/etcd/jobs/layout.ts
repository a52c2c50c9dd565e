/**
 * The keys of a queue of jobs, under `NAME/.queue/`:
 *
 *     data/ID          the job's value, which is written once
 *     ready/ID         the ticket of a job that may start at once
 *     delayed/TIME-ID  the ticket of a job that may start at TIME
 *     running/TICKET   the claim of a worker, under its lease, with a value that no other claim has
 *     dead/ID          why a job was given up
 *
 * An id begins with a time too, so the names of tickets sort in the order in which their jobs start. A ticket stays while its job
 * runs, so the job of a worker that has died is ready again without any write. This is stored data: later releases must read it.
 */

import { toText } from "../../keys.js";
import type { ClientClock } from "../../transport.js";

export type Directory = "data" | "ready" | "delayed" | "running" | "dead";

export interface Ticket {
  readonly lane: "ready" | "delayed";
  readonly name: string;
}

/** What has happened to a job before its ticket was written. It is the value of a ticket and of a dead letter. */
export interface Past {
  readonly attempts: number;
  readonly failures: number;
  /** The attempts whose workers died or lost their lease. One that a worker gave back when it closed is neither of the two. */
  readonly losses: number;
  readonly error: string;
}

/** A time is microseconds since 1970, in this many digits of base 36. */
const timeLength = 11;
const randomLength = 9;
/** Fake timers replace `Date` later, and leave the client alone. */
const systemTime: () => number = Date.now;
/** The time of the last id. The clients of a process share their clock, so their jobs are in order too. */
const lastTimes: WeakMap<ClientClock, number> = new WeakMap();

/** No name has this part, so the keys of one queue are never among those of another, such as `mail` and `mail/dead`. */
const marker = ".queue";

export class Layout {
  readonly name: string;
  readonly #prefix: string;

  constructor(name: string) {
    if (name.split("/").includes(marker)) throw new TypeError(`the name of a queue must not have the part "${marker}"`);
    this.name = name;
    this.#prefix = `${name.endsWith("/") ? name : `${name}/`}${marker}/`;
  }

  key(directory: Directory, name = ""): string {
    return `${this.#prefix}${directory}/${name}`;
  }

  nameOf(directory: Directory, key: Uint8Array): string {
    return toText(key).slice(this.key(directory).length);
  }

  /** The key above all of the directory. */
  end(directory: Directory): string {
    return `${this.#prefix}${directory}0`;
  }
}

export function wallTimeMs(clock: ClientClock): number {
  return Math.floor(clock.wallTime?.() ?? systemTime());
}

export function newId(clock: ClientClock): string {
  const time = Math.max(wallTimeMs(clock) * 1000, (lastTimes.get(clock) ?? 0) + 1);
  lastTimes.set(clock, time);
  const random = Math.floor(clock.random() * 36 ** randomLength);
  return timeText(time) + random.toString(36).padStart(randomLength, "0");
}

/** The lowest name of a ticket with this time. */
export function nameAt(timeMs: number): string {
  return timeText(Math.min(Math.ceil(timeMs) * 1000, Number.MAX_SAFE_INTEGER));
}

/** It is NaN for a name that another program has made up. */
export function timeMsOf(name: string): number {
  return /^[\da-z]{11}/.test(name) ? Math.floor(Number.parseInt(name.slice(0, timeLength), 36) / 1000) : Number.NaN;
}

export function delayedTicket(clock: ClientClock, id: string, delayMs: number): Ticket {
  return { lane: "delayed", name: `${nameAt(wallTimeMs(clock) + delayMs)}-${id}` };
}

export function idOf({ lane, name }: Ticket): string {
  return lane === "ready" ? name : name.slice(timeLength + 1);
}

/** A new job's ticket is empty. `version` is the one that the key got with this value, and each claim since has added one to it. */
export function pastOf(value: Uint8Array): Past & { readonly version: number } {
  const { attempts, failures, losses, error, version } = fieldsOf(value);
  return {
    attempts: Number(attempts) || 0,
    failures: Number(failures) || 0,
    losses: Number(losses) || 0,
    error: String(error ?? ""),
    version: Number(version) || 1,
  };
}

function fieldsOf(value: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(toText(value)));
  } catch {
    return {};
  }
}

function timeText(microseconds: number): string {
  return microseconds.toString(36).padStart(timeLength, "0");
}
