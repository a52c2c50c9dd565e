/** A thread that reads blocks of a database file into the page cache. fetch-threads.ts starts it. */

import { parentPort, workerData } from "node:worker_threads";
import type { FetchOptions } from "./fetch-threads.js";
import { LmdbPreloader } from "./lmdb-preloader.js";

const { path, table }: FetchOptions = workerData;
const preloader = new LmdbPreloader(path, table);

parentPort?.on("message", (keys: readonly string[]) => {
  preloader.refresh({ keepsPages: true });
  for (const key of keys) preloader.load(Buffer.from(key, "latin1"));
  parentPort?.postMessage(undefined);
});
