/** bcrypt in JavaScript, for platforms without the native module. Each job has a worker thread, so the loop goes on. */

import { createRequire } from "node:module";
import { Worker } from "node:worker_threads";
import { decodeUtf8, latin1FromBytes } from "@etcd-ts/api";
import type { Bcrypt } from "../../env.js";

type Job = { readonly password: string } & ({ readonly cost: number } | { readonly hash: string });

/** Hashes are of version 2a, as Go's are. A hash that is malformed matches no password. */
const workerSource = `
  const { parentPort, workerData: { library, password, cost, hash } } = require("node:worker_threads");
  const bcrypt = require(library);
  if (hash === undefined) {
    parentPort.postMessage(bcrypt.hashSync(password, "$2a" + bcrypt.genSaltSync(cost).slice(3)));
  } else {
    const isHash = /^\\$2[aby]\\$(0[4-9]|[12]\\d|3[01])\\$[./A-Za-z\\d]{53}$/.test(hash);
    parentPort.postMessage(isHash && bcrypt.compareSync(password, hash));
  }
`;

export const portableBcrypt: Pick<Bcrypt, "hash" | "verify"> = {
  hash: async (password, cost) => inWorker({ password: textOf(password), cost }),
  verify: async (password, hash) => inWorker({ password: textOf(password), hash: latin1FromBytes(hash) }),
};

function textOf(password: Uint8Array): string {
  const text = decodeUtf8(password, 0, password.length);
  if (text === undefined) throw new Error("the password is not UTF-8");
  return text;
}

function inWorker<Result>(job: Job): Promise<Result> {
  const library = createRequire(import.meta.url).resolve("bcryptjs");
  return new Promise((resolve, reject) => {
    const worker = new Worker(workerSource, { eval: true, execArgv: [], workerData: { ...job, library } });
    worker.once("message", resolve);
    worker.once("error", reject);
    worker.once("exit", (code) => reject(new Error(`the bcrypt worker ended with code ${code}`)));
  });
}
