/**
 * A real etcd for a test suite, without a container:
 *
 *     import * as hooks from "vitest"; // or "@jest/globals", or "node:test"
 *     import { etcdForTests } from "@etcd-ts/server";
 *     const etcd = etcdForTests(hooks);
 */

import type { EmbeddedEtcd, EmbedOptions } from "./embedded.js";
import { TestServer } from "./test-server.js";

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

/** The server of a test suite, and the failures that a test can cause. */
export interface TestEtcd extends Pick<EmbeddedEtcd, "client" | "endpoints"> {
  /** The server stops responding, and keeps its connections. Leases go on expiring. It lasts until `resume`, `restart` or the test's end. */
  pause(): void;
  /** The server responds again, also to the requests that have waited. */
  resume(): void;
  /** Breaks all connections. The data stay, and each lease has its whole TTL again. */
  restart(): Promise<void>;
  /**
   * Ends a lease at once, which deletes its keys. It takes a lock, a term, a lease, an announcement, a job or a worker, whose holder
   * then knows of the loss. It also takes a key that has a lease, its entry, or the lease's id.
   */
  expire(target: object | string | bigint): Promise<void>;
}

/**
 * A member for the tests of a file or suite, empty before each of them. It is there once tests run. It keeps its data in memory
 * unless the options name a data directory or set `memory: false`. The announcements, workers, campaigns and waits for locks that a test
 * leaves behind end with it, and its history is compacted away. The subtests of node:test are part of their parent.
 */
export function etcdForTests(hooks: TestHooks, options: EmbedOptions = {}): TestEtcd {
  let etcd: TestServer | undefined;
  const started = (): TestServer => {
    if (etcd === undefined) throw new Error("etcd is there in tests and hooks only, not while they are being declared");
    return etcd;
  };
  const beforeAll = hooks.beforeAll ?? hooks.before;
  const afterAll = hooks.afterAll ?? hooks.after;
  if (beforeAll === undefined || afterAll === undefined) throw new TypeError("give the test runner's module");
  beforeAll(async () => {
    etcd = await TestServer.start({
      ...options,
      memory: options.memory ?? (options.dataDir ?? options["data-dir"]) === undefined,
    });
  });
  let test: AbortController | undefined;
  let running: TestContext | undefined;
  const endTest = (): void => {
    running = undefined;
    etcd?.resume();
    test?.abort();
    if (etcd !== undefined) etcd.client.client.scope = undefined;
  };
  // The context is taken from `this`, because Jest and Vitest give a hook's parameter meanings of their own.
  hooks.beforeEach(async function (this: TestContext | undefined) {
    if (isSubtest(this, running)) return;
    endTest();
    running = this;
    await started().reset();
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
    pause: () => started().pause(),
    resume: () => started().resume(),
    restart: () => started().restart(),
    expire: (target) => started().expire(target),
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
