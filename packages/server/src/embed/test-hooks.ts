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
 * leaves behind end with it, and its history is compacted away. The subtests of node:test are part of their parent.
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
  let running: TestContext | undefined;
  const endTest = (): void => {
    running = undefined;
    test?.abort();
    if (etcd !== undefined) etcd.client.client.scope = undefined;
  };
  // The context is taken from `this`, because Jest and Vitest give a hook's parameter meanings of their own.
  hooks.beforeEach(async function (this: TestContext | undefined) {
    if (isSubtest(this, running)) return;
    endTest();
    running = this;
    await started().reset();
    await forgetHistory(started());
    test = new AbortController();
    started().client.client.scope = test.signal;
  });
  hooks.afterEach?.(async function (this: TestContext | undefined) {
    if (!isSubtest(this, running)) endTest();
  });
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

/** What node:test tells a hook about its test. The signal is aborted when the test has ended. */
interface TestContext {
  readonly fullName?: string;
  readonly signal?: AbortSignal;
}

/** Counting the hooks would not do, because node:test runs no `afterEach` for a test that skips itself. */
function isSubtest(test: TestContext | undefined, parent: TestContext | undefined): boolean {
  return parent?.signal?.aborted === false && test?.fullName?.startsWith(`${parent.fullName} > `) === true;
}

/** A compaction keeps the events of its own revision, so the last revision is that of a key that no test uses. */
async function forgetHistory(etcd: EmbeddedEtcd): Promise<void> {
  const { kv } = etcd.client.client;
  const key = "__etcd-ts/between-tests";
  if ((await kv.get(key)).header.revision === 1) return;
  await kv.put(key, "");
  await kv.compact((await kv.delete(key)).header.revision);
}
