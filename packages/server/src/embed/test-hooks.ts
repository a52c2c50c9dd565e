/**
 * A real etcd for a test suite, without a container:
 *
 *     import * as hooks from "vitest"; // or "@jest/globals", or "node:test"
 *     import { etcdForTests } from "@etcd-ts/server";
 *     const etcd = etcdForTests(hooks);
 */

import { type EmbeddedEtcd, type EmbedOptions, startEtcd } from "./embedded.js";

type Hook = (work: () => Promise<void>) => unknown;

/** The module of a test runner: `beforeAll` and `afterAll`, or `before` and `after`, and `beforeEach` and `afterEach`. */
export interface TestHooks {
  readonly beforeAll?: Hook;
  readonly before?: Hook;
  readonly afterAll?: Hook;
  readonly after?: Hook;
  readonly beforeEach: Hook;
  readonly afterEach?: Hook;
}

/**
 * A member for the tests of a file or suite, empty before each of them. It is there once tests run. It keeps its data in memory
 * unless the options name a data directory or set `memory: false`. The announcements, campaigns and waits for locks that a test
 * leaves behind end with it, and its history is compacted away.
 */
export function etcdForTests(hooks: TestHooks, options: EmbedOptions = {}): Pick<EmbeddedEtcd, "client" | "endpoints"> {
  let etcd: EmbeddedEtcd | undefined;
  const started = (): EmbeddedEtcd => {
    if (etcd === undefined) throw new Error("etcd is there in tests and hooks only, not while they are being declared");
    return etcd;
  };
  const beforeAll = hooks.beforeAll ?? hooks.before;
  const afterAll = hooks.afterAll ?? hooks.after;
  if (beforeAll === undefined || afterAll === undefined) throw new TypeError("give the test runner's module");
  beforeAll(async () => {
    etcd = await startEtcd({
      ...options,
      memory: options.memory ?? (options.dataDir ?? options["data-dir"]) === undefined,
    });
  });
  let test: AbortController | undefined;
  const endTest = async (): Promise<void> => {
    test?.abort();
    if (etcd !== undefined) etcd.client.client.scope = undefined;
  };
  hooks.beforeEach(async () => {
    await endTest();
    await started().reset();
    await forgetHistory(started());
    test = new AbortController();
    started().client.client.scope = test.signal;
  });
  hooks.afterEach?.(endTest);
  afterAll(async () => {
    await etcd?.close();
  });
  return {
    get client() {
      return started().client;
    },
    get endpoints() {
      return started().endpoints;
    },
  };
}

/** A compaction keeps the events of its own revision, so the last revision is that of a key that no test uses. */
async function forgetHistory(etcd: EmbeddedEtcd): Promise<void> {
  const { kv } = etcd.client.client;
  const key = "__etcd-ts/between-tests";
  if ((await kv.get(key)).header.revision === 1) return;
  await kv.put(key, "");
  await kv.compact((await kv.delete(key)).header.revision);
}
