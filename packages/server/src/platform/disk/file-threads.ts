/**
 * The threads that serve the data directories of this process. Node's pool cannot: any code in the process can fill it,
 * and a call that waits there cannot be withdrawn.
 *
 * A thread takes several megabytes, so a quiet member has one. Once there are two, the first takes only the WAL's appends.
 * More are started while calls wait for a slow disk, and end when they are no longer used.
 */

import { clearTimeout, setTimeout } from "@etcd-ts/grpc";
import { hasRoomForThread } from "../lmdb/lmdb-map-size.js";
import { type Call, FileThread, type Job, type SyncTimes, type Write } from "./file-thread.js";

/** Appends may start more, so that no WAL waits for another. Each WAL has one append at a time. */
const threadsMax = 4;
/** A call that has waited this long starts another thread, which takes about as long. */
const waitMsMax = 25;
const idleMsMax = 10_000;

export class FileThreads {
  #threads: FileThread[] = [];
  /** Each caller waits for its call, so these are as short as a member has tasks that use the disk. */
  readonly #appends: Job[] = [];
  readonly #others: Job[] = [];
  #userCount = 0;
  /** How many of the threads, from the first, have been needed since `#shrink`. */
  #usedCount = 0;
  #growTimer: NodeJS.Timeout | undefined;
  #shrinkTimer: NodeJS.Timeout | undefined;

  /** Whether calls may be made. It is false until a thread has started, and where none can. */
  get isRunning(): boolean {
    const first = this.#threads[0];
    return this.#userCount > 0 && first !== undefined && first.state !== "starting";
  }

  /** Keeps a thread running until `release`. Resolves when it has started or has failed to. */
  async retain(): Promise<void> {
    this.#userCount++;
    if (this.#threads.length === 0) this.#grow();
    await this.#threads[0]?.started;
  }

  release(): void {
    this.#userCount--;
    this.#onChange();
  }

  /** Writes ahead of all other calls. */
  append(request: Write): Promise<SyncTimes> {
    return this.#submit(this.#appends, request);
  }

  run<Result>(request: Write | Call): Promise<Result> {
    return this.#submit(this.#others, request);
  }

  #submit<Result>(queue: Job[], request: Write | Call): Promise<Result> {
    return new Promise((resolve, reject) => {
      queue.push({ request, resolve, reject });
      this.#dispatch();
      if (this.#appends.length > 0 && this.#threads.length === 1) this.#grow();
    });
  }

  #dispatch(): void {
    const threads = this.#threads;
    const sharesFirst = threads.length < 2 || threads[1]?.state === "starting";
    for (let index = 0; index < threads.length; index++) {
      const thread = threads[index] as FileThread;
      if (thread.state !== "idle") continue;
      const job = this.#appends.shift() ?? (index > 0 || sharesFirst ? this.#others.shift() : undefined);
      if (job === undefined) continue;
      thread.run(job);
      this.#usedCount = Math.max(this.#usedCount, index + 1);
    }
    if (this.#appends.length + this.#others.length > 0) this.#growTimer ??= this.#growIfStillWaiting();
  }

  #growIfStillWaiting(): NodeJS.Timeout {
    const [append, other] = [this.#appends[0], this.#others[0]];
    return setTimeout(() => {
      this.#growTimer = undefined;
      if (append !== undefined && append === this.#appends[0]) this.#grow();
      else if (other !== undefined && other === this.#others[0] && this.#threads.length < threadsMax) this.#grow();
      this.#dispatch();
    }, waitMsMax).unref();
  }

  #grow(): void {
    if (this.#threads.at(-1)?.state === "starting" || !hasRoomForThread()) return;
    try {
      this.#threads.push(new FileThread(this.#onChange));
    } catch {
      // The threads that run go on serving, or else Node's pool does.
      return;
    }
    this.#shrinkLater();
  }

  #shrinkLater(): void {
    clearTimeout(this.#shrinkTimer);
    if (this.#threads.length > 1) this.#shrinkTimer = setTimeout(() => this.#shrink(), idleMsMax).unref();
  }

  #shrink(): void {
    this.#endIdle(Math.max(this.#usedCount, 1));
    this.#usedCount = 0;
    this.#shrinkLater();
  }

  #endIdle(keptCount: number): void {
    for (const thread of this.#threads.slice(keptCount)) if (thread.state === "idle") thread.end();
    this.#threads = this.#threads.filter((thread) => !hasEnded(thread));
  }

  readonly #onChange = (): void => {
    if (this.#threads.some(hasEnded)) this.#threads = this.#threads.filter((thread) => !hasEnded(thread));
    if (this.#threads.length === 0) {
      const jobs = [...this.#appends.splice(0), ...this.#others.splice(0)];
      for (const job of jobs) job.reject(new Error("the threads for file calls have failed"));
    }
    this.#dispatch();
    if (this.#userCount === 0) this.#endIdle(0);
  };
}

function hasEnded({ state }: FileThread): boolean {
  return state === "ended";
}

export const fileThreads: FileThreads = new FileThreads();
