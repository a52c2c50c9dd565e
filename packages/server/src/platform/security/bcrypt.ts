/** Decides where passwords are hashed and compared, and how many at once. */

import { performance } from "node:perf_hooks";
import type { hash, verify } from "@node-rs/bcrypt";
import type { Bcrypt } from "../../env.js";
import { hasRoomForThread } from "../lmdb/lmdb-map-size.js";
import { memoryBytes } from "../memory/host.js";
import { optionalNative } from "../optional-native.js";
import { usableCores } from "../process/cores.js";
import { BcryptThreads } from "./bcrypt-threads.js";

type Hasher = Pick<Bcrypt, "hash" | "verify">;

const native = optionalNative<{ readonly hash: typeof hash; readonly verify: typeof verify }>("@node-rs/bcrypt");
const nativeThreads = new BcryptThreads("@node-rs/bcrypt");
const portableThreads = new BcryptThreads("bcryptjs");

/** Half of Node's thread pool, which files and the name service need, too. */
const poolJobsMax = 2;
/** A thread takes about 8 MB, so all of them take a sixteenth of the memory at most. */
const memoryBytesPerJob = 128 << 20;
const limitsKeptMs = 1000;

let poolJobs = 0;
/** Jobs for which no thread could be started. `parallelMax` limits their number. */
const poolWaiters: (() => void)[] = [];

/** One job runs on each core. `memoryLimitBytes` is `--memory-limit-bytes`. */
export function createNodeBcrypt(memoryLimitBytes = 0): Bcrypt {
  let parallelMax = 1;
  let computedAtMs = Number.NEGATIVE_INFINITY;
  return {
    // It is computed when it is used, so that a start reads no more files, and because a container's limits can change.
    get parallelMax() {
      if (performance.now() - computedAtMs < limitsKeptMs) return parallelMax;
      computedAtMs = performance.now();
      parallelMax = parallelJobs(usableCores(), memoryLimitBytes || memoryBytes());
      return parallelMax;
    },
    hash: (password, cost) => run((hasher) => hasher.hash(password, cost)),
    verify: (password, encodedHash) => run((hasher) => hasher.verify(password, encodedHash)),
  };
}

export const nodeBcrypt: Bcrypt = createNodeBcrypt();

export function parallelJobs(cores: number, memoryLimitBytes: number): number {
  return Math.min(cores, Math.max(poolJobsMax, Math.floor(memoryLimitBytes / memoryBytesPerJob)));
}

/** The first jobs go to Node's pool, where they need no new thread. */
function run<Result>(job: (hasher: Hasher) => Promise<Result>): Promise<Result> {
  const module = native();
  if (module === undefined) return job(portableThreads);
  const pool: Hasher = {
    hash: (password, cost) => module.hash(password, { cost, version: "2a", rejectLongPasswords: true }),
    verify: (password, encodedHash) => module.verify(password, encodedHash),
  };
  const inPool = (): Promise<Result> => withPoolThread(() => job(pool));
  return poolJobs < poolJobsMax || !hasRoomForThread() ? inPool() : job(nativeThreads).catch(inPool);
}

async function withPoolThread<Result>(job: () => Promise<Result>): Promise<Result> {
  if (poolJobs < poolJobsMax) poolJobs++;
  else await new Promise<void>((start) => poolWaiters.push(start));
  try {
    return await job();
  } finally {
    const next = poolWaiters.shift();
    if (next === undefined) poolJobs--;
    else next();
  }
}
