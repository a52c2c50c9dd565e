/**
 * bcrypt on worker threads, with the native module or in JavaScript. Each job has a thread to itself, so the caller limits how
 * many run at once. A thread is kept for further jobs until it has been idle for a while.
 */

import { once } from "node:events";
import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { decodeUtf8, latin1FromBytes } from "@etcd-ts/api";
import { clearTimeout, setTimeout } from "@etcd-ts/grpc";
import { workerOptions } from "../start-worker.js";

export type BcryptLibrary = "@node-rs/bcrypt" | "bcryptjs";

type Job = { readonly password: string } & ({ readonly cost: number } | { readonly hash: string });

const idleMsMax = 10_000;

/** Hashes are of version 2a, as Go's are. A hash that is malformed matches no password. */
const workerSource = `
  const { parentPort, workerData: { file, isNative } } = require("node:worker_threads");
  const bcrypt = require(file);
  parentPort.on("message", ({ password, cost, hash }) => {
    if (hash === undefined) {
      const settings = isNative ? { cost, version: "2a" } : "$2a" + bcrypt.genSaltSync(cost).slice(3);
      parentPort.postMessage(bcrypt.hashSync(password, settings));
    } else if (isNative) {
      parentPort.postMessage(bcrypt.verifySync(password, hash));
    } else {
      const isHash = /^\\$2[aby]\\$(0[4-9]|[12]\\d|3[01])\\$[./A-Za-z\\d]{53}$/.test(hash);
      parentPort.postMessage(isHash && bcrypt.compareSync(password, hash));
    }
  });
`;

export class BcryptThreads {
  readonly #library: BcryptLibrary;
  /** The most recently used is last, and is taken first, so that the others can end. */
  readonly #idle: { readonly worker: Worker; readonly timer: NodeJS.Timeout }[] = [];

  constructor(library: BcryptLibrary) {
    this.#library = library;
  }

  async hash(password: Uint8Array, cost: number): Promise<string> {
    return this.#run({ password: textOf(password), cost });
  }

  async verify(password: Uint8Array, hash: Uint8Array): Promise<boolean> {
    return this.#run({ password: textOf(password), hash: latin1FromBytes(hash) });
  }

  async #run<Result>(job: Job): Promise<Result> {
    const idle = this.#idle.pop();
    if (idle !== undefined) clearTimeout(idle.timer);
    const worker = idle?.worker ?? this.#start();
    worker.ref();
    worker.postMessage(job);
    // A thread that fails has ended, and is not kept.
    const [result] = await once(worker, "message");
    worker.unref();
    // Timers of the same length fire in the order in which they were set.
    const timer = setTimeout(() => void this.#idle.shift()?.worker.terminate(), idleMsMax).unref();
    this.#idle.push({ worker, timer });
    return result;
  }

  #start(): Worker {
    const file = createRequire(import.meta.url).resolve(this.#library);
    const workerData = { file, isNative: this.#library !== "bcryptjs" };
    return new Worker(workerSource, workerOptions({ eval: true, workerData }));
  }
}

function textOf(password: Uint8Array): string {
  const text = decodeUtf8(password, 0, password.length);
  if (text === undefined) throw new Error("the password is not UTF-8");
  return text;
}
